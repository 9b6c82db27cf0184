/** Tests which failed system job allocations cause an evaluation, how often, and when the operator is alerted. */
import { JOB_BUILDERS } from "../../constructs/jobs/catalog";
import { renderJob } from "../../constructs/nomad/render";
import { JOB_KEYS, SYSTEM_JOBS } from "../../contracts/services";
import { formatMetrics } from "../../runtime/guardian/metrics";
import { SystemJobRescheduler } from "../../runtime/guardian/system-jobs";
import { environment, pinned } from "../jobs/support/example-environment";
import { nonEmpty } from "../support/non-empty";
import { double, NomadSystemJob, type Double } from "./support/doubles";
import { PageRecorder } from "./support/page-recorder";

const SECOND = 1_000;
const MINUTE = 60 * SECOND;
const SETTINGS = {
  ids: ["gvfx-gateway"],
  checkIntervalMs: 5 * SECOND,
  firstPauseMs: 30 * SECOND,
  longestPauseMs: 10 * MINUTE,
  alertAfter: 3,
  namespace: "gvfx",
};

test("the guardian's list of monitored system jobs equals the platform's Nomad jobs of type system", () => {
  const system = JOB_KEYS.map((key) => renderJob(JOB_BUILDERS[key](environment, pinned))).filter(
    ({ Type }) => Type === "system",
  );
  expect(system.map(({ ID }) => ID)).toEqual(SYSTEM_JOBS);
});

describe("system job monitoring", () => {
  let now: number;
  let nomad: NomadSystemJob;
  let server: Double;
  let alerts: object[];
  let pages: PageRecorder["pages"];
  let log: string[];
  let watch: SystemJobRescheduler;

  beforeEach(async () => {
    now = 0;
    nomad = new NomadSystemJob(() => now);
    server = await double(nomad.answer);
    alerts = [];
    log = [];
    watch = new SystemJobRescheduler(
      SETTINGS,
      { address: server.url, token: "nomad-token" },
      { now: () => now, steadyNow: () => now, log: (level, message) => log.push(`${level} ${message}`) },
      (pages = new PageRecorder(
        () => now,
        ({ severity, summary, ...facts }) => alerts.push({ severity, summary, facts }),
      ).pages),
    );
  });
  afterEach(() => server.close());

  /** Runs the check every ten simulated seconds for `ms`, as the guardian's rounds do. */
  const runChecksFor = async (ms: number) => {
    for (const end = now + ms; now < end; now += 10 * SECOND) await watch.check();
  };
  const evaluationSeconds = () => nomad.evaluations.map((at) => at / SECOND);

  test("a failed gateway allocation causes one Nomad evaluation at the next check, and the gateway runs again", async () => {
    await runChecksFor(MINUTE);
    nomad.fail("server-1");
    await runChecksFor(MINUTE);
    expect(evaluationSeconds()).toEqual([60]);
    expect(nomad.newest("server-1").ClientStatus).toBe("running");
    expect(watch.collectMetrics()).toEqual({ evaluations: { "gvfx-gateway": 1 }, failed: { "gvfx-gateway": 0 } });
    expect(log).toEqual([
      expect.stringMatching(
        new RegExp(
          /^warning gvfx-gateway is not running on server-1: its allocation 00000001 failed /.source +
            /\(Failed tasks; Setup Failure: pre-run hook "identity" failed: Permission denied\)/.source +
            /.*: evaluated, attempt 1; the next in 30 s/.source,
        ),
      ),
    ]);
    expect(alerts).toEqual([]);
    expect(nonEmpty(server.requests).every(({ headers }) => headers["x-nomad-token"] === "nomad-token")).toBe(true);
  });

  test("a failed allocation on a Nomad client that is not an app node causes no evaluation", async () => {
    const runtime = { now: () => now, steadyNow: () => now, log: () => undefined };
    watch = new SystemJobRescheduler(
      { ...SETTINGS, nodes: ["server-2"] },
      { address: server.url, token: "nomad-token" },
      runtime,
      pages,
    );
    nomad.fail("server-1");
    await runChecksFor(MINUTE);
    expect([evaluationSeconds(), watch.collectMetrics().failed]).toEqual([[], { "gvfx-gateway": 0 }]);
    nomad.fail("server-2");
    await runChecksFor(MINUTE);
    expect(evaluationSeconds()).toEqual([60]);
  });

  test("a missing backup stream allocation causes an evaluation only on a node that the job's constraints allow", async () => {
    const { TaskGroups } = renderJob(JOB_BUILDERS.backupStream(environment, pinned));
    Object.assign(nomad.job!, { TaskGroups });
    nomad.garbageCollect(environment.dataPlane.node);
    await runChecksFor(MINUTE);
    expect([evaluationSeconds(), watch.collectMetrics().failed]).toEqual([[], { "gvfx-gateway": 0 }]);
    nomad.fail("server-2");
    await runChecksFor(SECOND);
    expect(evaluationSeconds()).toEqual([60]);
  });

  test("a healthy job gets no evaluation in an hour", async () => {
    await runChecksFor(60 * MINUTE);
    expect(evaluationSeconds()).toEqual([]);
  });

  test("detects a node without any allocation, since Nomad garbage-collects a failed one after an hour", async () => {
    nomad.garbageCollect("server-2");
    await runChecksFor(MINUTE);
    expect(evaluationSeconds()).toEqual([0]);
    expect(log[0]).toContain("gvfx-gateway is not running on server-2: it has no allocation there");
    expect(nomad.newest("server-2").ClientStatus).toBe("running");
  });

  test("ignores a failed allocation that has been replaced, in any order of Nomad's list", async () => {
    nomad.fail("server-1");
    nomad.place("server-1");
    await runChecksFor(MINUTE);
    nomad.allocations.reverse();
    await runChecksFor(MINUTE);
    expect(evaluationSeconds()).toEqual([]);
  });

  test.each([
    ["is down", { Status: "down" }],
    ["is out of reach", { Status: "disconnected" }],
    ["takes no work", { SchedulingEligibility: "ineligible" }],
    ["drains", { Drain: true }],
  ])(
    "a job is not evaluated while the node of its failed allocation %s, and is evaluated once the node recovers",
    async (_title, change) => {
      const node = nomad.nodes.get("server-1")!;
      const original = { ...node };
      nomad.fail("server-1");
      Object.assign(node, change);
      await runChecksFor(30 * MINUTE);
      expect([evaluationSeconds(), alerts, watch.collectMetrics().failed]).toEqual([[], [], { "gvfx-gateway": 0 }]);
      Object.assign(node, original);
      await runChecksFor(MINUTE);
      expect(evaluationSeconds()).toEqual([1_800]);
    },
  );

  test("a failed allocation on a node that Nomad no longer lists causes no evaluation", async () => {
    nomad.fail("server-2");
    nomad.nodes.delete("server-2");
    await runChecksFor(MINUTE);
    expect(evaluationSeconds()).toEqual([]);
  });

  test.each([
    ["is stopped", { Stop: true }],
    ["is of another kind", { Type: "service" }],
  ])("no evaluation is requested for a job that %s, although its allocation failed", async (_title, change) => {
    Object.assign(nomad.job!, change);
    nomad.fail("server-1");
    await runChecksFor(MINUTE);
    expect(evaluationSeconds()).toEqual([]);
  });

  test("replaces an allocation that an operator stopped, which Nomad does not do for a system job", async () => {
    Object.assign(nomad.newest("server-1"), { DesiredStatus: "stop", ClientStatus: "complete" });
    await runChecksFor(MINUTE);
    expect(evaluationSeconds()).toEqual([0]);
  });

  test("evaluations back off although a failing image creates a new allocation each time", async () => {
    nomad.newAllocationStatus = "failed";
    nomad.fail("server-1");
    await runChecksFor(45 * MINUTE);
    expect(evaluationSeconds()).toEqual([0, 30, 90, 210, 450, 930, 1_530, 2_130]);
    // The operator is alerted after the third unsuccessful evaluation, and hourly after that.
    expect(alerts).toEqual([
      {
        severity: "critical",
        summary: expect.stringMatching(
          /^gvfx-gateway is not running on server-1: .* was evaluated 3 times without success. See: nomad alloc status -namespace gvfx 0000/,
        ),
        facts: expect.objectContaining({ job: "gvfx-gateway", node: "server-1", tries: 3 }),
      },
    ]);
    await runChecksFor(60 * MINUTE);
    pages.remind();
    expect(alerts).toHaveLength(2);
    expect(pages.list()).toMatchObject([{ id: "job:gvfx-gateway" }]);

    // The image is fixed. The job counts as recovered after it has run for `longestPauseMs`, which also resets the
    // backoff.
    nomad.newAllocationStatus = "running";
    await runChecksFor(10 * MINUTE);
    expect([pages.list(), alerts.length]).toEqual([[], 2]);
    await runChecksFor(15 * MINUTE);
    expect(alerts.slice(2)).toEqual([
      expect.objectContaining({
        severity: "info",
        summary: "Resolved: gvfx-gateway is no longer missing on server-1",
      }),
    ]);
    nomad.evaluations.length = 0;
    const failedAt = now / SECOND;
    nomad.newAllocationStatus = "failed";
    nomad.fail("server-1");
    await runChecksFor(MINUTE);
    expect(evaluationSeconds()).toEqual([failedAt, failedAt + 30]);
  });

  test("a failing job pages again for a new cause or a second node, but not when Nomad garbage-collects the failed allocation", async () => {
    nomad.errorStatusByMethod = { POST: 403 };
    nomad.fail("server-1");
    await runChecksFor(5 * MINUTE);
    nomad.newest("server-1").ClientDescription = "No space left";
    await runChecksFor(MINUTE);
    nomad.garbageCollect("server-1");
    nomad.fail("server-2");
    await runChecksFor(15 * MINUTE);
    expect(alerts).toMatchObject([
      { facts: { node: "server-1" } },
      { summary: expect.stringContaining("No space left") },
      { facts: { node: "server-2" } },
    ]);
  });

  test("the backoff does not reset for an allocation that fails a minute after each start", async () => {
    for (let minute = 0; minute < 30; minute += 1) {
      if (nomad.newest("server-1").ClientStatus === "running") nomad.fail("server-1");
      await runChecksFor(MINUTE);
    }
    expect(evaluationSeconds()).toEqual([0, 60, 120, 240, 480, 960, 1_560]);
  });

  test("two nodes that fail at once need only one evaluation", async () => {
    nomad.fail("server-1");
    nomad.fail("server-2");
    await runChecksFor(MINUTE);
    expect(evaluationSeconds()).toEqual([0]);
    expect(log).toHaveLength(2);
  });

  test("an evaluation request that Nomad refuses is not counted, is retried with backoff, and raises an alert with the command to run by hand", async () => {
    nomad.fail("server-1");
    nomad.errorStatusByMethod = { POST: 403 };
    await runChecksFor(5 * MINUTE);
    expect(server.requests.filter(({ method }) => method === "POST")).toHaveLength(4);
    expect(watch.collectMetrics()).toEqual({ evaluations: { "gvfx-gateway": 0 }, failed: { "gvfx-gateway": 1 } });
    expect(alerts).toEqual([
      expect.objectContaining({
        severity: "critical",
        summary: expect.stringContaining(
          "could not be evaluated in 3 attempts (Nomad answered 403 to POST /v1/job/gvfx-gateway/evaluate: " +
            "the job's policy lacks this permission; deploy foundation). " +
            "Fix: nomad job eval -namespace gvfx -force-reschedule gvfx-gateway",
        ),
      }),
    ]);
  });

  test("an unreadable job is reported once, is not evaluated, and is absent from the metrics", async () => {
    nomad.fail("server-1");
    nomad.errorStatusByMethod = { GET: 403 };
    await runChecksFor(MINUTE);
    expect(log).toEqual([
      "warning gvfx-gateway cannot be checked, so a failed allocation would not be replaced: " +
        "Nomad answered 403 to GET /v1/job/gvfx-gateway: the job's policy lacks this permission; deploy foundation",
    ]);
    const none = {
      triggers: {},
      overall: "pass",
      gauges: {},
      counters: {},
      switches: { workerOwner: "nomad", traffic: "nomad" },
      backup: {},
      revivals: {},
      spread: {},
      versions: {},
      procedures: [],
    };
    expect(formatMetrics({ ...none, systemJobs: watch.collectMetrics() })).not.toContain("failed_allocations{");
    nomad.errorStatusByMethod = {};
    await runChecksFor(10 * SECOND);
    expect(evaluationSeconds()).toEqual([60]);
    expect(formatMetrics({ ...none, systemJobs: watch.collectMetrics() })).toContain(
      '# TYPE gvfx_guardian_evaluations_total counter\ngvfx_guardian_evaluations_total{job="gvfx-gateway"} 1\n',
    );
  });

  test("checks are at least checkIntervalMs apart, and never overlap", async () => {
    await Promise.all([watch.check(), watch.check()]);
    now += SETTINGS.checkIntervalMs - 1;
    await watch.check();
    expect(server.requests).toHaveLength(3);
  });
});
