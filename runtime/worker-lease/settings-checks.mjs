/** What each setting must be, and the inequalities between the times. */

import { isIP } from "node:net";

/** @typedef {import("./settings.mjs").Timing} Timing */
/** @typedef { { what: string, why: string, example: unknown, ok: (value: any) => boolean, optional?: true }} Check */

const text = (/** @type {any} */ value) => typeof value === "string" && value.trim().length > 0;
const url = (/** @type {any} */ value) => {
  if (!text(value) || !URL.canParse(value)) return false;
  const { protocol, username, password } = new URL(value);
  return (protocol === "http:" || protocol === "https:") && username === "" && password === "";
};
const endpoint = (/** @type {any} */ value) => url(value) && new URL(value).pathname === "/" && new URL(value).search === "";
const key = (/** @type {any} */ value) => text(value) && !value.startsWith("/") && !value.endsWith("/");
const some = (/** @type {any} */ value) => Array.isArray(value) && value.length > 0;
const endpoints = (/** @type {any} */ value) => Array.isArray(value) && value.every(endpoint);

/** @param {string} why @param {number} example @param {number} [least] @param {number} [most] @returns {Check} */
const milliseconds = (why, example, least = 1, most = Number.MAX_SAFE_INTEGER) => ({
  what: `a whole number of milliseconds${least > 1 || most < Number.MAX_SAFE_INTEGER ? `, ${least} to ${most}` : ""}`,
  why,
  example,
  ok: (value) => Number.isInteger(value) && value >= least && value <= most,
});

/** @type {Readonly<Record<string, Check>>} by path */
const CHECKS = {
  owner: { what: '"nomad" or "legacy"', why: "the worker runs only while the owner key has this value", example: "nomad", ok: (value) => value === "nomad" || value === "legacy" },
  "keys.owner": { what: "a Consul key without a slash at either end", why: "it determines which side may run the worker", example: "gvfx/worker-owner", ok: key },
  "keys.lease": { what: "a Consul key without a slash at either end", why: "its lock is the lease", example: "gvfx/worker-lease", ok: key },
  node: { what: "the name of a Consul node", why: "Consul creates a session on a node; set it here or as WORKER_LEASE_NODE in the environment", example: "server-1", ok: text },
  agents: { what: "an array of http or https URLs without path, may be empty", why: "the local agent is queried first", example: ["http://100.64.0.11:8500"], ok: endpoints },
  servers: { what: "an array of http or https URLs without path, may be empty", why: "the lease outlives the local agent only if the servers can be queried", example: ["https://100.64.0.21:8501"], ok: endpoints },
  caFile: { what: "the path of a PEM file", why: "it is the CA for https endpoints", example: "/local/consul-ca.pem", ok: text, optional: true },
  tokenFile: { what: "the path of the file with the Consul token", why: "without a token Consul refuses every request", example: "/secrets/consul_token", ok: text },
  address: { what: "the address to listen on", why: "/healthz, /state and /metrics are served there", example: "0.0.0.0", ok: text, optional: true },
  port: { what: "a port, 0 to 65535", why: "/healthz, /state and /metrics are served there", example: 9464, ok: (value) => Number.isInteger(value) && value >= 0 && value <= 65_535 },
  childMetricsUrl: { what: "an http or https URL", why: "the worker's own metrics are read there", example: "http://127.0.0.1:9465/metrics", ok: url, optional: true },
  containment: { what: '"container", "host" or "process-group"', why: "it decides how everything that the worker started is found and killed", example: "container", ok: (value) => ["container", "host", "process-group"].includes(value) },
  fence: { what: '"kernel-timer" or "none"', why: "it decides whether the kernel kills a worker on Bun at its deadline if this program is suspended", example: "kernel-timer", ok: (value) => value === "kernel-timer" || value === "none" },
  "egress.addresses": {
    what: "an array of IP addresses",
    why: "they are the API key's allowlist, and the exchange refuses orders from any other",
    example: ["198.51.100.7"],
    ok: (value) => some(value) && value.every((/** @type {string} */ address) => isIP(address) > 0),
    optional: true,
  },
  "egress.askedAt": {
    what: "an array of http or https URLs",
    why: "each responds with the address that a request came from",
    example: ["https://api.ipify.org"],
    ok: (value) => some(value) && value.every(url),
    optional: true,
  },
  "timing.ttlMs": milliseconds("Consul accepts a session TTL from 10 s to a day, and expires the session at twice the TTL", 10_000, 10_000, 86_400_000),
  "timing.lockDelayMs": milliseconds("Consul withholds the lock this long after a session is invalidated, for 60 s at most; at 0 the next worker would start while this one is still being killed", 12_000, 1, 60_000),
  "timing.renewEveryMs": milliseconds("the lease is renewed this often", 1_000),
  "timing.requestTimeoutMs": milliseconds("a request to Consul times out after this long", 3_000),
  "timing.terminateAfterMs": milliseconds("the worker is told to stop this long after the last renewal was sent", 8_000),
  "timing.killAfterMs": milliseconds("everything is killed this long after the last renewal was sent", 9_000),
  "timing.stopGraceMs": milliseconds("the worker has this long to exit in a graceful stop", 20_000),
};

/** From a kill that is due until everything is verified dead: a tick of 100 ms, and room for a machine that is busy. */
export const MARGIN_MS = 1_000;

/** @type {readonly { rule: string, why: string, holds: (timing: Timing) => boolean }[]} */
const INEQUALITIES = [
  { rule: `killAfterMs + ${MARGIN_MS} <= ttlMs`, why: "Consul may expire the session after the TTL, and by then every worker process must be dead", holds: (t) => t.killAfterMs + MARGIN_MS <= t.ttlMs },
  { rule: `killAfterMs + ${MARGIN_MS} <= lockDelayMs`,
    why: "when a session is invalidated early, the next worker may start after the lock-delay alone", holds: (t) => t.killAfterMs + MARGIN_MS <= t.lockDelayMs },
  { rule: "terminateAfterMs < killAfterMs", why: "the worker is told to stop before it is killed", holds: (t) => t.terminateAfterMs < t.killAfterMs },
  { rule: "2 * requestTimeoutMs <= terminateAfterMs", why: "a renewal is two requests, and a response after that time is useless", holds: (t) => 2 * t.requestTimeoutMs <= t.terminateAfterMs },
  { rule: "3 * renewEveryMs <= terminateAfterMs", why: "one renewal that fails must not stop the worker", holds: (t) => 3 * t.renewEveryMs <= t.terminateAfterMs },
];

/** @param {unknown} given @returns {string[]} every error there is */
export function checked(given) {
  if (given === null || typeof given !== "object" || Array.isArray(given)) return ["the settings are not a JSON object, so none of them can be read: write { ... } there"];
  const values = flattened(given);
  const errors = Object.entries(CHECKS).flatMap(([path, check]) => {
    const value = values.get(path);
    if (value === undefined) return check.optional ? [] : [`${path} is missing: ${check.why}; set ${check.what}, for example ${JSON.stringify(check.example)}`];
    return check.ok(value) ? [] : [`${path} is ${JSON.stringify(value)}: ${check.why}; set ${check.what}, for example ${JSON.stringify(check.example)}`];
  });
  for (const path of values.keys()) if (!(path in CHECKS)) errors.push(`${path} is not a setting, so it would have no effect: remove it, or correct its name`);
  if (errors.length > 0) return errors;
  const { keys, agents, servers, egress, timing } = /** @type {import("./settings.mjs").LeaseSettings} */ (given);
  if (keys.owner === keys.lease) errors.push(`keys.owner and keys.lease are both ${JSON.stringify(keys.owner)}: the lease's lock would overwrite the owner; set two keys`);
  if (agents.length + servers.length === 0) errors.push("agents and servers are both empty: there is no endpoint to request the lease from; name the local agent in agents and Consul's servers in servers");
  if (egress && !(egress.addresses && egress.askedAt))
    errors.push("egress has only one of addresses and askedAt, so no address could be compared: set both, or neither");
  for (const { rule, why, holds } of INEQUALITIES) {
    if (!holds(timing)) errors.push(`timing breaks ${rule} (${rule.match(/[a-zA-Z]+Ms/g)?.map((name) => `${name} is ${timing[/** @type {keyof Timing} */ (name)]}`).join(", ")}): ${why}; change one of the two`);
  }
  return errors;
}

const NESTED = ["keys", "timing", "egress"];

/** @param {object} given @returns {Map<string, unknown>} values by path */
function flattened(given) {
  /** @type {Map<string, unknown>} */
  const values = new Map();
  for (const [name, value] of Object.entries(given)) {
    const nested = NESTED.includes(name) && value !== null && typeof value === "object" && !Array.isArray(value);
    if (nested) for (const [inner, of] of Object.entries(value)) values.set(`${name}.${inner}`, of);
    else values.set(name, value);
  }
  return values;
}
