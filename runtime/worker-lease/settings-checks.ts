/** Validates the lease program's settings: each value, and the inequalities between the durations. */

import { isIP } from "node:net";
import type { LeaseTimingSettings, LeaseSettings } from "./settings-types";

interface SettingCheck {
  expected: string;
  why: string;
  example: unknown;
  ok: (value: unknown) => boolean;
  optional?: true;
}

const isText = (value: unknown): value is string => typeof value === "string" && value.trim().length > 0;
const isHttpUrl = (value: unknown): value is string => {
  if (!isText(value) || !URL.canParse(value)) return false;
  const { protocol, username, password } = new URL(value);
  return (protocol === "http:" || protocol === "https:") && username === "" && password === "";
};
const isEndpointUrl = (value: unknown) =>
  isHttpUrl(value) && new URL(value).pathname === "/" && new URL(value).search === "";
const isConsulKey = (value: unknown) => isText(value) && !value.startsWith("/") && !value.endsWith("/");
const isNonEmptyArray = (value: unknown): value is unknown[] => Array.isArray(value) && value.length > 0;
const isEndpointList = (value: unknown) => Array.isArray(value) && value.every(isEndpointUrl);

const millisecondsCheck = (
  why: string,
  example: number,
  min: number = 1,
  max: number = Number.MAX_SAFE_INTEGER,
): SettingCheck => ({
  expected: `a whole number of milliseconds${min > 1 || max < Number.MAX_SAFE_INTEGER ? `, ${min} to ${max}` : ""}`,
  why,
  example,
  ok: (value) => Number.isInteger(value) && (value as number) >= min && (value as number) <= max,
});

/** The check for each setting, by its dotted path. */
const CHECKS: Readonly<Record<string, SettingCheck>> = {
  owner: {
    expected: '"nomad" or "legacy"',
    why: "the worker runs only while the owner key has this value",
    example: "nomad",
    ok: (value) => value === "nomad" || value === "legacy",
  },
  "keys.owner": {
    expected: "a Consul key without a slash at either end",
    why: "it determines which side may run the worker",
    example: "gvfx/worker-owner",
    ok: isConsulKey,
  },
  "keys.lease": {
    expected: "a Consul key without a slash at either end",
    why: "its lock is the lease",
    example: "gvfx/worker-lease",
    ok: isConsulKey,
  },
  node: {
    expected: "the name of a Consul node",
    why: "Consul creates a session on a node; set it here or as WORKER_LEASE_NODE in the environment",
    example: "server-1",
    ok: isText,
  },
  agents: {
    expected: "an array of http or https URLs without path, may be empty",
    why: "the local agent is queried first",
    example: ["http://100.64.0.11:8500"],
    ok: isEndpointList,
  },
  servers: {
    expected: "an array of http or https URLs without path, may be empty",
    why: "the lease outlives the local agent only if the servers can be queried",
    example: ["https://100.64.0.21:8501"],
    ok: isEndpointList,
  },
  caFile: {
    expected: "the path of a PEM file",
    why: "it is the CA for https endpoints",
    example: "/local/consul-ca.pem",
    ok: isText,
    optional: true,
  },
  tokenFile: {
    expected: "the path of the file with the Consul token",
    why: "without a token Consul refuses every request",
    example: "/secrets/consul_token",
    ok: isText,
  },
  address: {
    expected: "the address to listen on",
    why: "/healthz, /state and /metrics are served there",
    example: "0.0.0.0",
    ok: isText,
    optional: true,
  },
  port: {
    expected: "a port, 0 to 65535",
    why: "/healthz, /state and /metrics are served there",
    example: 9464,
    ok: (value) => Number.isInteger(value) && (value as number) >= 0 && (value as number) <= 65_535,
  },
  childMetricsUrl: {
    expected: "an http or https URL",
    why: "the worker's own metrics are read there",
    example: "http://127.0.0.1:9465/metrics",
    ok: isHttpUrl,
    optional: true,
  },
  containment: {
    expected: '"container", "host" or "process-group"',
    why: "it decides how everything that the worker started is found and killed",
    example: "container",
    ok: (value) => ["container", "host", "process-group"].includes(value as string),
  },
  fence: {
    expected: '"kernel-timer" or "none"',
    why: "it decides whether the kernel kills a worker on Bun at its deadline if this program is suspended",
    example: "kernel-timer",
    ok: (value) => value === "kernel-timer" || value === "none",
  },
  "egress.addresses": {
    expected: "an array of IP addresses",
    why: "they are the API key's allowlist, and the exchange refuses orders from any other",
    example: ["198.51.100.7"],
    ok: (value) => isNonEmptyArray(value) && value.every((address) => isIP(address as string) > 0),
    optional: true,
  },
  "egress.askedAt": {
    expected: "an array of http or https URLs",
    why: "each responds with the address that a request came from",
    example: ["https://api.ipify.org"],
    ok: (value) => isNonEmptyArray(value) && value.every(isHttpUrl),
    optional: true,
  },
  "timing.ttlMs": millisecondsCheck(
    "Consul accepts a session TTL from 10 s to a day, and expires the session at twice the TTL",
    10_000,
    10_000,
    86_400_000,
  ),
  "timing.lockDelayMs": millisecondsCheck(
    "Consul withholds the lock this long after a session is invalidated, for 60 s at most; at 0 the next worker would start while this one is still being killed",
    12_000,
    1,
    60_000,
  ),
  "timing.renewEveryMs": millisecondsCheck("the lease is renewed this often", 1_000),
  "timing.requestTimeoutMs": millisecondsCheck("a request to Consul times out after this long", 3_000),
  "timing.terminateAfterMs": millisecondsCheck(
    "the worker is sent SIGTERM this long after the last renewal was sent",
    8_000,
  ),
  "timing.killAfterMs": millisecondsCheck("everything is killed this long after the last renewal was sent", 9_000),
  "timing.stopGraceMs": millisecondsCheck("the worker has this long to exit in a graceful stop", 20_000),
};

/**
 * Time allowed from the kill deadline until all worker processes are confirmed dead: one 100 ms tick of the lease loop,
 * plus slack for a busy machine.
 */
export const WORKER_KILL_CONFIRMATION_MARGIN_MS = 1_000;

const TIMING_INEQUALITIES: readonly { rule: string; why: string; holds: (timing: LeaseTimingSettings) => boolean }[] = [
  {
    rule: `killAfterMs + ${WORKER_KILL_CONFIRMATION_MARGIN_MS} <= ttlMs`,
    why: "Consul may expire the session after the TTL, and by then every worker process must be dead",
    holds: (t) => t.killAfterMs + WORKER_KILL_CONFIRMATION_MARGIN_MS <= t.ttlMs,
  },
  {
    rule: `killAfterMs + ${WORKER_KILL_CONFIRMATION_MARGIN_MS} <= lockDelayMs`,
    why: "when a session is invalidated early, the next worker may start after the lock-delay alone",
    holds: (t) => t.killAfterMs + WORKER_KILL_CONFIRMATION_MARGIN_MS <= t.lockDelayMs,
  },
  {
    rule: "terminateAfterMs < killAfterMs",
    why: "the worker is sent SIGTERM before it is killed",
    holds: (t) => t.terminateAfterMs < t.killAfterMs,
  },
  {
    rule: "2 * requestTimeoutMs <= terminateAfterMs",
    why: "a renewal is two requests, and a response after that time is useless",
    holds: (t) => 2 * t.requestTimeoutMs <= t.terminateAfterMs,
  },
  {
    rule: "3 * renewEveryMs <= terminateAfterMs",
    why: "one renewal that fails must not stop the worker",
    holds: (t) => 3 * t.renewEveryMs <= t.terminateAfterMs,
  },
];

/** Returns a message for every error in the parsed settings. */
export function findSettingsErrors(given: unknown): string[] {
  if (given === null || typeof given !== "object" || Array.isArray(given))
    return ["the settings are not a JSON object, so none of them can be read: write { ... } there"];
  const values = flattenSettings(given);
  const errors = Object.entries(CHECKS).flatMap(([path, check]) => {
    const value = values.get(path);
    if (value === undefined)
      return check.optional
        ? []
        : [`${path} is missing: ${check.why}; set ${check.expected}, for example ${JSON.stringify(check.example)}`];
    return check.ok(value)
      ? []
      : [
          `${path} is ${JSON.stringify(value)}: ${check.why}; set ${check.expected}, for example ${JSON.stringify(check.example)}`,
        ];
  });
  for (const path of values.keys())
    if (!(path in CHECKS))
      errors.push(`${path} is not a setting, so it would have no effect: remove it, or correct its name`);
  if (errors.length > 0) return errors;
  const { keys, agents, servers, egress, timing } = given as LeaseSettings;
  if (keys.owner === keys.lease)
    errors.push(
      `keys.owner and keys.lease are both ${JSON.stringify(keys.owner)}: the lease's lock would overwrite the owner; set two keys`,
    );
  if (agents.length + servers.length === 0)
    errors.push(
      "agents and servers are both empty: there is no endpoint to request the lease from; name the local agent in agents and Consul's servers in servers",
    );
  if (egress && !(egress.addresses && egress.askedAt))
    errors.push("egress has only one of addresses and askedAt, so no address could be compared: set both, or neither");
  for (const { rule, why, holds } of TIMING_INEQUALITIES) {
    if (!holds(timing))
      errors.push(
        `timing breaks ${rule} (${rule
          .match(/[a-zA-Z]+Ms/g)
          ?.map((name) => `${name} is ${timing[name as keyof LeaseTimingSettings]}`)
          .join(", ")}): ${why}; change one of the two`,
      );
  }
  return errors;
}

const NESTED_SETTINGS = ["keys", "timing", "egress"];

/** Returns the settings' values by dotted path, such as "timing.ttlMs". */
function flattenSettings(given: object): Map<string, unknown> {
  const values = new Map<string, unknown>();
  for (const [name, value] of Object.entries(given)) {
    const nested =
      NESTED_SETTINGS.includes(name) && value !== null && typeof value === "object" && !Array.isArray(value);
    if (nested) for (const [inner, innerValue] of Object.entries(value)) values.set(`${name}.${inner}`, innerValue);
    else values.set(name, value);
  }
  return values;
}
