/** Both sides of each limit in the job rules: the last value that passes, and the first that is refused. */
import { collectNestedStrings } from "../../constructs/guardrails/rule";
import { jobViolations } from "../../constructs/guardrails/rules";
import { findHardcodedSecretKeys } from "../../constructs/guardrails/templates";
import { EGRESS_NETWORK, type JobKey } from "../../contracts/services";
import { MAX_KILL_TIMEOUT } from "../../contracts/singleton";
import { BATCH, env, fromVault, GROUP, lease, planted, rendered, script, TASK, type Edits } from "./support/job-edits";

const WORKER_GROUP = rendered("worker").TaskGroups![0];
const KILL_TIMEOUT = WORKER_GROUP.Tasks![0].KillTimeout!;
const CHECK = `${GROUP}.Services.0.Checks.0`;
const RESTART_FIELDS = ["Attempts", "Interval", "Delay", "Mode"];
const TIMINGS = ["ttlMs", "lockDelayMs", "requestTimeoutMs", "terminateAfterMs", "killAfterMs", "stopGraceMs"];

type Case = [title: string, job: JobKey, edits: Edits];
type Refusal = [...Case, violation: RegExp];

test.each<Case>([
  [
    "a kill 1 s before the TTL",
    "worker",
    lease({ timing: { ttlMs: 10_000, killAfterMs: 9_000, lockDelayMs: 11_000 } }),
  ],
  ["a lock-delay of 60 s", "worker", lease({ timing: { lockDelayMs: 60_000 } })],
  ["a stop without a grace period", "worker", lease({ timing: { stopGraceMs: 0 } })],
  ["the longest kill timeout", "worker", { [`${TASK}.KillTimeout`]: MAX_KILL_TIMEOUT.nanoseconds }],
  ["an empty list of spreads", "worker", { [`${GROUP}.Spreads`]: [] }],
  ["a check that ends just before the next", "api", { [`${CHECK}.Timeout`]: 9, [`${CHECK}.Interval`]: 10 }],
  ["the egress network", "api", { [`${TASK}.Config.network_mode`]: EGRESS_NETWORK }],
  ["a hard CPU limit in a batch job", "rlService", { ...BATCH, [`${TASK}.Config.cpu_hard_limit`]: true }],
  ["an identity that the task cannot read", "api", { [`${TASK}.Identity`]: { Env: false, File: false } }],
  ["a Nomad token in a job without secrets", "images", { [`${TASK}.Identity`]: { Env: true } }],
  ["a variable's value in a script", "api", script("API_TOKEN=$OTHER\n")],
])("the job guardrails report no violation for %s", (_title, key, edits) => {
  expect(jobViolations(planted(key, edits))).toEqual([]);
});

test.each<Refusal>([
  ["a list for an object", "api", { Meta: [] }, /valid-fields.*Meta is .*not an object/],
  ["a string for an object", "api", { Meta: "a" }, /valid-fields.*Meta is .*not an object/],
  ["a number in a map of strings", "api", { "Meta.a": 1 }, /valid-fields.*Meta\.a is 1, not a string/],
  ["a number for a choice", "api", { Type: 1 }, /valid-fields.*Type is 1/],
  ["a group without a task", "api", { [`${GROUP}.Tasks`]: [] }, /valid-fields.*has no task/],
  ["a worker with two groups", "worker", { "TaskGroups.1": WORKER_GROUP }, /single-worker.*has 2 groups/],
  ["a worker that scales to 0", "worker", { [`${GROUP}.Scaling.Min`]: 0 }, /single-worker.*scaling/],
  ["a check with a timeout of 0", "api", { [`${CHECK}.Timeout`]: 0 }, /lacks its interval or timeout/],
  ["a check without an interval", "api", { [`${CHECK}.Interval`]: undefined }, /lacks its interval or timeout/],
  ...RESTART_FIELDS.map((field): Refusal => [
    `a restart policy without ${field}`,
    "api",
    { [`${GROUP}.RestartPolicy.${field}`]: undefined },
    /checked-services.*no complete restart policy/,
  ]),
  [
    "a hard CPU limit in one of two tasks",
    "api",
    { [`${GROUP}.Tasks.1`]: { Name: "second", Config: { cpu_hard_limit: true } } },
    /checked-services.*hard CPU limit/,
  ],
  ["another command for the lease program", "worker", { [`${TASK}.Config.command`]: "node" }, /is not started as/],
  ["a kill timeout just too short", "worker", { [`${TASK}.KillTimeout`]: KILL_TIMEOUT - 1 }, /kill timeout of/],
  ...["null", "1"].map((text): Refusal => [
    `the lease settings ${text}`,
    "worker",
    lease({ settings: () => text }),
    /one readable lease/,
  ]),
  [
    "lease settings in another folder",
    "worker",
    { ...lease({}), [`${TASK}.Templates.1.DestPath`]: "secrets/worker-lease.json" },
    /one readable lease/,
  ],
  [
    "another owner key",
    "worker",
    lease({ settings: (given) => ({ ...given, keys: { ...given.keys, owner: "other" } }) }),
    /under owner key "other"/,
  ],
  ...TIMINGS.flatMap((name) =>
    [undefined, -1, 0.5, "1"].map((value): Refusal => [
      `${name} ${JSON.stringify(value)}`,
      "worker",
      lease({ timing: { [name]: value } }),
      /without all of/,
    ]),
  ),
  ["a secret after another assignment", "api", env("A=1 API_TOKEN=plain"), /secret API_TOKEN/],
  ["a variable's value in an environment template", "api", env("API_TOKEN=$OTHER\n"), /secret API_TOKEN/],
  [
    "a Vault token for a task of another job that is named as the backup's",
    "api",
    { [`${TASK}.Name`]: "collect", [`${TASK}.Vault.Env`]: true },
    /VAULT_TOKEN/,
  ],
  ["a Nomad token for another task of the guardian", "guardian", { [`${TASK}.Name`]: "other" }, /gets its Nomad token/],
  ["an undeclared path", "api", env('{{ nomadVar "other" }}'), /own-variables.*reads variable other.*Fix: read "/],
])("the job guardrails report a violation for %s", (_title, key, edits, violation) => {
  expect(jobViolations(planted(key, edits))).toContainEqual(expect.stringMatching(violation));
});

test.each([
  ["gvfx-binance", "BINANCE_WS_ENABLED", 0],
  ["gvfx-binance", "BINGX_WS_ENABLED", 1],
])("the job %s that sets the variable %s has %d violations of the worker-only-env rule", (ID, key, count) => {
  const found = jobViolations(planted("api", { ID, [`${TASK}.Env.${key}`]: "true" }));
  expect(found.filter((message) => message.startsWith("[worker-only-env]"))).toHaveLength(count);
});

test("an error in a rule is thrown, not reported as a violation", () => {
  const catalog = [{ readers: null }] as never;
  expect(() => jobViolations(rendered("api"), catalog)).toThrow(TypeError);
});

test("texts() collects the keys and string values of a nested object, but no array indexes or non-string values", () => {
  expect(collectNestedStrings({ a: ["b", null, 1, undefined, { c: "d" }] })).toEqual(["a", "b", "c", "d"]);
});

describe("detection of secrets that a template assigns in plain text", () => {
  const FIELD = "{{ .Data.data.KEY }}";
  const WITH = '{{ with secret "gvfx/data/app/api-token" }}';
  const find = (template: string, asEnv: boolean) =>
    findHardcodedSecretKeys(template, new Set(["KEY", "DB_URL"]), asEnv);

  test.each([
    [`${WITH}KEY=${FIELD}{{ end }}`, []],
    [`${WITH}\n{{ if .A }}{{ else }}{{ end }}KEY=${FIELD}\n{{ end }}`, []],
    [`${WITH}\nKEY=${FIELD}\n{{ else }}{{ end }}`, []],
    [`${WITH}{{ end }}${fromVault(`KEY=${FIELD}`)}`, []],
    [fromVault(`DB_URL=postgres://a:${FIELD}@db`), []],
    ["KEY: plain", []],
    ["OTHER=plain", []],
    ["{{ else }}{{ end }}", []],
    [`KEY=${FIELD}\n${WITH}{{ end }}`, ["KEY"]],
    [`${WITH}{{ end }}KEY=${FIELD}`, ["KEY"]],
    [`${WITH}{{ else }}KEY=${FIELD}\n{{ end }}`, ["KEY"]],
    [`{{ if .A }}KEY=${FIELD}\n{{ end }}`, ["KEY"]],
    [fromVault(`KEY=prefix${FIELD}`), ["KEY"]],
    [fromVault("DB_URL=postgres://db"), ["DB_URL"]],
    ["KEY=", ["KEY"]],
  ])("in the env template %j, the secrets found in plain text are %j", (template, exposed) => {
    expect(find(template, true)).toEqual(exposed);
  });

  test.each([
    ["KEY=plain", ["KEY"]],
    ['KEY = "plain"', ["KEY"]],
    ['KEY: "plain"', ["KEY"]],
    ['"KEY"="plain"', ["KEY"]],
    ["KEY = variable", []],
    ["KEY: variable", []],
    ['"KEY"=variable', []],
    ['KEY="$OTHER"', []],
    ['KEY = ""', []],
    ["KEY=", []],
    ["KEY==other", []],
  ])("in the script %j, the secrets found in plain text are %j", (template, exposed) => {
    expect(find(template, false)).toEqual(exposed);
  });
});
