/** Formats the guardian's metrics. */
import type { ComparedPosition } from "../shared/position-comparison";
import type { TradingHalt } from "./halt-record";
import type { OpenPage } from "./paging/conditions";
import type { RollbackTriggerResult } from "./verdict";
import type { TradingAgentRun } from "./agent-runs";

/** Help texts of the backup metrics. Timestamps are in seconds since the Unix epoch. */
const BACKUP_HELP: Readonly<Record<string, string>> = {
  age_seconds: "Age of the newest backup's recovery point",
  last_success: "Time at which the newest backup was stored",
  last_failure: "Time of the last failed run",
  last_check: "Time of the last successful repository check",
  copy_age_seconds: "Age of the newest recovery point in S3",
  size_bytes: "Size of the newest backup",
  duration_seconds: "How long the newest backup took",
  late_after_seconds: "Alert threshold for the backup's age",
  lag_seconds: "Age of the continuous backup's newest recovery point; absent while the stream has no base backup",
  max_lag_seconds: "Alert threshold for the lag",
  rehearsal_last_success: "Time at which a repository's restore rehearsal last passed; 0 if none has",
  disk_free_bytes: "Free space on the disk of the data volumes, or of the backup volume",
  disk_days_until_full: "Forecast for that disk; absent without growth or enough history",
};

const VERDICTS = ["pass", "fail", "inconclusive"];

/** Maximum number of exported positions. Limits cardinality, because the labels come from the exchange and the app. */
const MAX_EXPORTED_SIDES = 50;

/** Metrics of the comparison of the app's positions with the exchange's. A value is undefined while it is unknown. */
export interface PositionMetrics {
  isEnabled?: boolean;
  positions: readonly ComparedPosition[];
  /** The positions whose size is confirmed to differ between the app and the exchange, such as "XAUT-USDT long". */
  differing?: readonly string[];
  unsettled?: number;
  /** Age of the last complete comparison. */
  ageSeconds?: number;
}

export interface MetricsSnapshot {
  triggers: Readonly<Record<string, RollbackTriggerResult & { threshold: number }>>;
  overall: string;
  gauges: Readonly<Record<string, number>>;
  counters: Readonly<Record<string, number>>;
  switches: { workerOwner: string; traffic: string };
  /** Backup gauges, keyed by metric name without prefix, with any labels. */
  backup: Readonly<Record<string, number>>;
  /** Number of requested evaluations and of nodes without a live allocation, by system job ID. */
  systemJobs: { evaluations: Readonly<Record<string, number>>; failed: Readonly<Record<string, number>> };
  /** Number of reverts after a failed deployment, by job ID. */
  revivals: Readonly<Record<string, number>>;
  /** Number of replicas moved by rebalancing, by job ID. */
  spread: Readonly<Record<string, number>>;
  /** Deployed version, by job ID. */
  versions: Readonly<Record<string, number>>;
  /** The operator's commands that are running, such as "cutover". */
  procedures: readonly string[];
  /** IDs of the reported outage causes and symptoms. */
  outages?: readonly string[];
  /** The trading agent's runs that are not stopped. Absent while they cannot be read. */
  agentRuns?: readonly TradingAgentRun[];
  /** The active halt. Null if trading is not halted, and absent if that is not known yet. */
  tradingHalt?: TradingHalt | null;
  positions?: PositionMetrics;
  /** The open alerts. Absent until the previous guardian's state has been loaded. */
  pages?: readonly OpenPage[];
}

const quote = (text: string): string => `"${text.replace(/["\\]/g, "\\$&").replace(/\s/g, " ")}"`;

const formatLabels = (labels: Readonly<Record<string, string>>): string =>
  Object.entries(labels)
    .map(([name, value]) => `${name}=${quote(value)}`)
    .join(",");

function agentRunSample({ id, pair, mode, status, pause }: TradingAgentRun): [string, number] {
  return [formatLabels({ run: id, pair, mode, status, paused_by: pause?.by ?? "" }), 1];
}

function pageSample({ id, severity, summary, silencedUntil = "" }: OpenPage): [string, number] {
  return [formatLabels({ id, severity, summary, silenced_until: silencedUntil }), 1];
}

function tradingHaltSamples(halt: MetricsSnapshot["tradingHalt"]): [string, number][] {
  if (!halt) return halt === null ? [["", 0]] : [];
  return [[`since=${quote(halt.since)},reason=${quote(halt.reason)}`, 1]];
}

/** Returns the position size samples. Mismatched positions come first, so that MAX_EXPORTED_SIDES keeps them. */
function positionSizeSamples({ positions, differing = [] }: PositionMetrics): [string, number][] {
  const rank = ({ symbol, side }: ComparedPosition): number => Number(differing.includes(`${symbol} ${side}`));
  return positions
    .toSorted((a, b) => rank(b) - rank(a))
    .slice(0, MAX_EXPORTED_SIDES)
    .flatMap(({ symbol, side, app, exchange }) =>
      Object.entries({ app, exchange }).flatMap(([source, size]): [string, number][] =>
        size === null ? [] : [[`symbol=${quote(symbol)},side="${side}",source="${source}"`, size]],
      ),
    );
}

const sampleIfKnown = (value?: number | boolean): [string, number][] =>
  value === undefined ? [] : [["", Number(value)]];

/** Formats the guardian's metrics in Prometheus text format 0.0.4. */
export function formatMetrics(snapshot: MetricsSnapshot): string {
  const triggers = Object.entries(snapshot.triggers);
  const positions: PositionMetrics = snapshot.positions ?? { positions: [] };
  const family = (name: string, type: string, help: string, samples: [string, number][]): string[] => [
    `# HELP gvfx_guardian_${name} ${help}`,
    `# TYPE gvfx_guardian_${name} ${type}`,
    ...samples.map(([labels, value]) => `gvfx_guardian_${name}${labels && `{${labels}}`} ${value}`),
  ];
  const byJob = (values: Readonly<Record<string, number>>) =>
    Object.entries(values).map(([job, value]): [string, number] => [`job="${job}"`, value]);
  const lines = [
    ...family(
      "trigger_value",
      "gauge",
      "Last value of a rollback trigger; absent without a verdict",
      triggers.flatMap(([name, t]) => (t.value === null ? [] : [[`trigger="${name}"`, t.value]])),
    ),
    ...family(
      "trigger_threshold",
      "gauge",
      "Value above which the trigger fails",
      triggers.map(([name, t]) => [`trigger="${name}"`, t.threshold]),
    ),
    ...family(
      "trigger_samples",
      "gauge",
      "Samples with data in the window",
      triggers.map(([name, t]) => [`trigger="${name}"`, t.answered]),
    ),
    ...family(
      "trigger_attempts",
      "gauge",
      "Samples in the window",
      triggers.map(([name, t]) => [`trigger="${name}"`, t.attempted]),
    ),
    ...family(
      "trigger_verdict",
      "gauge",
      "1 for the trigger's current verdict",
      triggers.flatMap(([name, t]) =>
        VERDICTS.map((verdict): [string, number] => [
          `trigger="${name}",verdict="${verdict}"`,
          Number(t.verdict === verdict),
        ]),
      ),
    ),
    ...family(
      "verdict",
      "gauge",
      "1 for the verdict over all triggers",
      VERDICTS.map((verdict) => [`verdict="${verdict}"`, Number(snapshot.overall === verdict)]),
    ),
    ...family("switches", "gauge", "Always 1; owner of the worker and target of traffic as last read", [
      [`worker_owner="${snapshot.switches.workerOwner}",traffic="${snapshot.switches.traffic}"`, 1],
    ]),
    ...family(
      "evaluations_total",
      "counter",
      "Evaluations requested for a system job that was missing on a node",
      byJob(snapshot.systemJobs.evaluations),
    ),
    ...family(
      "failed_allocations",
      "gauge",
      "Nodes that are ready and eligible and do not run a system job; absent while unknown",
      byJob(snapshot.systemJobs.failed),
    ),
    ...family("revivals_total", "counter", "Reverts of a job after a failed deployment", byJob(snapshot.revivals)),
    ...family("spread_total", "counter", "Replicas moved because all ran on one node", byJob(snapshot.spread)),
    ...family("job_version", "gauge", "Version of a job that was deployed last", byJob(snapshot.versions)),
    ...family(
      "procedure",
      "gauge",
      "1 for each running procedure, such as a cutover or a drill",
      snapshot.procedures.map((kind) => [`kind="${kind}"`, 1]),
    ),
    ...family(
      "outage",
      "gauge",
      "1 for each cause or symptom that was paged for and has not recovered",
      (snapshot.outages ?? []).map((id) => [`finding="${id}"`, 1]),
    ),
    ...family(
      "page",
      "gauge",
      "1 for each open page, or 0 if there is none; absent while unknown",
      snapshot.pages?.length === 0 ? [["", 0]] : (snapshot.pages ?? []).map(pageSample),
    ),
    ...family(
      "trading_halted",
      "gauge",
      "1 during a trading halt, with its time and reason; absent while unknown",
      tradingHaltSamples(snapshot.tradingHalt),
    ),
    ...family(
      "agent_run",
      "gauge",
      "1 for each run of the agent that is not stopped, or 0 if there is none; absent while unknown",
      snapshot.agentRuns?.length === 0 ? [["", 0]] : (snapshot.agentRuns ?? []).map(agentRunSample),
    ),
    ...family(
      "positions_enabled",
      "gauge",
      "0 if the check is off, the API has no key, or the data has not moved; absent while unknown",
      sampleIfKnown(positions.isEnabled),
    ),
    ...family(
      "position_size",
      "gauge",
      "Size of a position in the app and at the exchange; absent for a source that could not be read",
      positionSizeSamples(positions),
    ),
    ...family(
      "position_differences",
      "gauge",
      "Sides of symbols with a confirmed difference; absent while unknown",
      sampleIfKnown(positions.differing?.length),
    ),
    ...family(
      "unsettled_orders",
      "gauge",
      "Live orders whose result is overdue; absent while unknown",
      sampleIfKnown(positions.unsettled),
    ),
    ...family(
      "positions_age_seconds",
      "gauge",
      "Age of the last complete comparison of positions; absent before the first",
      sampleIfKnown(positions.ageSeconds),
    ),
    ...Object.entries(snapshot.gauges).flatMap(([name, value]) =>
      family(name, "gauge", name.replaceAll("_", " "), [["", value]]),
    ),
    ...Object.entries(snapshot.counters).flatMap(([name, value]) =>
      family(name, "counter", name.replaceAll("_", " "), [["", value]]),
    ),
  ];
  const nameOf = (series: string): string => series.split("{")[0];
  const backup = [...new Set(Object.keys(snapshot.backup).map(nameOf))].flatMap((name) => [
    `# HELP gvfx_backup_${name} ${BACKUP_HELP[name]}`,
    `# TYPE gvfx_backup_${name} gauge`,
    ...Object.entries(snapshot.backup)
      .filter(([series]) => nameOf(series) === name)
      .map(([series, value]) => `gvfx_backup_${series} ${value}`),
  ]);
  return `${[...lines, ...backup].join("\n")}\n`;
}
