/** The settings, secrets and jobs that an environment declares. */
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { declaredJobs } from "../../constructs/jobs/declared";
import { selectMonitoredJobs } from "../../constructs/jobs/guardian-storage";
import { renderJob } from "../../constructs/nomad/render";
import { WORKER_ONLY_KEYS } from "../../contracts/env";
import { UNPINNED_IMAGES } from "../../contracts/images";
import { listAppDataWriterJobs, listJobRecords } from "../../contracts/services";
import { production } from "../../environments/example";
import { parseEnvironment } from "../../environments/parse";
import { findLastFinishedPeriodicRuns, type PeriodicJobAllocation } from "../../runtime/guardian/failed-runs";
import { PeriodicRunMonitor } from "../../runtime/guardian/run-monitor";
import { synthesize } from "../../synth";
import { DECLARATIONS, evaluate } from "./support/guide-example";
import { PageRecorder } from "../guardian/support/page-recorder";

const JOB = "gvfx-job-summary";
const parse = (fields: object) => parseEnvironment("test", { ...production, ...fields });
const job = (fields: object) => ({ app: { jobs: { a: { command: ["true"], memory: "1GiB", ...fields } } } });
const { backup } = production.dataPlane;
const WITHOUT_VAULT = {
  vault: undefined,
  dataPlane: {
    ...production.dataPlane,
    backup: { ...backup, clusterSnapshots: { ...backup.clusterSnapshots, vault: undefined } },
  },
};

test.each([
  ["vault_policy", {}],
  ["nomad_acl_policy", WITHOUT_VAULT],
])(
  "the guide's example of a custom job and secret passes the guardrails, and only the secret's readers and the operator get a %s for it",
  (type, store) => {
    expect(DECLARATIONS.trim().split("\n").length).toBeLessThanOrEqual(15);
    const folder = mkdtempSync(join(tmpdir(), "gvfx-declared-"));
    synthesize(parse({ ...evaluate(DECLARATIONS), ...store }), folder);
    const find = (stack: string, resource: string, text: string) =>
      Object.entries(JSON.parse(readFileSync(join(folder, "stacks", stack, "cdk.tf.json"), "utf8")).resource[resource])
        .filter(([, block]) => JSON.stringify(block).includes(text))
        .map(([name]) => /gvfx-[a-z-]+|operator/.exec(name)![0])
        .sort();
    expect(find("app", "nomad_job", "WEBHOOK_SIGNING_KEY={{")).toEqual(["gvfx-api", JOB]);
    expect(find("app", "nomad_job", "SIGNAL_MAX_AGE_MIN")).toEqual(["gvfx-api", JOB]);
    expect(find("foundation", type, "WEBHOOK_SIGNING_KEY")).toEqual(["gvfx-api", JOB, "operator"]);
    expect(find("cutover", "nomad_job", JOB)).toEqual(["gvfx-guardian"]);
    rmSync(folder, { recursive: true });
  },
);

test("a user-declared job inherits no worker-only setting and no exchange API key, and has no schedule unless it sets one", () => {
  const env = parse({ ...job({}), tuning: { worker: { BINGX_MARKET_DATA_INTERVAL_MIN: "2" } } });
  const rendered = renderJob(declaredJobs(env, UNPINNED_IMAGES)[0]);
  const keys = Object.keys(rendered.TaskGroups[0].Tasks[0].Env!);
  expect(keys).toContain("BINGX_MARKET_DATA_PAIRS");
  expect(keys.filter((key) => WORKER_ONLY_KEYS.has(key))).toEqual([]);
  expect(JSON.stringify(rendered)).not.toContain("app/trading");
  expect(rendered.Periodic!.Specs).toEqual([expect.stringMatching(/ 2099$/)]);
});

test("optional and user-declared jobs are listed among the database writers that a restore stops, and among the jobs monitored for alerts", () => {
  const env = { ...evaluate(DECLARATIONS), binance: {}, marketDataRetention: "30d" };
  expect(listAppDataWriterJobs(env)).toEqual([
    "gvfx-api",
    "gvfx-worker",
    "gvfx-trim",
    "gvfx-binance",
    "gvfx-binance-backfill",
    JOB,
  ]);
  expect(selectMonitoredJobs(listJobRecords(env))).toMatchObject({
    "gvfx-binance-backfill": "warning",
    [JOB]: "warning",
  });
});

test.each([
  ["tuning.api.NEW", 'settings: { NEW: "string" }', { tuning: { api: { NEW: "1" } } }],
  ["tuning.api.NEW", "whole number", { tuning: { api: { NEW: "x" } }, app: { settings: { NEW: "int" } } }],
  ["app.settings.SMTP_TOKEN", "secret", { app: { settings: { SMTP_TOKEN: "string" } } }],
  ["app.settings.BUN_OPTIONS", "reserved", { app: { settings: { BUN_OPTIONS: "string" } } }],
  ["app.settings.new", "environment key", { app: { settings: { new: "string" } } }],
  ["app.secrets.NEW", "no reader", { app: { secrets: { NEW: { required: true } } } }],
  ["app.jobs.a.command", "worker", job({ command: ["bun", "run", "jobs"] })],
  ["app.jobs.a.command", "separately", job({ command: ["bun run a.ts"] })],
  ["app.jobs.a.every", "divides", job({ every: "7h" })],
  ["app.jobs.a.secrets", "the platform's own secret", job({ secrets: ["BACKUP_KEY"] })],
  ["app.jobs.a.tuning.BINGX_WS_ENABLED", "worker only", job({ tuning: { BINGX_WS_ENABLED: "true" } })],
])("an invalid value at %s is refused with a message that contains: %s", (path, text, fields) => {
  const findings = [expect.objectContaining({ path, message: expect.stringContaining(text) })];
  expect(() => parse(fields)).toThrow(expect.objectContaining({ findings }));
});

test("a periodic job counts as failed after one task group fails, until a later run has completed all of its task groups", () => {
  const hasFailed = (...runs: string[][]) => {
    const allocations = runs.flatMap((groups, run) =>
      groups.map((ClientStatus) => ({ JobID: `a/${run}`, CreateIndex: run, ClientStatus })),
    );
    return findLastFinishedPeriodicRuns(allocations as PeriodicJobAllocation[], ["a"])[0].problem !== undefined;
  };
  expect(hasFailed(["complete", "failed"], ["complete", "running"])).toBe(true);
  expect(hasFailed(["complete", "failed"], ["complete", "complete"])).toBe(false);
});

test("a run that no node has room for alerts once, after ten minutes", async () => {
  let now = 0;
  const alertedAt: number[] = [];
  const nomadDouble = {
    listPeriodicAllocations: async () => [],
    countPendingRuns: async () => 1,
  };
  const monitor = new PeriodicRunMonitor(
    { [JOB]: "warning" },
    nomadDouble as never,
    { now: () => now, steadyNow: () => now, log() {} },
    new PageRecorder(
      () => now,
      () => alertedAt.push(now),
    ).pages,
  );
  for (now of [0, 540_000, 660_000, 720_000]) await monitor.check();
  expect(alertedAt).toEqual([660_000]);
});
