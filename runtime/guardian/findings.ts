/** Pure functions that derive the causes and symptoms of an outage from health check results. */
import type { HealthCheckResults } from "./observer";
import type { OutageDetectionSettings } from "./config";
import type { TriggerVerdict } from "./verdict";

export interface OutageFinding {
  id: string;
  text: string;
  /** Whether the condition has already lasted long enough to alert on immediately. */
  confirmed?: boolean;
}

/**
 * The activity expected of the worker (holding the lease, delivering fresh market data), and the time since market data
 * last arrived.
 */
interface ExpectedWorkerActivity {
  lease: boolean;
  data: boolean;
  silentMs: number;
}

export function listOutageFindings(
  seen: HealthCheckResults,
  { endpoints, maxSilenceMs = Infinity }: OutageDetectionSettings,
  expected: ExpectedWorkerActivity,
): OutageFinding[] {
  const { errors, owner } = seen;
  const findings: OutageFinding[] = [];
  if (errors.consul) findings.push({ id: "consul", text: `Consul is down or unreachable (${errors.consul})` });
  if (errors.nomad)
    findings.push({
      id: "nomad",
      text: `Nomad has no quorum or is unreachable, so nothing fails over (${errors.nomad})`,
    });
  for (const { id, title, gateway } of endpoints) {
    const confirmed = !errors.nomad && seen.nodesDown.some((name) => id === `node:${name}`);
    if (!(errors[id] || confirmed) || (gateway && seen.traffic !== "nomad")) continue;
    findings.push({ id, confirmed, text: `${title} is down (${errors[id] ?? "it missed Nomad's heartbeat"})` });
  }
  if (expected.lease && errors.consul)
    findings.push({ id: "worker", text: "The worker stops when it cannot renew its lease" });
  else if (expected.lease && !seen.leaseHeld)
    findings.push({
      id: "worker",
      text: `NO WORKER RUNS: its lease is free, and the owner is ${owner}${seen.workerState ? ` (${seen.workerState})` : ""}`,
    });

  const silent = owner === "nomad" && expected.silentMs >= maxSilenceMs;
  if (expected.data && (errors.data || seen.fresh === false || silent)) {
    const text = errors.data
      ? `The API cannot read market data (${errors.data})`
      : "No new market data arrives: the exchange is unreachable, or the worker is hung";
    findings.push({ id: "data", confirmed: silent, text });
  }
  return findings;
}

/** Returns whether an outage finding is an infrastructure fault, rather than a symptom such as stopped trading. */
export const isInfrastructureFinding = (id: string): boolean => /^(consul|nomad|vault|node:|service:)/.test(id);
export const isAppOutageFinding = (id: string): boolean => !isInfrastructureFinding(id) || id.startsWith("service:");

/** Returns whether a finding prevents market data from being written or read. */
export function isMarketDataBlockedByFinding({ id }: OutageFinding): boolean {
  return ["consul", "worker", "api", "service:postgres", "service:convex"].includes(id);
}

/**
 * Returns a verdict on whether the worker on Nomad holds the lease and delivers fresh market data. The monitoring
 * period after the cutover requires this result.
 */
export function judgeNomadWorkerHealth(
  { errors, owner, fresh }: HealthCheckResults,
  findings: readonly OutageFinding[],
): { verdict: TriggerVerdict; reason: string } {
  if (errors.consul) return { verdict: "inconclusive", reason: `Consul cannot be read (${errors.consul})` };
  if (owner === undefined) return { verdict: "inconclusive", reason: "the lease was not read yet" };
  if (owner !== "nomad") return { verdict: "fail", reason: `the worker's owner is ${owner}` };
  const stopped = findings.find(({ id }) => id === "worker" || id === "data");
  if (stopped) return { verdict: stopped.id === "data" && errors.data ? "inconclusive" : "fail", reason: stopped.text };
  return fresh
    ? { verdict: "pass", reason: "a worker holds the lease, and market data is fresh" }
    : { verdict: "inconclusive", reason: "market data was not read yet" };
}
