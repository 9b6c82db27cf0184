/** The drill's operator actions and faults, applied to both workers, on doubles of Nomad and Docker. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { install } from "@sinonjs/fake-timers";
import { workerJob } from "../../constructs/jobs/worker";
import { renderJobJson } from "../../constructs/nomad/render";
import { loadEnvironment } from "../../environments/load";
import { buildLeaselessWorkerJob } from "../../lab/drills/job-variants";
import { LabOperatorActions } from "../../lab/drills/lab-actions";
import { LabFaultInjector } from "../../lab/drills/lab-faults";
import type { NomadOperatorClient, RegisteredJob } from "../../scripts/systems/nomad/operator";
import { CommandInterrupted } from "../../scripts/command/errors";
import { runCleanupSteps } from "../../lab/drills/cleanup";
import { DrillWorkerJobController } from "../../lab/drills/worker-jobs";
import { FaultInjector } from "../../lab/commands/break/fault-injector";
import { ActiveFaults } from "../../lab/commands/break/active-faults";
import { listLabMachines } from "../../lab/systems/machines";
import type { NomadAllocation, NomadClient } from "../../scripts/systems/nomad/client";
import { problem } from "../command/support/problem";
import { EngineDouble } from "../lab/commands/support/engine-double";
import { environment, unpinned } from "../jobs/support/example-environment";
import { UnexpectedResponse } from "../../scripts/systems/http";

const env = loadEnvironment("lab");
const lab = env.lab!;
const machines = listLabMachines(env, lab);
const server1 = machines[0];
const worker = JSON.parse(renderJobJson(workerJob(environment, unpinned))) as RegisteredJob;
const CONTAINERS = ["worker-aaaaaaaa-1", "worker-bbbbbbbb-2"];
const INIT = "  90 /sbin/docker-init -- bun";

/** Both jobs run on server-1. The Nomad double records requests, and accepts a count of two only for the plain job. */
class Setting {
  readonly done: string[] = [];
  readonly registered = new Map<string, RegisteredJob>(
    [worker, buildLeaselessWorkerJob(worker, env, "server-1")].map((job) => [job.ID, job]),
  );
  readonly engine = new EngineDouble(machines.map(({ container }) => container));
  readonly marks: string[] = [];
  readonly folder = mkdtempSync(join(tmpdir(), "gvfx-acts-"));
  readonly activeFaults = new ActiveFaults(join(this.folder, "broken.json"));
  private readonly note =
    (what: string) =>
    async (...args: unknown[]) =>
      void this.done.push([what, ...args].join(" "));
  /** For each stopped job, the number of polls that still show its allocations running. */
  readonly pollsUntilStopped = new Map<string, number>();
  private isStopped(job: string): boolean {
    const polls = this.pollsUntilStopped.get(job);
    if (polls !== undefined && polls > 0) this.pollsUntilStopped.set(job, polls - 1);
    return polls === 0;
  }
  private readonly bounded = async (id: string, count: number) => {
    if (id === worker.ID && count > 1)
      throw new UnexpectedResponse(400, `scaling ${id}`, `must not be greater than maximum: ${count} > 1`);
  };
  readonly operator = {
    job: async (id: string) => this.registered.get(id),
    register: async (job: RegisteredJob) => {
      await this.bounded(job.ID, job.TaskGroups[0].Count);
      this.registered.set(job.ID, job);
      // The job's allocations have not stopped yet, so they would keep running.
      const early = (this.pollsUntilStopped.get(job.ID) ?? 0) > 0 ? " too early" : "";
      this.pollsUntilStopped.delete(job.ID);
      this.done.push(`register ${job.ID} x${job.TaskGroups[0].Count}${early}`);
    },
    scale: async (id: string, _group: string, count: number) => {
      await this.bounded(id, count);
      this.done.push(`scale ${id} ${count}`);
    },
    deregister: async (id: string, purge: boolean) => {
      this.done.push(`deregister ${id} ${purge}`);
      this.pollsUntilStopped.set(id, 2);
    },
    drain: this.note("drain"),
    open: this.note("open"),
    stopAllocation: this.note("stop"),
  } as unknown as NomadOperatorClient;
  private readonly client = {
    allocations: async (): Promise<NomadAllocation[]> =>
      [
        ["gvfx-worker", "aaaaaaaa-1"],
        ["gvfx-worker-plain", "bbbbbbbb-2"],
        ["gvfx-api", "cccccccc-3"],
      ].map(([jobId, id]) => ({
        id,
        jobId,
        group: "worker",
        version: 0,
        node: "server-1",
        desired: this.isStopped(jobId) ? "stop" : "run",
        status: "running",
        createdAt: 0,
        tasks: [{ name: "worker", state: "running", failed: false, restarts: 0, lastEvent: "" }],
      })),
    restartAllocation: this.note("restart"),
  } as unknown as NomadClient;
  readonly jobs = new DrillWorkerJobController(env, machines.slice(0, 2), this.engine, this.client, this.operator);
  readonly acts = new LabOperatorActions({
    jobs: this.jobs,
    engine: this.engine,
    terraform: { apply: async (...args) => (this.done.push(`terraform ${JSON.stringify(args)}`), this.apply()) },
    workerNode: () => "server-1",
    dataDir: "/var/lib/nomad",
    wait: async (time) => this.wait(time),
    wallClockOffset: () => this.wallAhead(),
  });
  wait = async (_time: { readonly milliseconds: number }): Promise<void> => undefined;
  apply = async (): Promise<void> => undefined;
  /** Reads the clock offset of the worker's container from its file. */
  wallAhead = (): number | undefined =>
    1_700_000_000_000 +
    1_000 * Number(this.engine.calls.flatMap((call) => /aaaaaaaa-1.*echo '(.*?)'/.exec(call)?.[1] ?? []).at(-1) ?? 0);
  nomadLeader = "witness";
  readonly faults: LabFaultInjector;

  constructor() {
    this.engine.inside(server1.container).place(CONTAINERS);
    const breaker = new FaultInjector({
      engine: this.engine,
      machines,
      network: lab.network.name,
      toolImage: lab.images.node,
      jobs: { allocations: this.client.allocations.bind(this.client), restartAllocation: async () => undefined },
      activeFaults: this.activeFaults,
    });
    this.faults = new LabFaultInjector(breaker, this.engine, this.jobs, {
      workerNode: () => server1,
      nomadLeader: async () => this.nomadLeader,
      consulLeader: async () => machines.find(({ name }) => name === "consul-2")!,
    });
  }

  /** Sets the main PIDs that systemd reports for a unit, in order. The last one repeats. */
  answerMainPids(unit: string, ...pids: string[]): void {
    const answer = () => ({ status: 0, output: `${pids.length > 1 ? pids.shift() : pids[0]}\n`, stderr: "" });
    const others = this.engine.call.bind(this.engine);
    Object.assign(this.engine, {
      call: async (args: readonly string[]) =>
        args.some((arg) => arg === "MainPID") && args.at(-1) === unit ? answer() : others(args),
    });
  }

  readonly mark = (kind: string, what: string) => void this.marks.push(`${kind}: ${what}`);
}

let at: Setting;
beforeEach(() => (at = new Setting()));
afterEach(() => rmSync(at.folder, { recursive: true, force: true }));

describe("operator actions that the drill applies to the leased worker job and its plain (lease-free) comparison job", () => {
  test("a drain targets the worker's node, and undoing it makes the node eligible again", async () => {
    const { heal } = await at.acts.perform("drain", at.mark);
    expect(at.done).toEqual(["drain server-1"]);
    await heal!();
    expect(at.done).toEqual(["drain server-1", "open server-1"]);
    expect(at.marks).toEqual([expect.stringMatching(/^action: server-1 /), expect.stringMatching(/^heal: server-1 /)]);
  });

  test("a redeploy registers both jobs once, and concurrent deploys register each twice", async () => {
    await at.acts.perform("redeploy", at.mark);
    const version = (id: string) => at.registered.get(id)!.Meta?.drill;
    expect([version("gvfx-worker"), version("gvfx-worker-plain")]).toEqual([expect.any(String), expect.any(String)]);
    const before = version("gvfx-worker");
    at.done.length = 0;
    await at.acts.perform("deploy-twice", at.mark);
    expect(at.done.sort()).toEqual([
      "register gvfx-worker x1",
      "register gvfx-worker x1",
      "register gvfx-worker-plain x1",
      "register gvfx-worker-plain x1",
    ]);
    expect(version("gvfx-worker")).not.toBe(before);
  });

  test("after deploying a worker version that crashes, the drill waits until Nomad auto-reverts it", async () => {
    at.wait = async () => void at.registered.set("gvfx-worker", worker);
    await at.acts.perform("bad-redeploy", at.mark);
    // If the version were not reverted, the event would include the time waited.
    expect(at.marks).toEqual([expect.stringMatching(/^action: /), expect.stringMatching(/^seen: \D+$/)]);
  });

  test("a crashing version that is not reverted in time fails the case", async () => {
    const clock = install({ toFake: ["Date"] });
    at.wait = async ({ milliseconds }) => void clock.tick(milliseconds);
    try {
      await expect(at.acts.perform("bad-redeploy", at.mark)).rejects.toThrow(
        problem("not-reverted", { job: "gvfx-worker" }),
      );
    } finally {
      clock.uninstall();
    }
  });

  test("the restart and stop actions affect the allocations of both worker jobs, and no others", async () => {
    await at.acts.perform("restart-job", at.mark);
    await at.acts.perform("stop-allocation", at.mark);
    expect(at.done.sort()).toEqual(["restart aaaaaaaa-1", "restart bbbbbbbb-2", "stop aaaaaaaa-1", "stop bbbbbbbb-2"]);
  });

  test("stop-then-run stops both jobs without purging; replace purges the plain job and replaces the leased job through Terraform", async () => {
    await at.acts.perform("stop-then-run", at.mark);
    expect(at.done.sort()).toEqual([
      "deregister gvfx-worker false",
      "deregister gvfx-worker-plain false",
      "register gvfx-worker x1",
      "register gvfx-worker-plain x1",
    ]);
    at.done.length = 0;
    await at.acts.perform("replace", at.mark);
    expect(at.done.sort()).toEqual([
      "deregister gvfx-worker-plain true",
      "register gvfx-worker-plain x1",
      'terraform ["app",{"replace":["nomad_job.gvfx-worker"],"targets":["nomad_job.gvfx-worker"]}]',
    ]);
  });

  test("stopping a job fails if its allocations never stop", async () => {
    Object.assign(at.operator, { deregister: async () => undefined });
    await expect(at.acts.perform("stop-then-run", at.mark)).rejects.toThrow(
      problem("not-stopped", { job: expect.stringMatching(/^gvfx-worker/) }),
    );
  });

  test("stop-then-run registers both stopped jobs again even if the drill is interrupted in between", async () => {
    at.wait = async () => Promise.reject(new CommandInterrupted());
    await expect(at.acts.perform("stop-then-run", at.mark)).rejects.toThrow(CommandInterrupted);
    expect(at.done.filter((what) => what.startsWith("register")).map((what) => what.split(" ")[1])).toEqual([
      "gvfx-worker",
      "gvfx-worker-plain",
    ]);
  });

  test("an interrupt during the replace action waits for terraform apply to finish, so that the job exists for the clean-up", async () => {
    at.wait = async () => Promise.reject(new CommandInterrupted());
    let destroyed = () => {};
    at.apply = () => new Promise((done) => (destroyed = done));
    let over = false;
    const acted = at.acts
      .perform("replace", at.mark)
      .catch((error: Error) => error)
      .finally(() => (over = true));
    await pause(20);
    expect([over, at.done.at(-1)]).toEqual([false, "register gvfx-worker-plain x1 too early"]);
    destroyed();
    expect(await acted).toBeInstanceOf(CommandInterrupted);
  });

  test.each(["scale-to-2", "register-count-2"] as const)(
    "%s returns Nomad's refusal to run two leased workers, and undoing it scales the lease-free job back to one",
    async (act) => {
      const { refused, heal } = await at.acts.perform(act, at.mark);
      expect(refused).toBe("must not be greater than maximum: 2 > 1");
      at.done.length = 0;
      await heal!();
      expect(at.done).toEqual([act === "scale-to-2" ? "scale gvfx-worker-plain 1" : "register gvfx-worker-plain x1"]);
    },
  );

  test("a connection error while scaling is thrown, not counted as Nomad refusing the count", async () => {
    Object.assign(at.operator, { scale: async () => Promise.reject(new Error("nobody answers")) });
    await expect(at.acts.perform("scale-to-2", at.mark)).rejects.toThrow("nobody answers");
  });

  test("a Nomad error such as a missing leader is thrown, not counted as Nomad refusing the count", async () => {
    const scale = async () => Promise.reject(new UnexpectedResponse(500, "scaling", "No cluster leader"));
    Object.assign(at.operator, { scale });
    await expect(at.acts.perform("scale-to-2", at.mark)).rejects.toThrow("No cluster leader");
  });

  test("clock-jump sets the workers' wall clock an hour ahead, an hour behind and back to normal, by writing a file on the node", async () => {
    await at.acts.perform("clock-jump", at.mark);
    const written = at.engine.calls.filter((call) => call.includes("wall-clock"));
    expect(
      written
        .filter((call) => call.includes("/var/lib/nomad/alloc/aaaaaaaa-1/alloc/data/wall-clock"))
        .map((call) => /echo '(.*?)'/.exec(call)![1]),
    ).toEqual(["+3600", "-3600", "+0"]);
    expect(written).toHaveLength(6);
    expect(at.marks.map((mark) => mark.split(":")[0])).toEqual(["fault", "fault", "heal"]);
  });

  test.each<[string, () => number | undefined]>([
    ["does not move", () => 1_700_000_000_000],
    ["is not to be seen", () => undefined],
  ])("clock-jump fails as ineffective if the worker's wall clock %s", async (_, wallAhead) => {
    at.wallAhead = wallAhead;
    await expect(at.acts.perform("clock-jump", at.mark)).rejects.toThrow(
      problem("no-fault", { at: "clock", seconds: 3_600 }),
    );
  });
});

describe("fault injection", () => {
  test.each([
    ["worker-node", "server-1"],
    ["leader", "witness"],
  ] as const)(
    "a pause injected at the %s is listed in the lab's active-faults file until it is healed",
    async (place, name) => {
      const { heal } = await at.faults.injectLasting("pause", place, at.mark);
      expect(at.activeFaults.read()).toMatchObject([{ fault: "pause", name }]);
      await heal();
      expect(at.activeFaults.read()).toEqual([]);
      expect(at.marks).toEqual([
        expect.stringContaining(`fault: ${name}: `),
        expect.stringContaining(`heal: ${name}: `),
      ]);
    },
  );

  test("pausing Nomad's leader is confirmed as effective only once another server has become leader", async () => {
    const { confirm } = await at.faults.injectLasting("pause", "leader", at.mark);
    await expect(confirm!()).rejects.toThrow(problem("no-fault", { at: "witness" }));
    at.nomadLeader = "server-2";
    await confirm!();
    expect(at.marks).toEqual([expect.stringMatching(/^fault: witness: /), expect.stringMatching(/^seen: server-2 /)]);
    expect((await at.faults.injectLasting("pause", "worker-node", at.mark)).confirm).toBeUndefined();
  });

  test("restart-consul-leader fails as ineffective if the Consul leader's container did not actually restart", async () => {
    at.engine.answers.set("restart gvfx-lab-consul-2", { status: 0, output: "", stderr: "" });
    await expect(at.faults.injectMomentary("restart-consul-leader", at.mark)).rejects.toThrow(
      problem("no-fault", { at: "consul-2" }),
    );
  });

  test("a stop fault aimed at Consul stops all three Consul servers", async () => {
    await at.faults.injectLasting("stop", "consul", at.mark);
    expect(at.activeFaults.read().map(({ name }) => name)).toEqual(["consul-1", "consul-2", "consul-3"]);
  });

  test("a pause fault aimed at the workers pauses both worker containers, and healing it unpauses them", async () => {
    const inner = at.engine.inside(server1.container);
    const { heal } = await at.faults.injectLasting("pause", "workers", at.mark);
    expect(inner.calls.filter((call) => call.startsWith("pause"))).toEqual(CONTAINERS.map((name) => `pause ${name}`));
    await heal();
    expect(inner.calls.filter((call) => call.startsWith("unpause")).sort()).toEqual(
      CONTAINERS.map((name) => `unpause ${name}`),
    );
  });

  test("kill-wrapper kills the lease wrapper process, and the lease-free job's worker, from the node instead of inside their containers", async () => {
    const inner = at.engine.inside(server1.container);
    inner.answers.set(`top ${CONTAINERS[0]}`, {
      status: 0,
      output: `PID COMMAND\n${INIT} /local/worker-lease.mjs\n  91 bun /local/worker-lease.mjs s.json -- bun run src/jobs/worker.ts\n  95 bun run src/jobs/worker.ts\n`,
      stderr: "",
    });
    inner.answers.set(`top ${CONTAINERS[1]}`, {
      status: 0,
      output: `PID COMMAND\n${INIT} run src/jobs/worker.ts\n  97 bun run src/jobs/worker.ts\n`,
      stderr: "",
    });
    await at.faults.injectMomentary("kill-wrapper", at.mark);
    expect(at.engine.calls.sort()).toEqual(["exec gvfx-lab-server-1 kill -9 91", "exec gvfx-lab-server-1 kill -9 97"]);
  });

  test.each([
    ["kill-nomad-agent", "nomad"],
    ["kill-engine", "docker"],
  ] as const)(
    "the fault %s throws an error if there is no process to kill, or if the process survives",
    async (fault, unit) => {
      at.answerMainPids(unit, "0");
      await expect(at.faults.injectMomentary(fault, at.mark)).rejects.toThrow(problem("nothing-to-kill", { unit }));
      expect(at.marks).toEqual([]);
      at.answerMainPids(unit, "71");
      jest.spyOn(Date, "now").mockImplementation(
        (() => {
          let now = 0;
          return () => (now += 4_000);
        })(),
      );
      await expect(at.faults.injectMomentary(fault, at.mark)).rejects.toThrow(problem("no-fault", { process: "71" }));
      jest.restoreAllMocks();
    },
  );

  test.each([
    ["kill-nomad-agent", "exec gvfx-lab-server-1 systemctl kill --kill-whom main -s SIGKILL nomad"],
    ["kill-engine", "exec gvfx-lab-server-1 systemctl kill --kill-whom main -s SIGKILL docker"],
    ["restart-consul-leader", "restart gvfx-lab-consul-2"],
  ] as const)(
    "the one-off fault %s runs its Docker command, and is not recorded as an active fault",
    async (fault, call) => {
      for (const unit of ["nomad", "docker"]) at.answerMainPids(unit, "71", "72");
      await at.faults.injectMomentary(fault, at.mark);
      expect(at.engine.calls).toContain(call);
      expect(at.marks[0]).toMatch(/^fault: /);
      expect(at.activeFaults.read()).toEqual([]);
    },
  );

  test("a paused container of the lease-free comparison job is unpaused before the job is removed, because it cannot stop while paused", async () => {
    const inner = at.engine.inside(server1.container);
    await at.jobs.removePlain();
    expect(inner.calls).toContain(`unpause ${CONTAINERS[1]}`);
    expect(at.done).toEqual(["deregister gvfx-worker-plain true"]);
  });
});

describe("leftovers of a killed drill", () => {
  const clean = () => runCleanupSteps([() => at.jobs.removePlain(), () => at.jobs.restoreLeased({ versions: true })]);

  test("the clean-up registers the worker job again if the killed drill left it stopped", async () => {
    await clean();
    expect(at.done).toEqual(["deregister gvfx-worker-plain true"]);
    at.registered.set(worker.ID, { ...worker, Stop: true });
    await clean();
    expect(at.done.at(-1)).toBe("register gvfx-worker x1");
  });

  test("if the worker job no longer exists, the clean-up's error says to redeploy the lab, not to retry drill clean", async () => {
    at.registered.delete(worker.ID);
    const left = await clean().catch((error: Error) => error.message);
    expect(left).toMatch(/gvfx-worker .*npm run lab$/s);
    expect(left).not.toContain("drill clean");
    expect(at.done).toEqual(["deregister gvfx-worker-plain true"]);
    await expect(runCleanupSteps([async () => Promise.reject(new Error("no engine"))])).rejects.toThrow(
      /no engine\n.*: npm run gvfx -- drill clean$/,
    );
  });
});
