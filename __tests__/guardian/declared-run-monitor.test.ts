/** Alerts for declared jobs, with a double of Nomad. jobs/declared-runs.programs.test.ts uses the real one. */
import { AppBatchJobMonitor } from "../../runtime/guardian/declared-run-monitor";
import { PageRecorder } from "./support/page-recorder";

const JOB = "gvfx-job-a";
const START = 1_800_000_000;
const STARTED = { Type: "Started" };
const ended = (code: number, details = {}) => ({
  Type: "Terminated",
  DisplayMessage: `Exit Code: ${code}`,
  Details: { exit_code: String(code), ...details },
});
const allocation = (second: number, ClientStatus: string, ...Events: object[]) => ({
  JobID: `${JOB}/periodic-${START + second}`,
  NodeName: "n",
  DesiredStatus: "run",
  ClientStatus,
  CreateIndex: second,
  CreateTime: (START + second) * 1e9,
  TaskStates: { run: { Events } },
});
const exited = (second: number, code: number) => allocation(second, code ? "failed" : "complete", STARTED, ended(code));

function createGuardian(paused = false, earlierRuns = {}) {
  const alerts: string[] = [];
  const stopped: string[] = [];
  let now = 0;
  const recorder = new PageRecorder(
    () => now,
    ({ severity, summary }) => alerts.push(`${severity} ${summary}`),
  );
  async function check(allocations: object[], second = 0, blocked: object[] = []) {
    const nomadDouble = {
      listBlockedRuns: async () => blocked,
      listPeriodicAllocations: async () => allocations,
      stopRun: async (id: string) => void stopped.push(id),
      readVariable: async () => ({ Items: { jobs: JSON.stringify(earlierRuns) } }),
    };
    now = (START + second) * 1_000;
    const monitor = new AppBatchJobMonitor(
      { [JOB]: { severity: "critical", paused } },
      nomadDouble as never,
      { now: () => now, steadyNow: () => now, log() {} },
      recorder.restart(),
      recorder.memory,
    );
    await monitor.check();
    return recorder.listOpenIds();
  }
  return { alerts, stopped, check, severities: () => alerts.map((alert) => alert.split(" ")[0]) };
}

test.each([
  ["Exit Code: 7", exited(0, 7)],
  ["Postgres was unavailable", exited(0, 122)],
  ["timeout", exited(0, 124)],
  ["program was not found", exited(0, 125)],
  ["because it exceeded the job's memory", allocation(0, "failed", STARTED, ended(137, { oom_killed: "true" }))],
  ["could not start: no image", allocation(0, "failed", { Type: "Driver Failure", DisplayMessage: "no image" })],
  [
    "Nomad stopped it (Preempted)",
    { ...allocation(0, "complete", STARTED, ended(143)), DesiredStatus: "evict", DesiredDescription: "Preempted" },
  ],
])("the alert for a failed run of a user-declared periodic job names the cause: %s", async (cause, run) => {
  const guardian = createGuardian();
  expect(await guardian.check([run])).toEqual([`failed-run:${JOB}`]);
  expect([guardian.alerts, guardian.stopped]).toEqual([[expect.stringContaining(cause)], []]);
});

test("a failure is reported once, even if a later run succeeded before the guardian saw it", async () => {
  const guardian = createGuardian();
  const runs = [exited(0, 1), exited(60, 0)];
  expect([await guardian.check(runs), await guardian.check(runs)]).toEqual([[], []]);
  expect(guardian.severities()).toEqual(["critical", "info"]);
});

test("an alert stays open after Nomad garbage-collects the failed run, and an earlier successful run does not resolve it", async () => {
  const guardian = createGuardian();
  await guardian.check([exited(0, 0), exited(60, 1)]);
  expect(await guardian.check([exited(0, 0)])).toHaveLength(1);
  expect(guardian.severities()).toEqual(["critical"]);
});

test("a second failed run with the same cause sends no new alert, and one with a new cause alerts at once", async () => {
  const guardian = createGuardian();
  await guardian.check([exited(0, 1), exited(60, 1)]);
  expect(guardian.alerts).toHaveLength(1);
  await guardian.check([exited(120, 1), exited(180, 124), exited(240, 2), exited(300, 1)]);
  expect(guardian.alerts).toHaveLength(3);
});

test("after an upgrade, a failed run that the guardian of release 1.2.0 already reported is not reported again", async () => {
  const guardian = createGuardian(false, { [JOB]: { handled: [START], open: { lastRun: START } } });
  await guardian.check([exited(0, 1)]);
  expect(guardian.alerts).toEqual([]);
});

test("a failed run of a paused periodic job leaves no alert open", async () => {
  expect(await createGuardian(true).check([exited(0, 1)])).toEqual([]);
});

test("a run whose node was lost before it started does not alert if its replacement allocation succeeds", async () => {
  const guardian = createGuardian();
  await guardian.check([allocation(0, "lost")]);
  await guardian.check([allocation(0, "lost"), { ...exited(0, 0), CreateIndex: 1 }]);
  expect(guardian.alerts).toEqual([]);
});

test.each([
  ["Downloading image", 600, [allocation(0, "pending", { Type: "Driver", DisplayMessage: "Downloading image" })], []],
  [
    "vault.read(a)",
    120,
    [allocation(0, "pending", { Type: "Template", DisplayMessage: "Missing: vault.read(a)" })],
    [],
  ],
  ["no node is ready", 600, [], [{ JobID: `${JOB}/periodic-${START}` }]],
])("a run that cannot start (%s) is stopped and reported after %d s", async (cause, limit, allocations, blocked) => {
  const guardian = createGuardian();
  await guardian.check(allocations, limit, blocked);
  expect([guardian.alerts, guardian.stopped]).toEqual([[], []]);
  await guardian.check(allocations, limit + 1, blocked);
  expect([guardian.alerts, guardian.stopped]).toEqual([[expect.stringContaining(cause)], [`${JOB}/periodic-${START}`]]);
});

test("a run that has started is not stopped by the guardian, even after a day", async () => {
  const guardian = createGuardian();
  await guardian.check([allocation(0, "running", STARTED)], 86_400);
  expect([guardian.alerts, guardian.stopped]).toEqual([[], []]);
});
