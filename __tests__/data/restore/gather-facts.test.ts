/** Tests the facts that are gathered before a restore is planned, just after a node was lost. */
import { Duration } from "../../../contracts/units";
import { variantOfLab } from "../../environments/support/variant";
import type { RestoreJobClient } from "../../../scripts/data/restore/swap/jobs";
import { inspectJobs } from "../../../scripts/data/restore/plan/inspection";
import { planRestore } from "../../../scripts/data/restore/plan/plan";
import type { JobFacts } from "../../../scripts/data/restore/types";
import { facts, node, POINT } from "./support/facts";

const SEEN = facts().jobs as readonly JobFacts[];
const SOON = Duration.ms(1);

/** Returns a Nomad double that fails with each of `failures` in turn, and then responds normally. */
function nomad(...failures: readonly string[]) {
  const counted = { requested: 0 };
  const unchecked = async (): Promise<never> => {
    throw new Error("a look neither starts nor stops anything");
  };
  const jobs: RestoreJobClient = {
    async facts() {
      const failure = failures[counted.requested++];
      if (failure !== undefined) throw new Error(failure);
      return SEEN;
    },
    stop: unchecked,
    start: unchecked,
    stopBackups: unchecked,
  };
  return { counted, jobs: () => jobs };
}

test("Nomad requests are retried while the servers still forward them to an unreachable leader", async () => {
  const electing = nomad(
    "rpc error: EOF",
    "rpc error: failed to get conn: dial tcp 100.127.0.11:4647: no route to host",
  );
  expect(await inspectJobs(electing, undefined, SOON)).toBe(SEEN);
  expect(electing.counted.requested).toBe(3);
});

test("a Nomad error that a retry cannot fix, such as a denied permission, is reported after one request", async () => {
  for (const said of [
    "rpc error: Permission denied",
    "rpc error: ACL token not found",
    "Permission denied",
    "no Nomad server is known",
  ]) {
    const refusing = nomad(said, said);
    expect(await inspectJobs(refusing, undefined, SOON)).toEqual({ unknown: expect.stringContaining(said) });
    expect([said, refusing.counted.requested]).toEqual([said, 1]);
  }
});

test("the wait for a Nomad leader is limited to the duration of an election, and an interrupt ends it", async () => {
  const leaderless = nomad(...Array<string>(100).fill("rpc error: EOF"));
  expect(await inspectJobs(leaderless, undefined, SOON)).toEqual({
    unknown: expect.stringContaining("rpc error: EOF"),
  });
  expect(leaderless.counted.requested).toBe(10);
  const interrupted = nomad("rpc error: EOF");
  const interrupt = new AbortController();
  const inspected = inspectJobs(interrupted, interrupt.signal);
  interrupt.abort();
  await expect(inspected).rejects.toThrow(/abort/i);
  expect(interrupted.counted.requested).toBe(1);
});

test("the restore plan for a lab that lost its data node uses the remaining node's backups, and stops only the worker and the API", () => {
  const env = variantOfLab("lab-without-server-1");
  expect([env.name, env.dataPlane.node, env.dataPlane.initializeEmptyVolumes]).toEqual(["lab", "server-2", false]);
  const nodes = [{ name: "server-1", silent: "connection refused" }, node("server-2")];
  const from = { kind: "local", node: "server-2" } as const;
  const planned = planRestore(facts({ environment: env.name, dataNode: env.dataPlane.node, nodes }), {
    mode: "in-place",
    point: POINT,
    target: env.dataPlane.node,
    from,
  });
  expect("plan" in planned && planned.plan.steps.map(({ kind }) => kind)).toEqual([
    "fetch",
    "check-files",
    "prove-database",
    "load-objects",
    "prove-references",
    "mark-proven",
    "stop-backups",
    "stop-jobs",
    "prove-idle",
    "swap",
  ]);
  expect("plan" in planned && planned.plan.steps.find(({ kind }) => kind === "stop-jobs")).toEqual({
    kind: "stop-jobs",
    jobs: ["gvfx-worker", "gvfx-api"],
    lostNode: "server-1",
  });
});
