import { Command } from "commander";
import { declareExitCodes } from "../../../scripts/command/exit-codes";
import { parsed } from "../../command/support/parsed";
import { expectTranscript } from "../../command/support/transcript";
import { loadEnvironment } from "../../../environments/load";
import type { FaultRecord } from "../../../lab/commands/break/active-faults";
import { registerLabStatusCommand } from "../../../lab/commands/status/command";
import type { NomadAllocation, NomadJob } from "../../../scripts/systems/nomad/client";
import { evaluateJobHealth } from "../../../scripts/health/status/report";
import { deriveLabStatus, type ObservedLabState } from "../../../lab/commands/status/report";
import { buildLeaseCommandHints } from "../../../scripts/worker/lease-access";
import { assessLease } from "../../../scripts/worker/assess";
import type { LeaseObservation } from "../../../scripts/worker/read-lease";
import { parseAllocationId } from "../../../scripts/systems/consul/client";

const env = loadEnvironment("lab");

const ID = "0f0e0d0c-1111-2222-3333-444444444444";
const allocation = (more: Partial<NomadAllocation> = {}): NomadAllocation => ({
  id: ID,
  jobId: "gvfx-api",
  group: "api",
  version: 0,
  node: "server-1",
  desired: "run",
  status: "running",
  createdAt: 0,
  tasks: [{ name: "api", state: "running", failed: false, restarts: 0, lastEvent: "Started" }],
  ...more,
});
const job = (more: Partial<NomadJob> = {}): NomadJob => ({
  id: "gvfx-api",
  type: "service",
  version: 0,
  stopped: false,
  periodic: false,
  groups: [{ name: "api", count: 1 }],
  ...more,
});

/** Returns a lease that Nomad's worker holds, with the overrides in `more`. */
const lease = (more: Partial<LeaseObservation> = {}): ObservedLabState["lease"] => ({
  value: assessLease(
    {
      names: { owner: "gvfx/worker-owner", lease: "gvfx/worker-lease" },
      owner: { value: "nomad", index: 20, untouched: false },
      lease: { session: "5e551011-0000", who: undefined, index: 21 },
      session: { name: "gvfx-worker", node: "server-1", ttlSeconds: 10, lockDelaySeconds: 12 },
      workers: [worker("active", "5e551011-0000")],
      ...more,
    },
    buildLeaseCommandHints(env),
  ),
});
const worker = (phase: string, session: string | null) => ({
  allocation: ID,
  node: "server-1",
  address: "100.127.0.11",
  port: 25_000,
  passing: true,
  state: {
    phase,
    since: "2026-01-01T00:00:00.000Z",
    reason: null,
    session,
    remainingMs: null,
    childPid: session === null ? null : 17,
  },
});
const FREE = { session: undefined, who: undefined, index: 22 };

const healthy: ObservedLabState = {
  machines: ["server-1", "consul-1", "openbao"].map((name) => ({
    name,
    address: "100.127.0.2",
    state: "running",
    restarts: 0,
    health: undefined,
  })),
  broken: [],
  nomad: {
    value: {
      servers: [
        { name: "server-1", address: "100.127.0.11", alive: true, leader: true },
        { name: "server-2", address: "100.127.0.12", alive: true, leader: false },
      ],
      nodes: [{ name: "server-1", status: "ready", eligible: true, draining: false }],
      jobs: [{ id: "gvfx-api", job: job(), allocations: [allocation()] }],
    },
  },
  consul: {
    value: {
      leader: "100.127.0.21:8300",
      servers: [{ name: "consul-1", healthy: true }],
      failingAllocations: new Set(),
    },
  },
  vault: { value: { initialized: true, sealed: false } },
  gateways: [{ node: "server-1", problem: undefined }],
  lease: lease(),
  expected: { namespace: "gvfx", nomadServers: 2, nodes: ["server-1"], consulServers: 1, jobs: [] },
};
const problems = (change: Partial<ObservedLabState>) => deriveLabStatus({ ...healthy, ...change }).problems;
const nomadValue = "value" in healthy.nomad ? healthy.nomad.value : undefined;
const nomad = (change: Partial<NonNullable<typeof nomadValue>>): Partial<ObservedLabState> => ({
  nomad: { value: { ...nomadValue!, ...change } },
});
const broken: FaultRecord = {
  fault: "stop",
  name: "consul-1",
  group: "consul",
  container: "gvfx-lab-consul-1",
  since: "2026-01-01T00:00:00.000Z",
};

test("a healthy lab has no problems", () => {
  expect(problems({})).toEqual([]);
});

test("several stopped machines, as after a Docker restart, are reported as one problem whose fix is npm run lab", () => {
  const machines = ["consul-1", "openbao", "registry"].map(
    (name) => ({ ...healthy.machines[0], name, state: "stopped" }) as const,
  );
  expect(problems({ machines })).toEqual([
    { what: "consul-1, openbao, registry are not running", help: "npm run lab" },
  ]);
});

/** The state in which legacy owns the worker and Nomad's worker is on standby. */
const legacy = {
  owner: { value: "legacy", index: 20, untouched: true },
  lease: FREE,
  session: undefined,
  workers: [worker("standby", null)],
};
test("a Nomad worker on standby is not a problem while the legacy host owns the worker, whether or not that host holds the lease", () => {
  expect(problems({ lease: lease(legacy) })).toEqual([]);
  expect(problems({ lease: lease({ ...legacy, lease: { session: "legacys", who: "legacy", index: 24 } }) })).toEqual(
    [],
  );
});

test("when Consul is unreachable, the unreadable worker lease is not reported as a second problem", () => {
  const gone = { error: "127.0.0.1:18501: connect ECONNREFUSED" };
  expect(problems({ consul: gone, lease: gone })).toMatchObject([
    { what: "Consul: 127.0.0.1:18501: connect ECONNREFUSED", help: "npm run gvfx -- lab logs consul-1" },
  ]);
});

test("a Nomad client that is down is not reported as a problem if the environment does not list it as a node", () => {
  expect(
    problems(
      nomad({ nodes: [...nomadValue!.nodes, { name: "witness", status: "down", eligible: true, draining: false }] }),
    ),
  ).toEqual([]);
});

describe("the health of a Nomad job", () => {
  const status = (allocations: readonly NomadAllocation[], more: Partial<NomadJob> = {}, failing = new Set<string>()) =>
    evaluateJobHealth({ id: "gvfx-api", job: job(more), allocations }, failing, 2);

  test("is unhealthy if its running allocation fails a Consul check", () => {
    expect(status([allocation()], {}, new Set([ID]))).toMatchObject({
      running: 1,
      healthy: 0,
      problem: expect.stringContaining("0 of 1"),
    });
  });

  test("is healthy with tasks that completed normally, and unhealthy with a failed task", () => {
    const task = (name: string, state: "running" | "dead", failed = false) => ({
      name,
      state,
      failed,
      restarts: 0,
      lastEvent: failed ? "Terminated: Exit Code: 1" : "",
    });
    expect(
      status([allocation({ tasks: [task("postgres", "running"), task("roles", "dead")] })]).problem,
    ).toBeUndefined();
    expect(
      status([allocation({ tasks: [task("postgres", "running"), task("roles", "dead", true)] })]).problem,
    ).toContain("roles: Terminated: Exit Code: 1");
  });

  test("a job with a pending allocation is reported with the task event that says what it is waiting for", () => {
    expect(
      status([
        allocation({
          status: "pending",
          tasks: [
            {
              name: "api",
              state: "pending",
              failed: false,
              restarts: 0,
              lastEvent: "Template: Missing: vault.read(kv/app)",
            },
          ],
        }),
      ]).problem,
    ).toContain("(pending, api: Template: Missing: vault.read(kv/app))");
  });

  test("a job with more running allocations than its count, as with a canary, is a problem, but replaced allocations are ignored", () => {
    expect(status([allocation(), allocation({ id: "other" })])).toMatchObject({
      healthy: 2,
      problem: expect.any(String),
    });
    expect(
      status([allocation(), allocation({ id: "old", desired: "stop", status: "complete" })]).problem,
    ).toBeUndefined();
  });

  test("a system job is healthy only if it runs on every node", () => {
    expect(status([allocation()], { type: "system", groups: [{ name: "gateway", count: 1 }] }).problem).toContain(
      "1 of 2",
    );
    expect(
      status([allocation(), allocation({ id: "b", node: "server-2" })], { type: "system" }).problem,
    ).toBeUndefined();
  });

  describe("a system job whose allocation failed", () => {
    const gateway = (
      allocations: readonly NomadAllocation[],
      node = nomadValue!.nodes[0],
      type: NomadJob["type"] = "system",
    ) =>
      problems(
        nomad({
          nodes: [node],
          jobs: [
            {
              id: "gvfx-gateway",
              job: job({ id: "gvfx-gateway", type, groups: [{ name: "gateway", count: 1 }] }),
              allocations,
            },
          ],
        }),
      );
    const failed = allocation({
      status: "failed",
      tasks: [{ name: "haproxy", state: "dead", failed: true, restarts: 0, lastEvent: "Setup Failure" }],
    });
    const fixes =
      'eval "$(npm run -s gvfx -- lab open --env)" && nomad job eval -namespace gvfx -force-reschedule gvfx-gateway';

    test("is reported with nomad job eval -force-reschedule as the fix", () => {
      expect(gateway([failed])).toMatchObject([
        { what: expect.stringMatching(/^gvfx-gateway: 0 of 1 .*haproxy: Setup Failure/), help: fixes },
      ]);
      expect(gateway([allocation({ id: "older", createdAt: -1 }), failed]).map(({ help }) => help)).toEqual([fixes]);
    });

    test("nomad job eval is not suggested if the node is unhealthy, a newer allocation exists, or the job is a service job", () => {
      for (const change of [{ status: "down" }, { eligible: false }, { draining: true }])
        expect(gateway([failed], { ...nomadValue!.nodes[0], ...change }).map(({ help }) => help)).not.toContain(fixes);
      expect(gateway([failed, allocation({ id: "newer", createdAt: 1 })])).toEqual([]);
      expect(
        gateway([failed, allocation({ id: "newer", createdAt: 1, status: "pending" })]).map(({ help }) => help),
      ).toEqual(["npm run gvfx -- lab logs gvfx-gateway"]);
      expect(gateway([failed], undefined, "service").map(({ help }) => help)).toEqual([
        "npm run gvfx -- lab logs gvfx-gateway",
      ]);
    });
  });

  test("a periodic job is healthy without any allocation, and a stopped job is reported as stopped", () => {
    expect(status([], { type: "batch", periodic: true }).problem).toBeUndefined();
    expect(status([], { stopped: true }).problem).toBe("stopped");
  });
});

test("parseAllocationId extracts the allocation id from a Consul service id that Nomad registered for a task, and ignores other ids", () => {
  const ids = [`_nomad-task-${ID}-group-api-gvfx-api-alloc-http`, "_nomad-server-abc", ""];
  expect(ids.map(parseAllocationId)).toEqual([ID, undefined, undefined]);
});

describe("lab status", () => {
  afterEach(() => void (process.exitCode = undefined));
  const run = async (seen: ObservedLabState, ...args: string[]) => {
    const lines: string[] = [];
    const root = declareExitCodes(new Command("lab"), { onError: 1 });
    registerLabStatusCommand(root, () => env, {
      write: (text) => void lines.push(text),
      collect: async () => deriveLabStatus(seen),
    });
    await parsed(root, ["status", ...args], (text) => void lines.push(text));
    return lines.join("\n");
  };

  test("exits 0 when the lab is healthy, and 1 otherwise", async () => {
    await run(healthy);
    expect(process.exitCode).toBe(0);
    const written = await run({ ...healthy, broken: [broken] });
    expect(process.exitCode).toBe(1);
    expectTranscript("lab status", [], { written, status: process.exitCode });
  });

  const [server1, consul1, openbao] = healthy.machines;
  test.each<[string, Partial<ObservedLabState>]>([
    ["nothing is there", { machines: healthy.machines.map((machine) => ({ ...machine, state: "missing" })) }],
    [
      "something is amiss everywhere",
      {
        machines: [
          { ...server1, state: "stopped" },
          { ...consul1, state: "paused" },
          { ...openbao, health: "unhealthy" },
        ],
        consul: {
          value: { leader: "x", servers: [{ name: "consul-1", healthy: false }], failingAllocations: new Set() },
        },
        vault: { value: { initialized: true, sealed: true } },
        ...nomad({
          servers: [nomadValue!.servers[0], { ...nomadValue!.servers[1], alive: false }],
          nodes: [
            { name: "server-1", status: "down", eligible: true, draining: false },
            { name: "witness", status: "ready", eligible: true, draining: false },
          ],
          jobs: [
            { id: "gvfx-worker", job: undefined, allocations: [] },
            { id: "gvfx-api", job: job({ groups: [{ name: "api", count: 2 }] }), allocations: [allocation()] },
          ],
        }),
        gateways: [{ node: "server-2", problem: "GET /health answers 503" }],
        lease: lease({ lease: FREE, session: undefined, workers: [] }),
      },
    ],
    [
      "nobody leads",
      {
        consul: { value: { leader: "", servers: [], failingAllocations: new Set() } },
        ...nomad({ servers: nomadValue!.servers.map((server) => ({ ...server, leader: false })), nodes: [] }),
      },
    ],
    [
      "foundation and cutover are not deployed",
      {
        nomad: { error: "not deployed", errorId: "nomad-not-deployed" },
        lease: lease({ owner: undefined, lease: FREE, session: undefined }),
      },
    ],
    [
      "a roll-back took the worker away",
      { lease: lease({ owner: { value: "nobody", index: 23, untouched: false }, lease: FREE, session: undefined }) },
    ],
    ["the worker is legacy's", { lease: lease(legacy) }],
  ])("prints the output and exit code of its golden transcript (scenario: %s)", async (scene, change) => {
    const written = await run({ ...healthy, ...change });
    expectTranscript("lab status", [], { written, status: process.exitCode }, [], scene);
  });

  test("prints the problems and each job's health as JSON with --json", async () => {
    expect(JSON.parse(await run(healthy, "--json"))).toMatchObject({
      problems: [],
      jobs: [{ id: "gvfx-api", healthy: 1 }],
    });
  });
});
