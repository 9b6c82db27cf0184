/** What was told while it happened: by Prometheus' alerts, and by the guardian in its ledger. */
import { GUARDIAN_LEDGER } from "../../../contracts/variables";
import type { Connection } from "../../systems/connection";
import { NomadVariables, type VariableItems } from "../../systems/nomad/variables";
import type { HistoryEvent } from "./events";
import { queryRange } from "../../systems/prometheus";

export interface AlertHistory {
  readonly events: readonly HistoryEvent[];
  /** Who could not be asked, and why. */
  readonly missing: readonly string[];
}

/** Prometheus gives 11,000 values of a line at most, and looks itself every 15 seconds. */
const MOST_VALUES = 10_000;
const LOOKS_EVERY_S = 15;

export async function readAlertHistory(connection: Connection, since: number, now: number): Promise<AlertHistory> {
  const parts = await Promise.allSettled([alerts(connection, since, now), ledger(connection, since)]);
  return {
    events: parts.flatMap((part) => (part.status === "fulfilled" ? part.value : [])),
    missing: parts.flatMap((part, n) =>
      part.status === "rejected"
        ? [`${n === 0 ? "metrics" : "guardian's ledger"}: ${(part.reason as Error).message}`]
        : [],
    ),
  };
}

async function alerts({ env, urls }: Connection, since: number, now: number): Promise<HistoryEvent[]> {
  if (!env.metrics) return [];
  const { port } = env.metrics;
  // Prometheus runs on either app node.
  const candidates = urls(
    "its metrics",
    env.nodes.map(({ name, tailnetAddress }) => ({ name, address: tailnetAddress, port })),
  );
  const step = Math.max(LOOKS_EVERY_S, Math.ceil((now - since) / 1_000 / MOST_VALUES));
  // Outages come from the ledger, with their cause.
  const query = `ALERTS{alertstate="firing",alertname!="Outage"}`;
  const series = await queryRange(candidates, query, { start: since / 1_000, end: now / 1_000, step });
  return series.flatMap(({ metric, values }) =>
    spans(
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

/** Times without a pause between them. */
function spans(times: readonly number[], step: number): { from: number; to: number }[] {
  const found: { from: number; to: number }[] = [];
  for (const at of times) {
    const last = found.at(-1);
    if (last && at - last.to <= 2 * step) last.to = at;
    else found.push({ from: at, to: at });
  }
  return found;
}

/** Of a hundred verdicts a night those that changed something, or told of two workers or none. */
async function ledger(connection: Connection, since: number): Promise<HistoryEvent[]> {
  const variables = new NomadVariables(connection.nomad("reader"));
  const first = `${GUARDIAN_LEDGER}/${new Date(since).toISOString().replace(/[-:.]/g, "")}`;
  const entries = await variables.readAll((await variables.list(GUARDIAN_LEDGER)).filter((path) => path >= first));
  return entries.flatMap((items) => {
    const what = wordsOf(items);
    return what === undefined ? [] : [{ at: Date.parse(items.at), who: "guardian", what: "said" as const, then: what }];
  });
}

function wordsOf({ kind, summary, key, from, to, because }: VariableItems): string | undefined {
  if (["one-worker", "outage", "kill-switch"].includes(kind)) return summary;
  return kind === "rollback" ? `${key} from ${from} to ${to}, because ${because}` : undefined;
}
