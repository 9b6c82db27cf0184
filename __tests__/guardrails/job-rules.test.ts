import { JOB_RULES, jobViolations } from "../../constructs/guardrails/rules";
import { JOB_KEYS } from "../../contracts/services";
import { environment } from "../jobs/support/example-environment";
import { DEFECTS } from "./support/defects";
import { BATCH, lease, planted, rendered, TASK, type Edits } from "./support/job-edits";

test.each(JOB_KEYS)("the job %s passes every guardrail rule", (key) => {
  expect(jobViolations(rendered(key), undefined, environment)).toEqual([]);
});

test("a nightly batch job passes every rule without services, update and reschedule policies", () => {
  expect(jobViolations({ ...planted("rlService", BATCH), ID: "gvfx-backup" })).toEqual(
    // The renamed job still reads the rl-service's variables, which are not its own.
    jobViolations({ ...rendered("rlService"), ID: "gvfx-backup" }),
  );
  expect(jobViolations(planted("rlService", BATCH))).toEqual([]);
});

test.each(DEFECTS)("the rule %s reports the planted defect: %s", (rule, _defect, key, edits) => {
  const found = jobViolations(planted(key, edits), undefined, environment);
  expect(found.filter((message) => message.startsWith(`[${rule}]`)).length).toBeGreaterThan(0);
});

test("each defect in the worker's lease setup yields exactly one leased-worker violation, and the unmodified job yields none", () => {
  expect(jobViolations(planted("worker", lease({})))).toEqual([]);
  for (const [rule, defect, key, edits] of DEFECTS) {
    if (rule === "leased-worker")
      expect([
        defect,
        jobViolations(planted(key, edits)).filter((message) => message.startsWith("[leased-worker]")).length,
      ]).toEqual([defect, 1]);
  }
});

test("the defects that each job rule claims to detect are exactly those that this file tests for it", () => {
  for (const { id, defects } of JOB_RULES) {
    expect(defects.length).toBeGreaterThan(0);
    expect(DEFECTS.filter(([rule]) => rule === id).map(([, defect]) => defect)).toEqual(defects);
  }
});

test.each<[string, string, Edits]>([
  [
    "a secret that Vault may lack",
    "api",
    {
      [`${TASK}.Templates.0.EmbeddedTmpl`]:
        '{{ with secret "gvfx/data/app/trading" }}\n{{ if index .Data.data "BINGX_API_KEY" }}BINGX_API_KEY={{ index .Data.data "BINGX_API_KEY" | toJSON }}{{ end }}\n{{ end }}\n',
    },
  ],
  [
    "a URL around a secret",
    "api",
    {
      [`${TASK}.Templates.0.EmbeddedTmpl`]:
        '{{ with secret "gvfx/data/data/postgres-app" }}\nTIMESCALE_URL="postgres://gvfx:{{ .Data.data.APP_DB_PASSWORD | urlquery }}@db:5432/gvfx"\n{{ end }}\n',
    },
  ],
  [
    "a secret that a script passes on",
    "postgres",
    {
      [`${TASK}.Templates.1.EmbeddedTmpl`]:
        '#!/bin/sh\nexport PGPASSWORD="$POSTGRES_PASSWORD" POSTGRES_PASSWORD="$POSTGRES_PASSWORD"\n',
    },
  ],
  [
    "a program that reads a secret from its environment",
    "guardian",
    {
      [`${TASK}.Templates.0.EmbeddedTmpl`]:
        "const secrets = { API_TOKEN: process.env.API_TOKEN, same: process.env.API_TOKEN === other };\n",
    },
  ],
  [
    "LostAfter in a job that is not the worker",
    "postgres",
    { "TaskGroups.0.Disconnect": { Replace: false, Reconcile: "keep_original", LostAfter: 1 } },
  ],
])("the job guardrails report no violation for %s", (_what, key, edits) => {
  expect(jobViolations(planted(key as (typeof JOB_KEYS)[number], edits))).toEqual([]);
});

test.each<[string, unknown]>([
  ["null for a list", null],
  ["a text for a list", "gvfx"],
  ["a list of nothing", [null]],
])("an unparsable job is a violation, not a crash: %s", (_what, value) => {
  for (const path of [
    "TaskGroups",
    "TaskGroups.0.Tasks",
    "TaskGroups.0.Services",
    "TaskGroups.0.Networks",
    `${TASK}.Templates`,
    `${TASK}.Config.args`,
  ]) {
    expect(jobViolations(planted("api", { [path]: value }))).toEqual([
      expect.stringMatching(/^\[valid-fields\] gvfx-api: TaskGroups/),
    ]);
  }
});

test("a job with only a name, a group and a task gets a message for every missing part", () => {
  const found = jobViolations({ ID: "gvfx-worker", TaskGroups: [{ Name: "worker", Tasks: [{ Name: "worker" }] }] });
  expect(found).toContainEqual(expect.stringMatching(/^\[single-worker\] gvfx-worker: group worker: .*update/));
  expect(new Set(found.map((message) => /^\[([\w-]+)\]/.exec(message)?.[1]))).toEqual(
    new Set(["valid-fields", "no-witness", "single-worker", "leased-worker", "pinned-images", "checked-services"]),
  );
});

test("a violation message names the rule and the job, and says what is wrong, why it matters and how to fix it", () => {
  const [message] = jobViolations(planted("worker", { "TaskGroups.0.Count": 2 }));
  expect(message).toMatch(/^\[single-worker\] gvfx-worker: group worker: .*2: .+\. Fix: .+/);
});
