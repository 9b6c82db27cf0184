/** Reads past alerts from two sources: Prometheus, and the event log that the guardian (the monitoring job) writes. */
import { GUARDIAN_LEDGER_PATH_PREFIX } from "../../../contracts/variables";
import type { Connection } from "../../systems/connection";
import { NomadVariablesClient, type VariableItems } from "../../systems/nomad/variables";
import type { HistoryEvent } from "./events";
import { queryRange } from "../../systems/prometheus";

interface AlertHistory {
  readonly events: readonly HistoryEvent[];
  /** The alert sources (Prometheus, the guardian's event log) that could not be queried, each with its error. */
  readonly missing: readonly string[];
}

/** Maximum number of points to request per series. Prometheus returns at most 11,000. */
const MAX_POINTS_PER_SERIES = 10_000;
/** Prometheus's own sampling interval, and so the smallest useful query step. */
const MIN_QUERY_STEP_SECONDS = 15;

export async function readAlertHistory(connection: Connection, since: number, now: number): Promise<AlertHistory> {
  const parts = await Promise.allSettled([
    readPrometheusAlerts(connection, since, now),
    readGuardianEvents(connection, since),
  ]);
  return {
    events: parts.flatMap((part) => (part.status === "fulfilled" ? part.value : [])),
    missing: parts.flatMap((part, n) =>
      part.status === "rejected"
        ? [`${n === 0 ? "metrics" : "guardian's ledger"}: ${(part.reason as Error).message}`]
        : [],
    ),
  };
}

async function readPrometheusAlerts({ env, urls }: Connection, since: number, now: number): Promise<HistoryEvent[]> {
  if (!env.metrics) return [];
  const { port } = env.metrics;
  // Try every app node, because Prometheus may run on either.
  const candidates = urls(
    "its metrics",
    env.nodes.map(({ name, tailnetAddress }) => ({ name, address: tailnetAddress, port })),
  );
  const step = Math.max(MIN_QUERY_STEP_SECONDS, Math.ceil((now - since) / 1_000 / MAX_POINTS_PER_SERIES));
  // Exclude outage alerts here. They are read from the guardian job's event log, which also records their cause.
  const query = `ALERTS{alertstate="firing",alertname!="Outage"}`;
  const series = await queryRange(candidates, query, { start: since / 1_000, end: now / 1_000, step });
  return series.flatMap(({ metric, values }) =>
    mergeIntoIntervals(
      values.map(([at]) => at),
      step,
    ).map(({ from, to }) => ({
      at: from * 1_000,
      ...(now / 1_000 - to > 2 * step ? { until: to * 1_000 } : {}),
      who: metric.node ?? "gvfx",
      what: "alert" as const,
      then: metric.alertname,
    })),
  );
}

/** Merges sorted timestamps into intervals. A gap of more than two steps starts a new interval. */
function mergeIntoIntervals(times: readonly number[], step: number): { from: number; to: number }[] {
  const found: { from: number; to: number }[] = [];
  for (const at of times) {
    const last = found.at(-1);
    if (last && at - last.to <= 2 * step) last.to = at;
    else found.push({ from: at, to: at });
  }
  return found;
}

/**
 * Returns the rollbacks, kill switch activations, outages, monitoring gaps and worker count alerts that the guardian
 * (the monitoring job) has logged. Skips routine check results, of which there are about a hundred per night.
 */
async function readGuardianEvents(connection: Connection, since: number): Promise<HistoryEvent[]> {
  const variables = new NomadVariablesClient(connection.nomad("reader"));
  const first = `${GUARDIAN_LEDGER_PATH_PREFIX}/${new Date(since).toISOString().replace(/[-:.]/g, "")}`;
  const entries = await variables.readAll(
    (await variables.list(GUARDIAN_LEDGER_PATH_PREFIX)).filter((path) => path >= first),
  );
  return entries.flatMap((items) => {
    const what = describeLedgerEntry(items);
    return what === undefined ? [] : [{ at: Date.parse(items.at), who: "guardian", what: "said" as const, then: what }];
  });
}

function describeLedgerEntry({ kind, summary, key, from, to, because }: VariableItems): string | undefined {
  if (["one-worker", "outage", "kill-switch", "monitoring-gap"].includes(kind)) return summary;
  return kind === "rollback" ? `${key} from ${from} to ${to}, because ${because}` : undefined;
}
