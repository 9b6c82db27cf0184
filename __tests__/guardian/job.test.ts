import { readFileSync } from "node:fs";
import { join } from "node:path";
import { jobViolations } from "../../constructs/guardrails/rules";
import { guardianJob } from "../../constructs/jobs/guardian";
import { guardianSettings, type GuardianSettings } from "../../constructs/jobs/guardian-settings";
import { bundleFile } from "../../constructs/jobs/runtime-bundle.cjs";
import { jobRules } from "../../constructs/consul/consul-rules";
import { escapeTemplates, unescapeTemplates } from "../../contracts/escaping";
import { renderJob, renderJobJson } from "../../constructs/nomad/render";
import { POSTGRES_STORAGE_FLAGS } from "../../contracts/app-store";
import { kvPaths } from "../../contracts/kv";
import { secretPathsFor, SECRETS } from "../../contracts/secrets";
import { JOBS } from "../../contracts/services";
import { Duration, port } from "../../contracts/units";
import type { Environment } from "../../environments/schema";
import { environment, pinned } from "../jobs/support/example-environment";

const job = renderJob(guardianJob(environment, pinned));
const [task] = job.TaskGroups[0].Tasks;
const template = (destination: string) => task.Templates!.find((t) => t.DestPath === destination)!;
const settings = JSON.parse(template("local/settings.json").EmbeddedTmpl) as GuardianSettings;

test("the guardian is configured to compare the app's positions with the exchange's, unless that is turned off or trades are not in Postgres", () => {
  const positionsOf = (changes: Partial<Environment>): GuardianSettings["positions"] => {
    const [{ Templates }] = renderJob(guardianJob({ ...environment, ...changes }, pinned)).TaskGroups[0].Tasks;
    return JSON.parse(Templates!.find(({ DestPath }) => DestPath === "local/settings.json")!.EmbeddedTmpl).positions;
  };
  const { tuning, legacy } = environment;
  expect(settings.positions).toEqual({ job: JOBS.api, exclude: [], dataMoveKey: "gvfx/evidence/data-move" });
  expect(positionsOf({ positions: { exclude: ["ETH-USDT"] }, legacy: { ...legacy, retired: true } })).toEqual({
    job: JOBS.api,
    exclude: ["ETH-USDT"],
  });
  expect(positionsOf({ positions: { compare: false } })).toBeUndefined();
  expect(positionsOf({ tuning: { ...tuning, api: { [POSTGRES_STORAGE_FLAGS.trading]: "false" } } })).toBeUndefined();
});

test("the guardian's Nomad job violates none of the platform's job guardrails", () => {
  expect(jobViolations(job)).toEqual([]);
});

test("the guardian's job has one replica, its own identity in Nomad, Consul and Vault, and a health check", () => {
  expect(job.TaskGroups[0]).toMatchObject({ Count: 1, Scaling: { Min: 1, Max: 1 } });
  expect(task).toMatchObject({
    Identity: { Name: "default", Env: true, File: false },
    Consul: {},
    Vault: { Role: "gvfx-gvfx-guardian", Env: false },
  });
  expect(task.Config).toMatchObject({ command: "bun", args: ["/local/guardian.mjs", "/local/settings.json"] });
  expect(job.TaskGroups[0].Services[0]).toMatchObject({
    Name: "gvfx-guardian",
    Checks: [{ Type: "http", Path: "/healthz" }],
  });
});

test("the job embeds the guardian's whole bundle, with no sequence that Nomad or Terraform templating would alter", () => {
  const text = readFileSync(bundleFile(join(__dirname, "..", ".."), "guardian"), "utf8");
  const programs = task.Templates!.map(({ DestPath }) => DestPath).filter((path) => path.endsWith(".mjs"));
  expect(programs).toEqual(["local/guardian.mjs"]);
  expect(template("local/guardian.mjs").EmbeddedTmpl).toBe(text);
  expect(text).not.toMatch(/(from|import) "\./);
  expect(text).not.toContain("{{");
  const json = renderJobJson(guardianJob(environment, pinned));
  expect(unescapeTemplates(escapeTemplates(json))).toBe(json);
  // Terraform would treat these sequences as escapes and remove a character from them.
  expect(json).not.toMatch(/\$\$\{|%%\{/);
  expect(template("local/settings.json").EmbeddedTmpl).not.toContain("{{");
});

test("the guardian's settings.json is derived from the environment file: mode, Consul keys, service URLs, triggers and alerts", () => {
  expect(settings).toMatchObject({
    mode: "advise",
    namespace: "gvfx",
    keys: {
      workerOwner: "gvfx/worker-owner",
      workerLease: "gvfx/worker-lease",
      traffic: "gvfx/traffic",
      claims: "gvfx/evidence/data-move.lock",
    },
    ledger: "gvfx/cutover/guardian",
    sources: {
      api: "http://gvfx-api.service.consul:8787",
      rlService: "http://gvfx-rl-service.service.consul:9101",
      runTimeoutMs: 1_800_000,
      lookBackMs: 172_800_000,
    },
    triggers: {
      apiErrorRatio: { windowMs: 300_000, threshold: 0.05, minimumSamples: 20, missingData: "inconclusive" },
    },
    alerts: { destination: environment.alerts.destination },
    systemJobs: {
      ids: ["gvfx-gateway", "gvfx-backup-stream"],
      firstPauseMs: 30_000,
      longestPauseMs: 600_000,
      alertAfter: 3,
    },
  });
});

describe("the guardian's generated settings", () => {
  const places = {
    port: port(9465),
    api: "http://api",
    rlService: "http://rl",
    keys: kvPaths("gvfx"),
    ledger: "l",
  };
  const withTrigger = (
    name: keyof Environment["cutover"]["rollback"],
    window: Duration,
    minimumSamples: number,
  ): Environment => ({
    ...environment,
    cutover: {
      ...environment.cutover,
      rollback: {
        ...environment.cutover.rollback,
        [name]: { ...environment.cutover.rollback[name], window, minimumSamples },
      },
    },
  });

  test("poll often enough that each rollback trigger's window holds twice its minimum number of samples", () => {
    for (const [name, samplesARound, everyMs] of [
      ["apiErrorRatio", 2, settings.probeIntervalMs],
      ["rlErrorRatio", 1, settings.probeIntervalMs],
      ["duplicateIngestionRuns", 1, settings.readIntervalMs],
      ["unresolvedConvexWriteFailures", 1, settings.readIntervalMs],
    ] as const) {
      const { windowMs, minimumSamples } = settings.triggers[name];
      expect((windowMs / everyMs) * samplesARound).toBeGreaterThanOrEqual(2 * minimumSamples);
    }
    expect(guardianSettings(withTrigger("rlErrorRatio", Duration.seconds(30), 10), places).probeIntervalMs).toBe(1_500);
  });

  test("the guardian runs in advisory mode once legacy is retired, even if it is configured to act", () => {
    const cutover = { ...environment.cutover, guardianMode: "act" } as const;
    const mode = (retired: boolean) =>
      guardianSettings({ ...environment, cutover, legacy: { ...environment.legacy, retired } }, places).mode;
    expect([mode(false), mode(true)]).toEqual(["act", "advise"]);
  });

  test("exclude a service from rebalancing if its replicas are pinned to one node", () => {
    expect(settings.spread.ids).toContain(JOBS.rlService);
    const pinnedToOne = guardianSettings({ ...environment, rlServiceNode: "server-2" }, places);
    expect(pinnedToOne.spread.ids).toEqual([JOBS.api, JOBS.frontend]);
  });

  test("synth fails with a fix if a rollback trigger's window is too short for its minimum number of samples", () => {
    expect(() => guardianSettings(withTrigger("rlErrorRatio", Duration.seconds(9), 10), places)).toThrow(
      /rlErrorRatio needs 10 samples in 9s.*always be inconclusive.*lower minimumSamples/,
    );
  });
});

test("the guardian reads only the alert and API tokens, and only the backup and rehearsal jobs share the alert token", () => {
  expect(secretPathsFor(JOBS.guardian)).toEqual(["app/api-token", "ops/alert"]);
  expect(SECRETS.find((secret) => secret.field === "ALERT_TOKEN")?.readers).toEqual([
    JOBS.guardian,
    JOBS.backup,
    JOBS.backupRehearsal,
  ]);
  expect(SECRETS.find((secret) => secret.field === "API_TOKEN")?.readers).toEqual([
    JOBS.api,
    JOBS.frontend,
    JOBS.guardian,
  ]);
});

test("the guardian's Consul policy allows writing the worker owner and traffic keys only in act mode, not in advise mode", () => {
  const keys = (guardianMode: "advise" | "act") =>
    jobRules("gvfx", JOBS.guardian, { leaseNodes: ["server-1"], guardedNodes: ["witness"], guardianMode });
  const each = (policy: string) => ({
    "gvfx/worker-owner": { policy },
    "gvfx/traffic": { policy },
    "gvfx/worker-lease": { policy: "read" },
    "gvfx/evidence/data-move": { policy: "read" },
    "gvfx/evidence/data-move.lock": { policy: "read" },
    "gvfx/trading-halt": { policy: "write" },
  });
  const always = {
    service: { "gvfx-guardian": { policy: "write" }, "gvfx-port-guard": { policy: "read" } },
    node: { witness: { policy: "read" } },
  };
  expect(keys("advise")).toEqual({ ...always, key: each("read") });
  expect(keys("act")).toEqual({ ...always, key: each("write") });
});
