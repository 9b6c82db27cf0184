/**
 * Tests when and how often the guardian reverts a failed deployment, or rebalances replicas that all run on one node.
 */
import { FailedDeploymentReverter } from "../../runtime/guardian/failed-deployments";
import { ReplicaRebalancer } from "../../runtime/guardian/rebalancer";
import { nonEmpty } from "../support/non-empty";
import { double, NomadServiceJob, type Double } from "./support/doubles";
import { recordPageLines } from "./support/page-recorder";

const SECOND = 1_000;
const MINUTE = 60 * SECOND;

let now: number;
let nomad: NomadServiceJob;
let server: Double;
let alerts: string[];
let pages: ReturnType<typeof recordPageLines>;
let log: string[];
let busy: boolean;
const runtime = {
  now: () => now,
  steadyNow: () => now,
  log: (level: string, message: string) => void log.push(`${level} ${message}`),
};

beforeEach(async () => {
  [now, alerts, log, nomad, busy] = [0, [], [], new NomadServiceJob(), false];
  server = await double(nomad.answer);
});
afterEach(() => server.close());

/** Runs the check every ten simulated seconds for `ms`, as the guardian's rounds do. */
const runChecksFor = async (watch: { check(): Promise<void> }, ms: number) => {
  for (const end = now + ms; now < end; now += 10 * SECOND) await watch.check();
};

describe("a job whose deployment and automatic revert failed", () => {
  const createReverter = () =>
    new FailedDeploymentReverter(
      {
        ids: ["gvfx-api"],
        checkIntervalMs: 10 * SECOND,
        firstPauseMs: 15 * SECOND,
        longestPauseMs: MINUTE,
        alertAfter: 3,
        namespace: "gvfx",
      },
      { address: server.url, token: "t" },
      runtime,
      (pages = recordPageLines(() => now, alerts)),
      async () => busy,
    );
  /** Simulates a Vault outage in which both a deployment and Nomad's automatic revert fail. */
  const failDeploymentAndRevert = () => {
    nomad.healthy = false;
    nomad.register("new");
    nomad.register("old");
  };

  test("is reverted to its last healthy version within a minute after the Vault outage that broke it ends", async () => {
    const watch = createReverter();
    failDeploymentAndRevert();
    await runChecksFor(watch, 10 * MINUTE);
    expect(nomad.deployment.Status).toBe("failed");
    expect(pages.list()).toMatchObject([{ id: "job:gvfx-api" }]);
    nomad.healthy = true;
    await runChecksFor(watch, MINUTE);
    expect([nomad.deployment.Status, nomad.versions[0].spec]).toEqual(["successful", "old"]);
    // Each attempt creates a job version, so attempts must back off instead of repeating every ten seconds.
    expect(nomad.actions.length).toBeLessThanOrEqual(13);
    expect(nonEmpty(nomad.versions).every(({ tag }) => tag === undefined)).toBe(true);
    await runChecksFor(watch, 10 * SECOND);
    expect(alerts).toEqual([
      expect.stringMatching(
        /^critical gvfx-api is unhealthy, and Nomad does not retry its failed deployment \(Vault: .* is retried every 60 s. See: gvfx why gvfx-api$/,
      ),
      "info gvfx-api is running again",
    ]);
    expect(pages.list()).toEqual([]);
  });

  test("is not reverted if it is healthy, is stopped, or still has running replicas", async () => {
    const watch = createReverter();
    await runChecksFor(watch, MINUTE);
    failDeploymentAndRevert();
    nomad.stopped = true;
    await runChecksFor(watch, MINUTE);
    nomad.stopped = false;
    for (const copy of nomad.allocations.slice(-2)) copy.ClientStatus = "running";
    await runChecksFor(watch, MINUTE);
    expect(nomad.actions).toEqual([]);
  });

  test("is not reverted while an operator's command, such as a deploy, is changing jobs", async () => {
    const watch = createReverter();
    failDeploymentAndRevert();
    busy = true;
    await runChecksFor(watch, 5 * MINUTE);
    expect(nomad.actions).toEqual([]);
    busy = false;
    await runChecksFor(watch, 10 * SECOND);
    expect(nomad.actions).toHaveLength(1);
  });

  test("cannot be reverted if it was never healthy, and alerts the operator at once", async () => {
    const watch = createReverter();
    failDeploymentAndRevert();
    for (const version of nomad.versions) version.Stable = false;
    await runChecksFor(watch, MINUTE);
    expect([nomad.actions, alerts]).toEqual([
      [],
      [expect.stringMatching(/it has no healthy version to revert to.*gvfx deploy$/)],
    ]);
  });
});

describe("replicas on one node", () => {
  const createRebalancer = () =>
    new ReplicaRebalancer(
      {
        ids: ["gvfx-api"],
        checkIntervalMs: 10 * SECOND,
        settledMs: MINUTE,
        longestPauseMs: 60 * MINUTE,
        namespace: "gvfx",
      },
      { address: server.url, token: "t" },
      runtime,
      async () => busy,
    );
  const loseServer1 = () => {
    nomad.nodes[0].Status = "down";
    nomad.allocations = [];
    nomad.place(["server-2", "server-2"]);
  };

  test("are rebalanced a minute after the other node returns, by moving one replica once", async () => {
    const watch = createRebalancer();
    await runChecksFor(watch, MINUTE);
    loseServer1();
    await runChecksFor(watch, 10 * MINUTE);
    expect(nomad.actions).toEqual([]);
    nomad.nodes[0].Status = "ready";
    busy = true;
    await runChecksFor(watch, 10 * MINUTE);
    expect(nomad.actions).toEqual([]);
    busy = false;
    await runChecksFor(watch, 30 * MINUTE);
    expect(nomad.actions).toEqual(["stop 00000004-of-server-2"]);
    expect(watch.moveCounts()).toEqual({ "gvfx-api": 1 });
  });

  test("rebalancing backs off if the other node has no capacity", async () => {
    const watch = createRebalancer();
    loseServer1();
    // Adds a node that appears ready and eligible, but on which the scheduler places nothing.
    nomad.nodes.unshift({ ...nomad.nodes[0], ID: "full", Name: "full", Status: "ready" });
    nomad.nodes.reverse();
    const place = nomad.place.bind(nomad);
    nomad.place = () => place(["server-2"]);
    await runChecksFor(watch, 60 * MINUTE);
    expect(nomad.actions.length).toBeLessThanOrEqual(6);
  });
});
