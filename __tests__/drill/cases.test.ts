/** Checks the table of cases against the drill's requirements. */
import type { CaseStep } from "../../lab/drills/case";
import { DRILL_CASES, findCasesById } from "../../lab/drills/cases";

const of = (id: string) => DRILL_CASES.find((it) => it.id === id)!;

test("drill case ids are unique, and contain 'leader' if the case loses the node of Nomad's leader", () => {
  expect(new Set(DRILL_CASES.map(({ id }) => id)).size).toBe(DRILL_CASES.length);
  expect(
    DRILL_CASES.filter(
      ({ given, expect: { bound } }) => bound === "node-lost" && given?.leader === "worker-node",
    ).every(({ id }) => id.includes("leader")),
  ).toBe(true);
});

test("only the case that pauses a whole node tolerates two workers running at once, for up to 250 ms", () => {
  expect(
    DRILL_CASES.filter(({ expect: { overlap } }) => overlap).map(({ id, expect: { overlap } }) => [
      id,
      overlap!.milliseconds,
    ]),
  ).toEqual([["node-paused", 250]]);
});

test("node-loss cases allow at most 45 s without a worker, and planned handover cases at most 5 s", () => {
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

test("cases with a harmless fault expect the worker to keep running; cases that request two workers expect Nomad to refuse", () => {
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

test("the cut-short case's network partition lasts 4 s, less than Nomad's heartbeat grace and the lease's timeout", () => {
  const [step] = of("cut-short").steps;
  expect("fault" in step && "for" in step && typeof step.for !== "string" && step.for.seconds).toBe(4);
});

test("only the brief-partition case (cut-short) expects a pause in orders at the exchange, as proof that its fault took effect", () => {
  expect(
    DRILL_CASES.filter(({ expect: { silentFor } }) => silentFor).map(({ id, expect: { silentFor } }) => [
      id,
      silentFor!.seconds,
    ]),
  ).toEqual([["cut-short", 3]]);
});

test("a drill case's fixed waits total at most a minute, unless the case is flagged as long", () => {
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

test("cases selected by id are returned in their defined order, and an unknown id gives an error that lists the valid ones", () => {
  expect(findCasesById(["drain", "node-killed"]).map(({ id }) => id)).toEqual(["node-killed", "drain"]);
  expect(() => findCasesById(["none", "drain"])).toThrow(/ none, .*: node-killed, .*clock/);
});

test("every case that limits worker downtime and stops all tasks on the worker's node first moves the worker off the data node", () => {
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
