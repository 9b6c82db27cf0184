/** Entry point of the metrics page: runs the Prometheus queries defined in screen.json and renders the results. */
import type { Dashboard } from "../../contracts/dashboard";
import { formatSeconds, formatTime } from "./format";
import { drawGraph } from "./graph";
import { buildStatusCards, type PrometheusInstantSample } from "./state";
import {
  findTimelineEvents,
  computeQueryWindow,
  SCRAPE_INTERVAL_SECONDS,
  type PrometheusRangeSeries,
  type TimelineEvent,
  type TimeWindow,
} from "./timeline";

const TIME_RANGES: Readonly<Record<string, number>> = {
  "1h": 3600,
  "6h": 21_600,
  "24h": 86_400,
  "7d": 604_800,
  "30d": 2_592_000,
};
const GRAPH_POINTS = 300;
/**
 * Number of points in an event query. Close to Prometheus' limit of 11,000 per series, because an event may last only
 * one scrape interval.
 */
const EVENT_POINTS = 10_000;
const MAX_EVENTS = 12;
const REFRESH_INTERVAL_MS = 30_000;
/**
 * Timeout of a Prometheus request. Shorter than the refresh interval, so that a hung request does not leave stale data
 * on the page.
 */
const REQUEST_TIMEOUT_MS = 20_000;

async function requestPrometheus<Data>(path: string, parameters: Record<string, string> = {}): Promise<Data> {
  const response = await fetch(`../api/v1/${path}?${new URLSearchParams(parameters)}`, {
    signal: AbortSignal.timeout(REQUEST_TIMEOUT_MS),
  });
  const { status, data, error } = await response.json();
  if (status !== "success") throw new Error(error);
  return data;
}

const queryInstant = async (query: string): Promise<PrometheusInstantSample[]> =>
  (await requestPrometheus<{ result: PrometheusInstantSample[] }>("query", { query })).result;

const queryRange = async (query: string, { from, to, step }: TimeWindow): Promise<PrometheusRangeSeries[]> =>
  (
    await requestPrometheus<{ result: PrometheusRangeSeries[] }>("query_range", {
      query,
      start: String(from),
      end: String(to),
      step: String(step),
    })
  ).result;

function createElement(tag: string, className: string, ...children: (Node | string)[]): HTMLElement {
  const created = Object.assign(document.createElement(tag), { className });
  created.append(...children);
  return created;
}

const setChildren = (id: string, ...children: (Node | string)[]): void =>
  document.getElementById(id)?.replaceChildren(...children);

const createErrorItem = (error: unknown): HTMLElement =>
  createElement(
    "li",
    "critical",
    `Unknown: the query to Prometheus failed (${error instanceof Error ? error.message : error}). `,
    createElement("code", "", "gvfx status"),
  );

async function showState(): Promise<void> {
  const results = await Promise.all(
    Object.entries(dashboard.state.queries).map(async ([name, query]) => [
      name,
      await queryInstant(query).catch(() => []),
    ]),
  );
  const cards = buildStatusCards(dashboard.state, Object.fromEntries(results));
  setChildren(
    "state",
    ...cards.map(({ title, level, value, detail }) =>
      createElement(
        "article",
        `card ${level}`,
        createElement("h2", "", title),
        createElement("span", "level", level),
        createElement("p", "value", value),
        createElement("p", "detail", detail),
      ),
    ),
  );
}

async function showPages(): Promise<void> {
  const samples = await queryInstant(dashboard.pages);
  const items = samples
    .map(({ metric }) => metric)
    .filter(({ id }) => id)
    .sort((a, b) => `${a.severity} ${a.id}`.localeCompare(`${b.severity} ${b.id}`))
    .map(({ id, severity, summary, silenced_until: until }) => {
      const silence = until ? ` (silenced until ${formatTime(Date.parse(until) / 1000)})` : "";
      return createElement("li", severity, createElement("code", "", id), ` ${summary}${silence}`);
    });
  const [level, text] =
    samples.length > 0
      ? ["", "None. For all health checks, run "]
      : ["critical", "Unknown: the guardian does not report. Run "];
  setChildren(
    "alerts",
    ...(items.length > 0 ? items : [createElement("li", level, text, createElement("code", "", "gvfx status"))]),
  );
}

/** Lists the most recent events on the page, newest first. `events` must be sorted oldest first. */
function showEvents(events: readonly TimelineEvent[], { to, step }: TimeWindow): void {
  const items = events
    .slice(-MAX_EVENTS)
    .reverse()
    .map(({ at, until, ongoing, text }) => {
      const duration =
        until === undefined
          ? ""
          : ongoing
            ? ` (${formatSeconds(to - at)}, ongoing)`
            : ` (${formatSeconds(Math.max(until - at, step))})`;
      return createElement("li", "", createElement("time", "", formatTime(at)), ` ${text}${duration}`);
    });
  setChildren("events", ...(items.length > 0 ? items : [createElement("li", "", "None in this time range.")]));
}

/** Queries and renders the events and graphs of the last `range` seconds. */
async function showHistory(range: number): Promise<void> {
  const now = Date.now() / 1000;
  const eventWindow = computeQueryWindow({ now, range, points: EVENT_POINTS });
  const [[first], ...found] = await Promise.all([
    queryInstant(`min_over_time(min(timestamp(up{job="nomad"}))[${range}s:${SCRAPE_INTERVAL_SECONDS}s])`),
    ...dashboard.marks.map(async (mark) =>
      findTimelineEvents(mark, await queryRange(mark.expr, eventWindow), eventWindow),
    ),
  ]);
  const events = found.flat().sort((a, b) => a.at - b.at);
  const window = computeQueryWindow({ now, range, points: GRAPH_POINTS, firstSample: first && Number(first.value[1]) });
  const series = await Promise.all(panelContainers.map(({ panel }) => queryRange(panel.expr, window)));
  // Discard the results if the operator selected another range while the queries ran.
  if (range !== TIME_RANGES[selectedRange()]) return;
  showEvents(events, eventWindow);
  setChildren(
    "period",
    first ? `Data from ${formatTime(window.from)} to ${formatTime(window.to)}` : "No data in this time range",
  );
  panelContainers.forEach(({ panel, place: container }, index) =>
    drawGraph(panel, series[index], events, window, container),
  );
}

/** Replaces the event list with a query error, and empties the graphs. `range` is in seconds. */
function clearHistory(error: unknown, range: number): void {
  setChildren("events", createErrorItem(error));
  setChildren("period");
  const window = computeQueryWindow({ now: Date.now() / 1000, range, points: GRAPH_POINTS });
  for (const { panel, place: container } of panelContainers) drawGraph(panel, [], [], window, container);
}

/** Returns the time range selected by the URL fragment, as a key of TIME_RANGES. */
const selectedRange = (): string =>
  Object.hasOwn(TIME_RANGES, location.hash.slice(1)) ? location.hash.slice(1) : "6h";

async function refresh(): Promise<void> {
  const selected = selectedRange();
  setChildren(
    "ranges",
    ...Object.keys(TIME_RANGES).map((name) =>
      Object.assign(createElement("a", "", name), { href: `#${name}`, ariaCurrent: String(name === selected) }),
    ),
  );
  await Promise.all([
    showState(),
    showPages().catch((error) => setChildren("alerts", createErrorItem(error))),
    showHistory(TIME_RANGES[selected]).catch((error) => clearHistory(error, TIME_RANGES[selected])),
  ]);
  document.querySelector("main")?.setAttribute("aria-busy", "false");
}

const dashboard: Dashboard = await (await fetch("screen.json")).json();
document.title = `tv-goldviewfx, ${dashboard.environment}`;
setChildren("environment", document.title);
const sections = document.getElementById("sections") as HTMLElement;
const panelContainers = dashboard.sections.flatMap(({ title, panels }) => {
  const grid = createElement("div", "panels");
  sections.append(createElement("h2", "", title), grid);
  return panels.map((panel) => {
    const container = createElement("div", "");
    grid.append(createElement("article", "panel", createElement("h3", "", panel.title), container));
    return { panel, place: container };
  });
});
addEventListener("hashchange", refresh);
let width = 0;
// Refresh on page load and when the width changes. Ignore height changes, which drawing the graphs causes.
new ResizeObserver(([{ contentRect }]) => {
  if (contentRect.width === width) return;
  width = contentRect.width;
  void refresh();
}).observe(sections);
setInterval(refresh, REFRESH_INTERVAL_MS);
