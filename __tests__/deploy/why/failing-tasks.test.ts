import { redactOutput } from "../../../scripts/deploy/why/crash-output";
import { findFailingTasks } from "../../../scripts/systems/nomad/failing-tasks";
import { ALLOCATION } from "../../systems/support/nomad-doubles";

/** Returns a double of an allocation. Each event is written as "<second> <type>[=<exit code>]". */
function allocation(State: string, events: string, fields = {}) {
  const Events = events.split(", ").map((text) => {
    const [, second, Type, exit_code = ""] = /^(\d+) ([^=]+)(?:=(\d+))?$/.exec(text)!;
    return { Type, Time: Number(second) * 1e9, Details: { exit_code } };
  });
  const Failed = events.includes("Not Restarting");
  const TaskStates = { api: { State, Failed, Restarts: 0, Events } };
  return { ...ALLOCATION, ...(Failed && { ClientStatus: "failed" }), TaskStates, ...fields };
}
const ONCE = "0 Started, 1 Terminated=1, 1 Restarting";
const TWICE = `${ONCE}, 6 Started, 7 Terminated=1, 7 Restarting`;
const GAVE_UP = `${ONCE}, 6 Started, 7 Terminated=1, 7 Not Restarting`;
const EVERY_MINUTE = "0 Started, 60 Terminated=1, 65 Started, 125 Terminated=1, 130 Started";

test.each([
  ["a second crash", "crash", 8, [allocation("pending", TWICE)]],
  ["a long restart delay", "crash", 290, [allocation("pending", TWICE)]],
  ["a service that exits with 0", "crash", 8, [allocation("pending", TWICE.replaceAll("=1", "=0"))]],
  ["a crash every minute, between two crashes", "crash", 180, [allocation("running", EVERY_MINUTE)]],
  ["a failed allocation", "crash", 30, [allocation("dead", GAVE_UP)]],
  [
    "a crash after a reschedule",
    "crash",
    8,
    [allocation("dead", ONCE, { NextAllocation: "b" }), allocation("pending", ONCE)],
  ],
  ["a failed pull", "start", 2, [allocation("pending", "1 Driver Failure, 1 Restarting")]],
])("a Nomad task is reported as failing given %s", (_, kind, second, allocations) => {
  expect(findFailingTasks(allocations, second * 1_000)).toMatchObject([{ task: "api", kind }]);
});

test.each([
  ["a single crash", 3, [allocation("pending", ONCE)]],
  ["a task that has recovered", 25, [allocation("running", `${TWICE}, 12 Started`)]],
  ["a prestart task that has succeeded", 14, [allocation("dead", `${TWICE}, 12 Started, 13 Terminated=0`)]],
  ["a requested restart", 9, [allocation("pending", `${ONCE}, 6 Started, 7 Restart Signaled, 8 Terminated=143`)]],
  ["a pull that succeeded later", 8, [allocation("running", "1 Driver Failure, 7 Started")]],
  ["a stopped allocation", 8, [allocation("pending", TWICE, { DesiredStatus: "stop" })]],
  ["a reverted version", 30, [allocation("dead", GAVE_UP), allocation("running", "0 Started", { JobVersion: 2 })]],
  ["a replaced system job", 30, [allocation("dead", GAVE_UP), allocation("running", "9 Started", { CreateIndex: 2 })]],
  ["a crash an hour after another", 3_601, [allocation("pending", `${ONCE}, 6 Started, 3600 Terminated=1`)]],
])("no Nomad task is reported as failing given %s", (_, second, allocations) => {
  expect(findFailingTasks(allocations, second * 1_000)).toEqual([]);
});

test("task crashes from before a deploy started are not reported as failures of that deploy", () => {
  expect(findFailingTasks([allocation("pending", TWICE)], 9_000, 8_000)).toEqual([]);
});

const SECRET = 'p@ss "word"/1';
test.each([
  SECRET,
  `${SECRET}-longer`,
  encodeURIComponent(SECRET),
  JSON.stringify(SECRET).slice(1, -1),
  btoa(SECRET),
  "second line of a key",
  "0b5c1d2e-1111-4222-8333-444455556666",
  "eyJhbGciOi.eyJzdWIi.c2lnbmF0dXJl",
])("a secret in the form %s is redacted from a task's log output", (form) => {
  const secrets = [SECRET, `${SECRET}-longer`, "first line\r\nsecond line of a key"];
  expect(redactOutput(`\u001b[31mrejected\u001b[0m ${form} at login`, secrets)).toBe("rejected (secret) at login");
});
