import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { buildWorkerEnvironment, readSettings, SettingsError } from "../../../runtime/worker-lease/settings";
import type { LeaseSettings, LeaseTimingSettings } from "../../../runtime/worker-lease/settings-types";
import { settingsWith, TIMING } from "./support/program";

const folder = mkdtempSync(join(tmpdir(), "gvfx-settings-"));
const file = join(folder, "settings.json");
afterAll(() => rmSync(folder, { recursive: true }));

function read(
  given: unknown,
  {
    argv = [file, "--", "bun", "run", "worker.ts"],
    environment = {},
  }: { argv?: string[]; environment?: Record<string, string> } = {},
) {
  writeFileSync(file, typeof given === "string" ? given : JSON.stringify(given));
  return readSettings(argv, environment);
}

function errorsOf(given: unknown, options?: Parameters<typeof read>[1]): string[] {
  try {
    read(given, options);
  } catch (error) {
    if (error instanceof SettingsError) return error.errors;
    throw error;
  }
  return [];
}

const timingErrors = (timing: Partial<LeaseTimingSettings>) =>
  errorsOf(settingsWith({ timing: { ...TIMING, ...timing } }));

test("production's settings are valid, and the command is the arguments after --", () => {
  const settings = settingsWith({
    servers: ["https://100.64.0.21:8501"],
    caFile: "/local/ca.pem",
    childMetricsUrl: "http://127.0.0.1:9465/metrics",
    containment: "container",
    address: "127.0.0.1",
  });
  expect(read(settings)).toEqual({ settings, command: ["bun", "run", "worker.ts"] });
  expect(read(settings, { argv: [file, "--", "sh", "--", "x"] }).command).toEqual(["sh", "--", "x"]);
});

test("WORKER_LEASE_NODE is used only if the settings name no node", () => {
  const { node: _, ...nodeless } = settingsWith();
  expect(read(nodeless, { environment: { WORKER_LEASE_NODE: "server-2" } }).settings.node).toBe("server-2");
  expect(read(settingsWith(), { environment: { WORKER_LEASE_NODE: "server-2" } }).settings.node).toBe("server-1");
  expect(errorsOf(nodeless)).toEqual([expect.stringMatching(/node is missing: .* WORKER_LEASE_NODE/)]);
});

test("reports all errors at once, each with the problem, the reason and the fix", () => {
  const errors = errorsOf({
    ...settingsWith(),
    owner: "me",
    keys: { owner: "/gvfx/x" },
    port: 99_999,
    agents: "http://a",
    tokenFile: "",
    containment: "vm",
    extra: 1,
    timing: { ...TIMING, ttlMs: "10s" },
  });
  expect(errors).toEqual([
    expect.stringContaining(
      'owner is "me": the worker runs only while the owner key has this value; set "nomad" or "legacy", for example "nomad"',
    ),
    expect.stringContaining('keys.owner is "/gvfx/x"'),
    expect.stringContaining("keys.lease is missing: its lock is the lease"),
    expect.stringContaining('agents is "http://a"'),
    expect.stringContaining('tokenFile is ""'),
    expect.stringContaining("port is 99999"),
    expect.stringContaining('containment is "vm"'),
    expect.stringContaining('timing.ttlMs is "10s"'),
    expect.stringContaining("extra is not a setting"),
  ]);
  for (const error of errors) expect(error.startsWith(`${file}: `)).toBe(true);
});

test.each([
  ["no command", [file], /no worker command/],
  ["an empty command", [file, "--"], /no worker command/],
  ["a word too many", [file, "x", "--", "true"], /has "x" before "--"/],
  ["no settings", ["--", "true"], /no settings file/],
  ["settings that are not there", [join(folder, "nowhere"), "--", "true"], /cannot be read as JSON \(ENOENT/],
])("a command line with %s is refused", (_, argv, message) => {
  expect(errorsOf(settingsWith(), { argv })).toEqual([expect.stringMatching(message)]);
});

test.each([
  ["not JSON", "{", /cannot be read as JSON/],
  ["no object", "[]", /not a JSON object/],
  ["nothing", "null", /not a JSON object/],
])("a settings file that is not a JSON object is refused: %s", (_, text, message) => {
  expect(errorsOf(text)).toEqual([expect.stringMatching(message)]);
});

test.each<[string, Partial<LeaseSettings>, RegExp]>([
  ["one key for both", { keys: { owner: "a", lease: "a" } }, /keys.owner and keys.lease are both "a"/],
  ["nobody to ask", { agents: [], servers: [] }, /agents and servers are both empty/],
  ["an address with a path", { agents: ["http://a:8500/v1"] }, /agents is/],
  ["an address with a password", { servers: ["http://a:b@c"] }, /servers is/],
])("settings with invalid Consul key names or Consul endpoints are rejected (case: %s)", (_, changes, message) => {
  expect(errorsOf(settingsWith(changes))).toEqual([expect.stringMatching(message)]);
});

describe("constraints between the durations", () => {
  test.each<[Partial<LeaseTimingSettings>, RegExp]>([
    [{ killAfterMs: 9_001 }, /breaks killAfterMs \+ 1000 <= ttlMs \(killAfterMs is 9001, ttlMs is 10000\)/],
    [{ lockDelayMs: 9_999 }, /breaks killAfterMs \+ 1000 <= lockDelayMs \(killAfterMs is 9000, lockDelayMs is 9999\)/],
    [{ terminateAfterMs: 9_000 }, /breaks terminateAfterMs < killAfterMs/],
    [{ requestTimeoutMs: 4_001 }, /breaks 2 \* requestTimeoutMs <= terminateAfterMs/],
    [{ renewEveryMs: 2_667 }, /breaks 3 \* renewEveryMs <= terminateAfterMs/],
    [{ ttlMs: 9_999 }, /timing.ttlMs is 9999/],
    [{ lockDelayMs: 0 }, /timing.lockDelayMs is 0/],
    [{ lockDelayMs: 60_001 }, /timing.lockDelayMs is 60001/],
    [{ stopGraceMs: 1.5 }, /timing.stopGraceMs is 1.5/],
  ])("the timing %j is refused, and the error names the constraint or setting", (timing, message) => {
    expect(timingErrors(timing)).toEqual([expect.stringMatching(message)]);
  });

  test.each<[string, Partial<LeaseTimingSettings>]>([
    ["killAfterMs + WORKER_KILL_CONFIRMATION_MARGIN_MS <= t.ttlMs", { killAfterMs: 9_000, ttlMs: 10_000 }],
    ["killAfterMs + WORKER_KILL_CONFIRMATION_MARGIN_MS <= t.lockDelayMs", { lockDelayMs: 10_000 }],
    ["t.terminateAfterMs < t.killAfterMs", { terminateAfterMs: 8_999 }],
    ["2 * t.requestTimeoutMs <= t.terminateAfterMs", { requestTimeoutMs: 4_000 }],
    ["3 * t.renewEveryMs <= t.terminateAfterMs", { renewEveryMs: 2_666 }],
  ])("timing settings exactly at the limit of the constraint %s are accepted", (_, timing) => {
    expect(timingErrors(timing)).toEqual([]);
  });
});

test("the worker inherits the lease program's environment, except for Consul tokens and WORKER_LEASE_ variables", () => {
  expect(
    buildWorkerEnvironment({
      PATH: "/bin",
      CONSUL_HTTP_ADDR: "http://a",
      CONSUL_HTTP_TOKEN: "t",
      CONSUL_TOKEN: "t",
      WORKER_LEASE_NODE: "n",
      WORKER_LEASE_X: "x",
      EMPTY: "",
      GONE: undefined,
    }),
  ).toEqual({ PATH: "/bin", CONSUL_HTTP_ADDR: "http://a", EMPTY: "" });
});

describe("validation of individual lease settings", () => {
  const egress = { addresses: ["198.51.100.7", "2001:db8::1"], askedAt: ["https://lookup.invalid/ip"] };

  test.each<object>([
    { owner: "legacy" },
    { agents: [], servers: ["https://a:8501/"] },
    { servers: ["http://b"] },
    { port: 65_535 },
    { containment: "process-group" },
    { fence: "kernel-timer" },
    { egress },
    { timing: { ...TIMING, ttlMs: 86_400_000, lockDelayMs: 60_000, stopGraceMs: 1 } },
  ])("accepts the valid settings %j", (change) => expect(errorsOf(settingsWith(change))).toEqual([]));

  test.each<[object, string]>([
    [{ node: " " }, 'node is " "'],
    [{ node: 7 }, "node is 7"],
    [{ keys: { owner: "a/", lease: "b" } }, 'keys.owner is "a/"'],
    [{ keys: { owner: "a", lease: 7 } }, "keys.lease is 7"],
    ...["ftp://a", "http://user@a", "http://:password@a", "http://a?query", "a", ["http://a"]].map(
      (url): [object, string] => [{ agents: ["http://valid", url] }, "agents is"],
    ),
    [{ port: -1 }, "port is -1"],
    [{ port: 1.5 }, "port is 1.5"],
    [{ fence: "off" }, 'fence is "off"'],
    [{ caFile: { path: "a" } }, "caFile is {"],
    [{ egress: { ...egress, addresses: [] } }, "egress.addresses is []"],
    [{ egress: { ...egress, addresses: "198.51.100.7" } }, "egress.addresses is"],
    [{ egress: { ...egress, addresses: ["198.51.100.7", "host"] } }, "egress.addresses is"],
    [{ egress: { ...egress, askedAt: [] } }, "egress.askedAt is []"],
    [{ egress: { ...egress, askedAt: ["http://a", "b"] } }, "egress.askedAt is"],
    [{ egress: { addresses: egress.addresses } }, "egress has only one of"],
    [{ egress: { askedAt: egress.askedAt } }, "egress has only one of"],
    ...[null, [], "on"].map((value): [object, string] => [{ egress: value }, "egress is not a setting"]),
    [{ timing: { ...TIMING, ttlMs: 86_400_001 } }, "milliseconds, 10000 to 86400000, for example"],
    [{ timing: { ...TIMING, lockDelayMs: 0 } }, "milliseconds, 1 to 60000, for example"],
    [{ timing: { ...TIMING, stopGraceMs: 0 } }, "milliseconds, for example"],
  ])("rejects the invalid settings %j with an error that names the setting or its valid range", (change, message) => {
    expect(errorsOf(settingsWith(change))).toEqual([expect.stringContaining(message)]);
  });
});

test.each(["null", "7"])(
  "a settings file that contains only %s is rejected as not a JSON object, even if WORKER_LEASE_NODE is set",
  (text) => {
    const environment = { WORKER_LEASE_NODE: "server-2" };
    expect(errorsOf(text, { environment })).toEqual([expect.stringContaining("not a JSON object")]);
  },
);
