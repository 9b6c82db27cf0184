/** Draws a metrics page panel's graph with uPlot. */
import type { Panel } from "../../contracts/dashboard";
import { FORMATTERS_BY_UNIT, formatTimeAxisLabels } from "./format";
import type { PrometheusRangeSeries, TimelineEvent, TimeWindow } from "./timeline";

/** Maximum width of one character of an axis label, in pixels. */
const AXIS_CHARACTER_WIDTH = 8;
const SERIES_COLOURS = [
  "#2f6fde",
  "#e07b00",
  "#2a9d55",
  "#c2367f",
  "#7a5cd6",
  "#0f97a8",
  "#9a7a00",
  "#c0492b",
  "#6b7688",
];

/**
 * Draws a panel's graph with its event markers and alert threshold, and shows the latest value in the panel's heading.
 * @param container element to draw in. Its previous sibling must be the panel's heading.
 */
export function drawGraph(
  { title, by, unit, limit }: Panel,
  seriesList: readonly PrometheusRangeSeries[],
  events: readonly TimelineEvent[],
  { from, to, step }: TimeWindow,
  container: HTMLElement,
): void {
  const times = Array.from({ length: Math.floor((to - from) / step) + 1 }, (_, index) => from + index * step);
  const nameOf = ({ metric }: PrometheusRangeSeries) => (by ? (metric[by] ?? "") : "value");
  const sorted = [...seriesList].sort((a, b) => nameOf(a).localeCompare(nameOf(b)));
  const names = sorted.map(nameOf);
  const rows = sorted.map(({ values }) => {
    const at = new Map(values.map(([time, value]) => [time, Number(value)]));
    // Draw missing and non-finite values as gaps. For example, the error ratio is NaN while there are no requests.
    return times.map((time) => at.get(time) ?? NaN).map((value) => (Number.isFinite(value) ? value : null));
  });
  container.previousElementSibling?.replaceChildren(`${title}: ${formatLatestValue(unit, names, rows)}`);
  container.replaceChildren();
  if (sorted.length === 0) {
    container.append(Object.assign(document.createElement("p"), { className: "nothing", textContent: "No data" }));
    return;
  }
  const format = FORMATTERS_BY_UNIT[unit];
  const style = getComputedStyle(document.documentElement);
  const axis = {
    stroke: style.getPropertyValue("--quiet"),
    grid: { stroke: style.getPropertyValue("--line"), width: 1 },
  };
  const stepped = unit === "yes" ? uPlot.paths.stepped?.({ align: 1 }) : undefined;
  const drawMarks = (graph: uPlot) => {
    const { ctx, bbox } = graph;
    ctx.save();
    ctx.lineWidth = devicePixelRatio;
    ctx.strokeStyle = style.getPropertyValue("--quiet");
    ctx.setLineDash([2, 4]);
    for (const { at } of events)
      if (at >= from && at <= to) drawLine(ctx, graph.valToPos(at, "x", true), bbox.top, 0, bbox.height);
    if (limit !== undefined && limit <= (graph.scales.y.max ?? 0)) {
      ctx.strokeStyle = style.getPropertyValue("--critical");
      ctx.setLineDash([8, 4]);
      drawLine(ctx, bbox.left, graph.valToPos(limit, "y", true), bbox.width, 0);
    }
    ctx.restore();
  };
  const options: uPlot.Options = {
    width: container.clientWidth,
    height: 160,
    // The right padding leaves room for half of the last time label.
    padding: [10, 30, 0, 0],
    cursor: { sync: { key: "time" } },
    // Include zero in the y axis, so that a small change does not look large.
    scales: {
      y: { range: (_, low, high) => (unit === "yes" ? [0, 1.2] : [Math.min(0, low), Math.max(high, 1) * 1.1]) },
    },
    axes: [
      { ...axis, size: 30, space: 70, values: (_, ticks) => formatTimeAxisLabels(ticks) },
      {
        ...axis,
        // Widen the axis for its longest label, such as "1 min 40 s".
        size: (_, labels) => 20 + AXIS_CHARACTER_WIDTH * Math.max(7, ...(labels ?? []).map(({ length }) => length)),
        ...(stepped ? { splits: () => [0, 1] } : {}),
        // Omit fractional ticks of a count, because rounding would give adjacent ticks the same label.
        values: (_, ticks) => ticks.map((tick) => (unit === "count" && !Number.isInteger(tick) ? "" : format(tick))),
      },
    ],
    series: [
      {},
      ...names.map((label, index) => ({
        label,
        stroke: SERIES_COLOURS[index % SERIES_COLOURS.length],
        width: 1.5,
        points: { size: 3 },
        value: (_: uPlot, value: number | null) => (value === null ? "" : format(value)),
        ...(stepped ? { paths: stepped } : {}),
      })),
    ],
    hooks: { draw: [drawMarks] },
  };
  new uPlot(options, [times, ...rows], container);
}

/**
 * Formats the worst of the series' latest values for a panel's heading. For a yes/no panel, lists the series whose
 * latest value is yes.
 */
function formatLatestValue(unit: Panel["unit"], names: readonly string[], rows: readonly (number | null)[][]): string {
  const latest = rows.flatMap((row) => row.at(-1) ?? []);
  if (latest.length === 0) return "unknown";
  if (unit === "yes") return names.filter((_, index) => rows[index].at(-1)).join(", ") || "none";
  return FORMATTERS_BY_UNIT[unit](unit === "days" ? Math.min(...latest) : Math.max(...latest));
}

function drawLine(ctx: CanvasRenderingContext2D, x: number, y: number, right: number, down: number): void {
  ctx.beginPath();
  ctx.moveTo(x, y);
  ctx.lineTo(x + right, y + down);
  ctx.stroke();
}
