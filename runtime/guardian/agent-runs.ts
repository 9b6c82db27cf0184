/** Reads the trading agent's runs from the app's API, and works out who paused each, and why. Shared with the CLI. */

/** API path of the trading agent. The app has only one, and ignores the ID in its routes. */
export const TRADING_AGENT_API_PATH = "/agents/gold-rl-agent";

/** Returns the JSON of a GET request to the app's API. */
export type AppApiGetter = (path: string) => Promise<unknown>;

export interface TradingAgentRun {
  id: string;
  pair: string;
  mode: string;
  status: string;
  pause?: TradingAgentPause;
  /**
   * Time since which a running trading agent is known to have made no decision. Set only after IDLE_AFTER_MS without
   * one.
   */
  idleSince?: string;
}

export interface TradingAgentPause {
  /** Who paused the run. "unknown" if the app's audit log is unreadable, or does not reach back to the pause. */
  by: "app" | "operator" | "unknown";
  since: string;
  cause: string;
  /** Whether stale market data feeds are among the causes. */
  hasStaleFeeds?: boolean;
  /** When the operator last resumed the run, if the audit log still has that event. */
  resumedAt?: string;
  /**
   * Trading pair of a newer agent run that prevents resuming this one, because the app controls only the newest run
   * that is not stopped.
   */
  behind?: string;
}

interface RunRow extends Omit<TradingAgentRun, "pause" | "idleSince"> {
  updated_at: string;
}

interface AuditEvent {
  action: string;
  resource_id: string | null;
  created_at: string;
}

interface SourceStatus {
  pair: string;
  source_type: string;
  enabled: boolean;
  status: string;
}

interface OpsAlert {
  metric: string;
  created_at: string;
  metadata?: Partial<SourceStatus> | null;
}

/** The most audit events that the app returns. */
const PAGE_SIZE = 500;
/** Longest time between a trading agent's pause and an app alert or audit event that counts as its cause. */
const CAUSE_WINDOW_MS = 60_000;
/** Time without a decision after which a run is idle. Allows for a trading agent that decides on hourly candles. */
const IDLE_AFTER_MS = 2 * 3_600_000;
/**
 * Recommended staleness thresholds for the app's market data feeds. The app's defaults leave no margin: 8 hours for the
 * funding rate, which is also its update interval, and 120 s for the other feeds.
 */
const THRESHOLDS_THAT_HOLD = "29400 s for funding, and 300 s for open interest, index price and trades";

async function readRows<Row>(read: AppApiGetter, path: string): Promise<Row[]> {
  const body = await read(path);
  const rows = (body as { data?: unknown } | undefined)?.data ?? body;
  if (!Array.isArray(rows)) throw new Error(`the response to GET ${path} contains no list`);
  return rows;
}

/** Returns the runs that are not stopped, newest first. @throws Error if they cannot be read */
export async function readTradingAgentRuns(read: AppApiGetter): Promise<TradingAgentRun[]> {
  const rows = (await readRows<RunRow>(read, `${TRADING_AGENT_API_PATH}/runs`)).filter(
    ({ status }) => status !== "stopped",
  );
  // A pause must be reported even if its cause cannot be read.
  const readEvidence = async <Row>(path: string): Promise<Row[]> =>
    rows.some(({ status }) => status === "paused") ? readRows<Row>(read, path).catch(() => []) : [];
  const [audit, sources, alerts] = await Promise.all([
    readEvidence<AuditEvent>(`/ops/audit?limit=${PAGE_SIZE}`),
    readEvidence<SourceStatus>("/data-sources/status"),
    readEvidence<OpsAlert>(`/ops/alerts?limit=${PAGE_SIZE}`),
  ]);
  return rows.map((row, at) => {
    const { id, pair, mode, status } = row;
    if (status !== "paused") return { id, pair, mode, status };
    const pause = { ...explainPause(row, audit, sources, alerts), ...(at > 0 && { behind: rows[0].pair }) };
    return { id, pair, mode, status, pause };
  });
}

/** Marks the running runs for which the app's audit log has no recent decision, start or resumption. */
export async function markIdleTradingAgentRuns(
  read: AppApiGetter,
  runs: TradingAgentRun[],
  now: number,
): Promise<TradingAgentRun[]> {
  const isAnyRunning = runs.some(({ status }) => status === "running");
  const audit = isAnyRunning ? await readRows<AuditEvent>(read, `/ops/audit?limit=${PAGE_SIZE}`).catch(() => []) : [];
  return runs.map((run) => {
    const last = audit.find((it) => it.resource_id === run.id && /^rl_agent\.(decision|start|resume)$/.test(it.action));
    const since = (last ?? audit.at(-1))?.created_at;
    return run.status === "running" && since && now - Date.parse(since) >= IDLE_AFTER_MS
      ? { ...run, idleSince: since }
      : run;
  });
}

function explainPause(
  { id, pair, updated_at: since }: RunRow,
  audit: readonly AuditEvent[],
  sources: readonly SourceStatus[],
  alerts: readonly OpsAlert[],
): TradingAgentPause {
  const offset = ({ created_at }: { created_at: string }): number => Date.parse(created_at) - Date.parse(since);
  const events = audit.filter(({ resource_id }) => resource_id === id);
  // The app's audit log records the operator's pauses, but not the app's own.
  const last = events.find(({ action }) => /^rl_agent\.(start|pause|resume)$/.test(action));
  if (last?.action === "rl_agent.pause")
    return { by: "operator", since: last.created_at, cause: "requested in the app" };
  const resumed = last?.action === "rl_agent.resume" && { resumedAt: last.created_at };
  if (!last && !audit.some((event) => offset(event) < 0))
    return { by: "unknown", since, cause: "the app's audit log does not show who paused it" };

  const enabled = sources.filter((source) => source.pair === pair && source.enabled);
  const lagging = alerts
    .filter((alert) => alert.metric === "ingestion_lag_seconds" && Math.abs(offset(alert)) <= CAUSE_WINDOW_MS)
    .flatMap(({ metadata }) => (metadata?.pair === pair ? [metadata.source_type] : []));
  const stale = enabled.filter(({ source_type, status }) => status !== "ok" || lagging.includes(source_type));
  const isAfterDecision = events.some(
    (event) => event.action === "rl_agent.decision" && offset(event) >= 0 && offset(event) <= CAUSE_WINDOW_MS,
  );
  const causes = [
    ...(isAfterDecision ? ["a decision failed a check of risk limits, volatility, data or the model"] : []),
    ...(stale.length > 0 ? [`stale feeds (${stale.map(({ source_type }) => source_type).join(", ")})`] : []),
  ];
  const cause = causes.join("; ") || "no recorded cause, but see gvfx logs worker --grep Paused";
  return { by: "app", since, cause, ...(stale.length > 0 && { hasStaleFeeds: true }), ...resumed };
}

export function formatTradingAgentRunName({ mode, pair, id }: TradingAgentRun): string {
  return `${mode} run ${id.slice(0, 8)} on ${pair}`;
}

const formatTime = (iso: string): string => `${iso.slice(0, 19).replace("T", " ")} UTC`;

export function describeTradingAgentRun(run: TradingAgentRun): string {
  if (run.idleSince)
    return (
      `${formatTradingAgentRunName(run)} is running, but has made no decision since ${formatTime(run.idleSince)} ` +
      "(see docs/reference/app-faults.md)"
    );
  if (!run.pause) return `${formatTradingAgentRunName(run)} is ${run.status}`;
  const { by, since, cause } = run.pause;
  return `${formatTradingAgentRunName(run)} was paused${by === "unknown" ? "" : ` by the ${by}`} at ${formatTime(since)}: ${cause}`;
}

/** @param frontend Base URL of the app's frontend. */
export function formatResumeInstructions({ pause }: TradingAgentRun, frontend: string): string {
  const obstacle = pause?.behind ? ` (the app resumes only its newest run, so first stop that on ${pause.behind})` : "";
  const thresholds = pause?.hasStaleFeeds
    ? `raise the default thresholds to ${THRESHOLDS_THAT_HOLD} (see docs/guides/app.md#freshness-thresholds); then, `
    : "";
  return `${thresholds}when it is safe to trade${obstacle}, press Resume at ${frontend}/rl-agent`;
}
