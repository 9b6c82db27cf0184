/** Renders the platform's topology diagram as inline SVG. */
import { html, rawHtml, type Html } from "./page/html";
import { FLOW_COLOR_COUNT } from "./page/style";
import type { PlatformModel } from "./model";
import {
  TEXT_METRICS,
  type DiagramBox,
  type TopologyDrawing,
  type DiagramLabel,
  type FlowLineGroup,
} from "./topology/drawing";
import { layOutTopology, NARROW_LAYOUT, WIDE_LAYOUT } from "./topology/layout";

export type TopologyLayoutName = "wide" | "narrow";

/** Corner radius of the flow lines, in pixels. */
const CORNER_RADIUS = 5;

export function renderTopologySvg(model: PlatformModel, format: TopologyLayoutName): Html {
  const drawing = layOutTopology(model, format === "wide" ? WIDE_LAYOUT : NARROW_LAYOUT);
  const size = html`viewBox="0 0 ${drawing.width} ${drawing.height}" width="${drawing.width}" height="${drawing.height}"`;
  return html`<svg class="topology ${format}" ${size} role="img" aria-label="${ariaLabel(model)}">
${drawing.boxes.map(boxSvg)}
${wiresSvg(drawing)}
${drawing.labels.map(labelSvg)}
</svg>`;
}

function ariaLabel({ nodes, jobs, flows }: PlatformModel): string {
  return `${nodes.length} nodes, ${jobs.length} jobs and ${flows.length} flows between them; the tables below list them`;
}

function boxSvg({ id, x, y, width, height, style }: DiagramBox): Html {
  const position = html`x="${formatCoordinate(x)}" y="${formatCoordinate(y)}"`;
  const size = html`width="${formatCoordinate(width)}" height="${formatCoordinate(height)}"`;
  return html`<rect data-box="${id}" class="${style}" ${position} ${size} rx="${style === "people" || style === "outside" ? 14 : 7}"/>`;
}

function labelSvg({ in: box, x, y, text, whole, style, anchor }: DiagramLabel): Html {
  const position = html`x="${formatCoordinate(x)}" y="${formatCoordinate(y)}"`;
  const alignment = anchor && anchor !== "start" ? html` text-anchor="${anchor}"` : rawHtml("");
  const title = whole ? html`<title>${whole}</title>` : rawHtml("");
  return html`<text data-in="${box}" class="${style}" ${position} font-size="${TEXT_METRICS[style].size}"${alignment}>${text}${title}</text>`;
}

/**
 * Renders the flow lines. Vertical segments are drawn first, so that horizontal branches pass over those of other
 * lanes.
 */
function wiresSvg({ wires }: TopologyDrawing): Html {
  return html`<g class="wires">${wires.map((wire) => html`<path class="hue${wire.hue % FLOW_COLOR_COUNT}" d="${verticalSegmentPath(wire)}"/>`)}
${wires.flatMap((wire) => wire.ends.map((_end, index) => html`<path class="halo" d="${horizontalBranchPath(wire, index)}"/>`))}
${wires.map(
  (wire) => html`<g class="hue${wire.hue % FLOW_COLOR_COUNT}"><title>${wire.title}</title>\
${wire.ends.map((end, index) => html`<path d="${horizontalBranchPath(wire, index)}"/>${endMark(end)}`)}</g>`,
)}</g>`;
}

function verticalExtent({ ends }: FlowLineGroup): readonly [number, number] {
  const ys = ends.map((end) => end.y);
  return [Math.min(...ys), Math.max(...ys)];
}

function verticalSegmentPath(wire: FlowLineGroup): string {
  const [top, bottom] = verticalExtent(wire);
  return `M${formatCoordinate(wire.x)} ${formatCoordinate(top + CORNER_RADIUS)}V${formatCoordinate(bottom - CORNER_RADIUS)}`;
}

function horizontalBranchPath(wire: FlowLineGroup, index: number): string {
  const [top, bottom] = verticalExtent(wire);
  const { x, y } = wire.ends[index];
  if (y === top || y === bottom)
    return (
      `M${formatCoordinate(wire.x)} ${formatCoordinate(y === top ? y + CORNER_RADIUS : y - CORNER_RADIUS)}Q` +
      `${formatCoordinate(wire.x)} ${formatCoordinate(y)} ${formatCoordinate(wire.x + CORNER_RADIUS)} ` +
      `${formatCoordinate(y)}H${formatCoordinate(x)}`
    );
  return `M${formatCoordinate(wire.x)} ${formatCoordinate(y)}H${formatCoordinate(x)}`;
}

/** Renders the end of a flow line: an arrow at a callee, a dot at a caller. */
function endMark({ x, y, called }: FlowLineGroup["ends"][number]): Html {
  if (called) {
    const tip = html`${formatCoordinate(x + 4)} ${formatCoordinate(y)}`;
    return html`<path class="arrow" d="M${formatCoordinate(x - 3)} ${formatCoordinate(y - 3.5)}L${tip}L${formatCoordinate(x - 3)} ${formatCoordinate(y + 3.5)}Z"/>`;
  }
  return html`<circle cx="${formatCoordinate(x)}" cy="${formatCoordinate(y)}" r="2.6"/>`;
}

function formatCoordinate(n: number): string {
  return String(Math.round(n * 10) / 10);
}
