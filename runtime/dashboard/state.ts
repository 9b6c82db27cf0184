/** Computes the metrics page's status cards. Missing data is shown as unknown, never as healthy. */
import type { StatusSummaryConfig } from "../../contracts/dashboard";
import { formatSeconds, formatTime } from "./format";

/** One element of a Prometheus instant query's result. `value` is `[Unix time, value]`. */
export interface PrometheusInstantSample {
  metric: Record<string, string>;
  value: [number, string];
}

interface StatusCard {
  title: string;
  level: "healthy" | "warning" | "critical" | "unknown";
  value: string;
  detail: string;
}

type CardStatus = Omit<StatusCard, "title">;
type QueryResults = Partial<Record<keyof StatusSummaryConfig["queries"], readonly PrometheusInstantSample[]>>;

const MAX_NAMED_SIDES = 4;

/** Returns the status cards, from the results of `state.queries`. */
export function buildStatusCards(
  state: StatusSummaryConfig,
  {
    halt = [],
    killSwitch = [],
    agent = [],
    owner = [],
    worker = [],
    nodes = [],
    backupLag = [],
    rehearsals = [],
    ...positions
  }: QueryResults,
): StatusCard[] {
  return [
    { title: "Trading", ...tradingStatus(halt, killSwitch) },
    { title: "Agent", ...agentStatus(agent) },
    { title: "Positions", ...positionsStatus(positions) },
    { title: "Worker", ...workerStatus(owner, worker) },
    { title: "Nodes", ...nodesStatus(state.nodes, nodes) },
    { title: "Backup lag", ...backupLagStatus(state.maxLagSeconds, backupLag) },
    { title: "Restore rehearsals", ...rehearsalStatus(rehearsals) },
  ];
}

function tradingStatus(
  halts: readonly PrometheusInstantSample[],
  killSwitches: readonly PrometheusInstantSample[],
): CardStatus {
  const halt = halts.find(({ value }) => Number(value[1]) > 0)?.metric;
  if (halt) {
    const since = Date.parse(halt.since) / 1000;
    return {
      level: "warning",
      value: "Halted",
      detail: `Since ${Number.isNaN(since) ? "an unknown time" : formatTime(since)}: ${halt.reason}`,
    };
  }
  if (killSwitches.length > 0)
    return { level: "warning", value: "Kill switch is on", detail: "Set in the app, not by gvfx trading halt" };
  if (halts.length === 0) return { level: "unknown", value: "No data", detail: "Run gvfx trading status" };
  return { level: "healthy", value: "Not halted", detail: "To stop orders: gvfx trading halt" };
}

function agentStatus(samples: readonly PrometheusInstantSample[]): CardStatus {
  if (samples.length === 0) return { level: "unknown", value: "No data", detail: "Run gvfx trading status" };
  const runs = samples.filter(({ value }) => Number(value[1]) > 0).map(({ metric }) => metric);
  if (runs.length === 0) return { level: "healthy", value: "No run", detail: "None was started in the app" };
  const detail = runs
    .map(({ pair, mode, status, paused_by = "unknown" }) => {
      return `${pair} (${mode}) ${status}${paused_by === "unknown" ? "" : ` by the ${paused_by}`}`;
    })
    .sort()
    .join("; ");
  const paused = runs.filter(({ status }) => status === "paused");
  if (paused.length === 0) return { level: "healthy", value: "Running", detail };
  return {
    level: paused.every((run) => run.paused_by === "operator") ? "warning" : "critical",
    value: "Paused",
    detail,
  };
}

function positionsStatus(results: QueryResults): CardStatus {
  const [enabled, differences, unsettled, age] = (
    ["positionsEnabled", "differences", "unsettled", "positionsAge"] as const
  ).map((name) => Number(results[name]?.[0]?.value[1]));
  if (enabled === 0)
    return { level: "unknown", value: "Not compared", detail: "No key, the check is off, or the data has not moved" };
  const sizes = describePositionSizes(results.positionSizes ?? []);
  const compared = Number.isFinite(age) ? `Compared ${formatSeconds(age)} ago` : "Not compared yet";
  const detail = (...parts: string[]): string => [sizes, ...parts].filter(Boolean).join(". ");
  if (differences > 0 || unsettled > 0) {
    const value = differences > 0 ? `Differences: ${differences}` : `Unsettled orders: ${unsettled}`;
    return { level: "critical", value, detail: detail(compared, "Run gvfx trading status") };
  }
  if (differences === 0 && unsettled === 0)
    return { level: "healthy", value: "No difference", detail: `${sizes || "None is open"}. ${compared}` };
  return { level: "unknown", value: "Not read", detail: detail(compared, "Run gvfx trading status") };
}

/** Lists the app's and the exchange's size of each position (symbol and side), mismatches first. */
function describePositionSizes(samples: readonly PrometheusInstantSample[]): string {
  const nameOf = ({ metric }: PrometheusInstantSample): string => `${metric.symbol} ${metric.side}`;
  const sides = [...new Set(samples.map(nameOf))].sort().map((name) => {
    const [app, exchange] = ["app", "exchange"].map(
      (source) => samples.find((it) => nameOf(it) === name && it.metric.source === source)?.value[1] ?? "not read",
    );
    return { text: `${name}: app ${app}, exchange ${exchange}`, isEqual: app === exchange };
  });
  const texts = sides.sort((a, b) => Number(a.isEqual) - Number(b.isEqual)).map(({ text }) => text);
  const rest = texts.length > MAX_NAMED_SIDES ? [`and ${texts.length - MAX_NAMED_SIDES} more`] : [];
  return [...texts.slice(0, MAX_NAMED_SIDES), ...rest].join("; ");
}

function workerStatus(
  owners: readonly PrometheusInstantSample[],
  workers: readonly PrometheusInstantSample[],
): CardStatus {
  const owner = owners.length === 1 ? owners[0].metric.worker_owner : "unknown";
  const detail = `Owner: ${owner}`;
  const active = workers
    .filter(({ value }) => Number(value[1]) > 0)
    .map(({ metric }) => metric.node ?? "an unknown node");
  if (active.length > 0) {
    const value = `Running on ${active.sort().join(" and ")}`;
    if (active.length > 1) return { level: "critical", value, detail: `${detail}. More than one worker is active` };
    if (owner === "nomad") return { level: "healthy", value, detail };
    if (owner === "unknown") return { level: "unknown", value, detail };
    return { level: "warning", value, detail: `${detail}. Nomad's worker has not stopped yet` };
  }
  if (owner === "legacy")
    return { level: "unknown", value: "Assigned to legacy", detail: `${detail}. Its worker is not monitored here` };
  if (owner === "nobody") return { level: "warning", value: "Stopped", detail };
  if (owner === "nomad" && workers.length > 0) return { level: "critical", value: "Not running", detail };
  return { level: "unknown", value: "No data", detail };
}

function nodesStatus(names: readonly string[], samples: readonly PrometheusInstantSample[]): CardStatus {
  const states = names.map((name) => {
    const sample = samples.find(({ metric }) => metric.node === name);
    return sample === undefined ? "unknown" : Number(sample.value[1]) > 0 ? "up" : "down";
  });
  return {
    level: states.includes("down") ? "critical" : states.includes("unknown") ? "unknown" : "healthy",
    value:
      samples.length === 0 ? "No data" : `${states.filter((state) => state === "up").length} of ${names.length} up`,
    detail: names.map((name, index) => `${name} ${states[index]}`).join(", "),
  };
}

/** Returns the status of the backup lag, which is critical above `limit` seconds. */
function backupLagStatus(limit: number, samples: readonly PrometheusInstantSample[]): CardStatus {
  const lag = Number(samples[0]?.value[1]);
  const detail = `Current RPO. Alert threshold: ${formatSeconds(limit)}`;
  if (!Number.isFinite(lag)) return { level: "unknown", value: "No data", detail };
  return { level: lag > limit ? "critical" : "healthy", value: formatSeconds(lag), detail };
}

/** Returns the worst restore rehearsal state among the backup repositories, and each repository's last success. */
function rehearsalStatus(samples: readonly PrometheusInstantSample[]): CardStatus {
  if (samples.length === 0) return { level: "unknown", value: "No data", detail: "Run gvfx status" };
  const successes = samples.map(
    ({ metric, value: [, at] }) => `${metric.repository} ${Number(at) > 0 ? formatTime(Number(at)) : "not yet"}`,
  );
  const detail = `Last success: ${successes.sort().join("; ")}`;
  const listRepositories = (state: string): string =>
    samples
      .flatMap(({ metric }) => (metric.state === state ? [metric.repository] : []))
      .sort()
      .join(", ");
  const [failed, overdue, pending] = ["failed", "overdue", "pending"].map(listRepositories);
  if (failed) return { level: "critical", value: `Failed: ${failed}`, detail };
  if (overdue) return { level: "warning", value: `Overdue: ${overdue}`, detail };
  if (pending) return { level: "unknown", value: `Not yet: ${pending}`, detail };
  return { level: "healthy", value: "Passed", detail };
}
