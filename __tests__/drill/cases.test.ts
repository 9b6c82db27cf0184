/** Checks the table of cases against the drill's requirements. */
import type { CaseStep } from "../../scripts/drill/case";
import { DRILL_CASES, findCasesById } from "../../scripts/drill/cases";

const of = (id: string) => DRILL_CASES.find((it) => it.id === id)!;

test("case ids are unique, and contain 'leader' when the case loses the leader's node", () => {
  expect(new Set(DRILL_CASES.map(({ id }) => id)).size).toBe(DRILL_CASES.length);
  expect(
    DRILL_CASES.filter(
      ({ given, expect: { bound } }) => bound === "node-lost" && given?.leader === "worker-node",
    ).every(({ id }) => id.includes("leader")),
  ).toBe(true);
});

test("two workers are allowed only when a whole node is paused", () => {
  expect(
    DRILL_CASES.filter(({ expect: { overlap } }) => overlap).map(({ id, expect: { overlap } }) => [
      id,
      overlap!.milliseconds,
    ]),
  ).toEqual([["node-paused", 250]]);
});

test("a lost node is replaced within 45 s, a planned hand-over takes 5 s at most", () => {
  const gap = (id: string) => of(id).expect.gap?.seconds;
  for (const id of [
    "node-killed",
    "node-killed-leader",
    "node-paused",
    "partition-30",
    "partition-30-leader",
    "partition-90",
    "partition-90-leader",
    "partition-300",
    "partition-300-leader",
  ])
    expect([id, gap(id)]).toEqual([id, 45]);
  for (const id of ["drain", "redeploy", "job-restart", "alloc-stop", "stop-then-run", "replaced", "two-deploys"])
    expect([id, gap(id)]).toEqual([id, 5]);
});

test("harmless cases expect no disruption, and forbidden ones expect Nomad's refusal", () => {
  const ids = (which: "undisturbed" | "refused") => DRILL_CASES.filter((it) => it.expect[which]).map(({ id }) => id);
  expect(ids("undisturbed")).toEqual([
    "cut-short",
    "agent-killed",
    "consul-agent-dead",
    "scale-2",
    "count-2",
    "consul-leader",
    "clock",
  ]);
  expect(ids("refused")).toEqual(["scale-2", "count-2"]);
});

test("the harmless partition is shorter than Nomad's heartbeat grace and the lease's timeout", () => {
  const [step] = of("cut-short").steps;
  expect("fault" in step && "for" in step && typeof step.for !== "string" && step.for.seconds).toBe(4);
});

test("only cut-short, which does not disturb the worker, is confirmed by a gap in orders at the exchange", () => {
  expect(
    DRILL_CASES.filter(({ expect: { silentFor } }) => silentFor).map(({ id, expect: { silentFor } }) => [
      id,
      silentFor!.seconds,
    ]),
  ).toEqual([["cut-short", 3]]);
});

test("a case's fixed waits total at most a minute, unless it is marked long", () => {
  const fixed = (steps: (typeof DRILL_CASES)[number]["steps"]) =>
    steps.reduce(
      (sum, step) =>
        sum +
        ("wait" in step
          ? step.wait.seconds
          : "for" in step && step.for !== undefined && typeof step.for !== "string"
            ? step.for.seconds
            : 0),
      0,
    );
  expect(
    DRILL_CASES.filter(({ long, steps }) => !long && fixed(steps) > 45).map(({ id, steps }) => [id, fixed(steps)]),
  ).toEqual([
    ["node-paused", 60],
    ["consul-down", 60],
  ]);
});

test("five cases are marked as the smoke subset for the end-to-end tests", () =>
  expect(DRILL_CASES.filter(({ smoke }) => smoke).map(({ id }) => id)).toEqual([
    "node-killed",
    "cut-short",
    "partition-30",
    "wrapper-killed",
    "redeploy",
  ]));

test("selected cases keep the table's order; an unknown name lists the valid ones", () => {
  expect(findCasesById(["drain", "node-killed"]).map(({ id }) => id)).toEqual(["node-killed", "drain"]);
  expect(() => findCasesById(["none", "drain"])).toThrow(/ none, .*: node-killed, .*clock/);
});

test("a case that limits the gap, and stops every task of the worker's node, spares the data node", () => {
  const stopsAllTasks = (step: CaseStep) =>
    "act" in step
      ? step.act === "drain"
      : "fault" in step &&
        (step.fault === "kill-engine" ||
          ("at" in step && step.at === "worker-node" && ["kill", "pause", "partition"].includes(step.fault)));
  const limited = DRILL_CASES.filter(({ steps, expect: { gap } }) => gap && steps.some(stopsAllTasks));
  expect(limited.map(({ id }) => id)).toContain("engine-killed");
  expect(limited.filter(({ given }) => !given?.offDataNode).map(({ id }) => id)).toEqual([]);
});
