/** A case from its arrangement to its verdict, on a double of the lab. */
import { Duration } from "../../contracts/units";
import type { DrillCase } from "../../lab/drills/case";
import { DRILL_CASES, EXPECT_PLANNED_WORKER_HANDOVER, EXPECT_NODE_LOSS_FAILOVER } from "../../lab/drills/cases";
import { hasRunPassed } from "../../lab/drills/result";
import { runCase, WORKER_REPLACEMENT_TIMEOUT, RECOVERY_TIMEOUT } from "../../lab/drills/run-case";
import { CommandInterrupted } from "../../scripts/command/errors";
import { SceneDouble } from "./support/scene-double";

const killed: DrillCase = {
  id: "killed",
  title: "node killed",
  group: "Nodes",
  given: { leader: "other" },
  steps: [{ fault: "kill", at: "worker-node", for: "until replaced" }],
  expect: EXPECT_NODE_LOSS_FAILOVER,
};
const run = (drillCase: DrillCase, scene: SceneDouble, said: string[] = []) =>
  runCase(drillCase, scene, { repetition: 1, say: (line) => said.push(line), startedAt: "2026-01-01T00:00:00.000Z" });

test("a node-loss case runs setup, fault, heal and cleanup in order, and measures the time without a worker", async () => {
  const scene = new SceneDouble();
  const found = await run(killed, scene);
  expect(scene.log).toEqual([
    'arrange {"leader":"other"}',
    "observe",
    "confirm kill",
    "heal kill",
    "healAll",
    "end",
    "healAll",
    "restore",
  ]);
  expect(found.events.map(({ kind }) => kind)).toEqual(["fault", "seen", "heal", "seen"]);
  expect(found).toMatchObject({
    caseId: "killed",
    error: null,
    recoveredMs: 2_000,
    measures: { lease: { overlapMs: 0, longestGapMs: 30_000, starts: 1 }, plain: { undisturbed: true } },
  });
  expect(hasRunPassed(found)).toBe(true);
});

test("a case fails if the time without a worker exceeds its limit, and reports the measured time and the limit", async () => {
  const scene = new SceneDouble();
  scene.replacedAfterMs = 50_000;
  const found = await run(killed, scene);
  expect(found.expectations.filter(({ held }) => !held)).toMatchObject([
    {
      id: "gap",
      found: "50.0 s",
      bound: { id: "node-lost", measuredMs: 50_000, ofMs: 45_000 },
    },
  ]);
});

test("a second concurrent worker fails the case, even if everything else is healthy", async () => {
  const scene = new SceneDouble();
  scene.replacedAfterMs = null;
  const perform = scene.perform;
  Object.assign(scene, {
    perform: async (...args: Parameters<typeof perform>) => (
      scene.begin("lease", "server-2", scene.time + 1_000),
      perform(...args)
    ),
  });
  const found = await run(
    { ...killed, steps: [{ fault: "partition", at: "worker-node", for: Duration.seconds(30) }] },
    scene,
  );
  expect(hasRunPassed(found)).toBe(false);
  expect(found.measures.lease.overlapMs).toBeGreaterThan(29_000);
});

test("the wait for a worker that never starts times out, and the fault is healed", async () => {
  const scene = new SceneDouble();
  scene.replacedAfterMs = 10_000_000;
  const began = scene.time;
  const found = await run(killed, scene);
  expect(scene.healedAt - began).toBeLessThan(WORKER_REPLACEMENT_TIMEOUT.milliseconds + 5_000);
  expect(found.events.map(({ what }) => what)).toContainEqual(
    expect.stringContaining(` ${WORKER_REPLACEMENT_TIMEOUT}`),
  );
  expect(found.expectations.find(({ id }) => id === "well-again")).toMatchObject({ held: false });
});

test("the wait for a lab that stays unhealthy times out, and fails the case", async () => {
  const scene = new SceneDouble();
  scene.healthyAfterMs = Infinity;
  const found = await run(killed, scene);
  expect(found.recoveredMs).toBeNull();
  expect(found.to - found.from).toBeLessThan(RECOVERY_TIMEOUT.milliseconds + 60_000);
  expect(found.expectations.at(-1)).toMatchObject({ id: "well-again", held: false });
});

test.each(["arrange", "observe", "perform", "end"] as const)(
  "an error of the drill itself in the step %s heals all faults, and the run does not pass",
  async (where) => {
    const scene = new SceneDouble();
    scene.failsIn = where;
    const found = await run(killed, scene);
    expect(scene.broken.size).toBe(0);
    expect(scene.log.at(-1)).toBe("restore");
    expect(scene.log.filter((line) => line === "abandon")).toHaveLength(where === "perform" ? 1 : 0);
    expect(found.error).toBeTruthy();
    expect(hasRunPassed(found)).toBe(false);
  },
);

test.each([500, 20_000, 34_000])(
  "Ctrl-C after %d ms heals all faults, cleans up, and rethrows the interrupt",
  async (after) => {
    const scene = new SceneDouble();
    scene.interruptedAt = scene.time + after;
    await expect(run(killed, scene)).rejects.toThrow(CommandInterrupted);
    expect(scene.broken.size).toBe(0);
    expect(scene.log).toContain("abandon");
    expect(scene.log.at(-1)).toBe("restore");
  },
);

test("a case that expects Nomad to refuse a second worker passes if Nomad refuses, and fails if it accepts", async () => {
  const refusedCase = DRILL_CASES.find(({ id }) => id === "scale-2")!;
  const scene = new SceneDouble();
  scene.replacedAfterMs = null;
  scene.refused = "group count was greater than scaling policy maximum: 2 > 1";
  expect(hasRunPassed(await run(refusedCase, scene))).toBe(true);
  scene.refused = undefined;
  const taken = await run(refusedCase, scene);
  expect(taken.expectations.filter(({ held }) => !held)).toMatchObject([{ id: "refused" }]);
});

test("a redeploy case waits until a new worker runs and passes; a case that expects no disturbance fails if the worker is replaced", async () => {
  const scene = new SceneDouble();
  scene.replacedAfterMs = 1_500;
  const handed = await run(
    {
      id: "redeploy",
      title: "a new version",
      group: "Operations",
      steps: [{ act: "redeploy", replaces: true }],
      expect: EXPECT_PLANNED_WORKER_HANDOVER,
    },
    scene,
  );
  expect(handed.events.map(({ what }) => what)).toContainEqual(expect.stringContaining("server-2"));
  expect(hasRunPassed(handed)).toBe(true);
  const disturbed = await run(
    {
      id: "cut",
      title: "cut",
      group: "Network",
      steps: [{ fault: "partition", at: "worker-node", for: Duration.seconds(4) }],
      expect: { undisturbed: true },
    },
    scene,
  );
  expect(disturbed.expectations.filter(({ held }) => !held)).toMatchObject([{ id: "undisturbed" }]);
});

describe("confirming a fault that should not disturb the worker", () => {
  const cut = DRILL_CASES.find(({ id }) => id === "cut-short")!;
  const notHeld = (found: Awaited<ReturnType<typeof run>>) =>
    found.expectations.filter(({ held }) => !held).map(({ id, found: seen }) => [id, seen]);

  test("a brief partition is confirmed only by a pause in orders at the exchange during the fault, not by an earlier pause or no orders at all", async () => {
    const scene = Object.assign(new SceneDouble(), { replacedAfterMs: null });
    const began = scene.time;
    scene.cutOff = { from: began + 3_000, to: began + 7_000 };
    expect(notHeld(await run(cut, scene))).toEqual([]);
    scene.cutOff = undefined;
    expect(notHeld(await run(cut, scene))).toEqual([["cut-off", "1.0 s"]]);
    // Neither a gap before the fault nor a total absence of orders counts as a partition.
    scene.cutOff = { from: scene.time, to: scene.time + 3_000 };
    expect(notHeld(await run(cut, scene))).toEqual([["cut-off", "1.0 s"]]);
    scene.cutOff = { from: 0, to: Infinity };
    expect(notHeld(await run(cut, scene))).toEqual([["cut-off", "0 ms"]]);
  });

  test("the fault's effect is checked before it is healed; a fault without effect is still healed, and the run ends with an error", async () => {
    const silent = DRILL_CASES.find(({ id }) => id === "leader-silent")!;
    const scene = Object.assign(new SceneDouble(), { replacedAfterMs: null });
    expect(hasRunPassed(await run(silent, scene))).toBe(true);
    expect(scene.log.filter((line) => /^(confirm|heal) /.test(line))).toEqual(["confirm pause", "heal pause"]);
    // A handover within the bound also passes. Planted: a slower one fails.
    const replaced = (ms: number) => run(silent, Object.assign(new SceneDouble(), { replacedAfterMs: ms }));
    expect([hasRunPassed(await replaced(1_200)), hasRunPassed(await replaced(9_000))]).toEqual([true, false]);
    scene.effective = false;
    const found = await run(silent, scene);
    expect([found.error, scene.broken.size]).toEqual(["the leader leads still", 0]);
  });
});

test("a case fails if two workers ran at once between the previous case and this one", async () => {
  const scene = Object.assign(new SceneDouble(), { overlapBeforeMs: 120 });
  expect((await run(killed, scene)).expectations.filter(({ held }) => !held)).toMatchObject([
    { id: "two-between", found: expect.stringContaining("120 ms") },
  ]);
});

test("a worker that writes no ingestion runs fails the case", async () => {
  const scene = Object.assign(new SceneDouble(), { lastWorkerRuns: 0 });
  expect((await run(killed, scene)).expectations.filter(({ held }) => !held)).toMatchObject([{ id: "ingesting" }]);
});

test("the drill keeps the worker job scaled up for the case's full duration, and waits for a new worker after a timed fault ends", async () => {
  const scene = Object.assign(new SceneDouble(), { replacedAfterMs: null });
  const began = scene.time;
  let undone = 0;
  const perform = scene.perform;
  Object.assign(scene, {
    perform: async () => ({ refused: "no", heal: async () => void (undone = scene.time - began) }),
  });
  await run(
    DRILL_CASES.find(({ id }) => id === "scale-2")!,
    scene,
  );
  expect(undone).toBeGreaterThanOrEqual(15_000);
  Object.assign(scene, { perform, replacedAfterMs: 60_000 });
  const found = await run(
    DRILL_CASES.find(({ id }) => id === "agent-dead")!,
    scene,
  );
  expect(found.events).toMatchObject([
    { kind: "fault" },
    { kind: "heal" },
    { kind: "seen", what: expect.stringContaining("server-2") },
    { kind: "seen" },
  ]);
  expect(found.recoveredMs).toBeGreaterThanOrEqual(20_000);
});
