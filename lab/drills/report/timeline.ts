/** Renders the timeline of one drill run as responsive inline SVG, showing when each worker process ran. */
import { truncateToWidth } from "./text-width";
import { html, rawHtml, type Html } from "../../../scripts/deploy/preview/page/html";
import { firstDisruptionTime, findWorkerOverlaps, findWorkerGaps } from "../analysis";
import { intervalLength, type TimeInterval } from "../analysis-intervals";
import { WORKER_JOB_VARIANTS, type DrillCaseRun, type DrillEvent, type WorkerJobVariant } from "../result";
import { LABEL_OFFSET_PX, placeDurationLabels, placeEventLabels } from "./labels";
import { assignTimelineLanes, workerNodeNames, type WorkerTimelineLane } from "./lanes";
import { formatPercent, TimeScale } from "./scale";
import { formatDurationMs } from "./format";

/** Height of a label row. This and the following sizes are in pixels. */
const LABEL_ROW_HEIGHT = 16;
const LANE_HEIGHT = 24;
const BAR_HEIGHT = 13;
const PHASE_BAR_HEIGHT = 4;
const DIMENSION_ROW_HEIGHT = 21;
const POLICY_BLOCK_GAP = 12;
const AXIS_HEIGHT = 24;
const NAMES_WIDTH = 132;
const POLICY_WIDTH = 46;
/** Minimum width of a bar that is labelled with its worker's number, as a fraction of the drawing's width. */
const MIN_NUMBERED_BAR_FRACTION = 0.035;

interface PolicyBlock {
  readonly policy: WorkerJobVariant;
  readonly top: number;
  readonly lanes: readonly WorkerTimelineLane[];
  /** The y coordinate below the timeline's last lane, where the markers for worker overlaps and gaps begin. */
  readonly bottom: number;
}

/**
 * Renders the timeline of one run.
 * @param id element id prefix, unique on the page
 */
export function timelineHtml(run: DrillCaseRun, id: string): Html {
  const scale = new TimeScale(run, firstDisruptionTime(run));
  const nodes = workerNodeNames(run);
  const events = run.events.toSorted((a, b) => a.at - b.at);
  const labels = placeEventLabels(events.map(({ at, what }) => ({ share: scale.toFraction(at), text: what })));
  const rows = 1 + Math.max(-1, ...labels.map(({ row }) => row));
  let y = rows * LABEL_ROW_HEIGHT + 6;
  const blocks = WORKER_JOB_VARIANTS.map((policy): PolicyBlock => {
    const lanes = assignTimelineLanes(policy, run, nodes);
    const block = { policy, top: y, lanes, bottom: y + lanes.length * LANE_HEIGHT };
    y = block.bottom + DIMENSION_ROW_HEIGHT + POLICY_BLOCK_GAP;
    return block;
  });
  const bottom = y - POLICY_BLOCK_GAP;
  const height = bottom + AXIS_HEIGHT;
  return html`<div class="timeline" role="group" tabindex="0" aria-label="Timeline of ${run.title}, repetition ${run.repetition}">
<svg class="lane-names" width="${NAMES_WIDTH}" height="${height}" aria-hidden="true">\
${blocks.map((block) => laneNamesSvg(block, run))}<text class="quiet" x="${NAMES_WIDTH - 10}" y="${bottom + 16}" \
text-anchor="end">seconds</text></svg>
<svg class="plot" width="100%" height="${height}" role="img" aria-labelledby="${id}-words">
<title id="${id}-words">${timelineAltText(run)}</title>
${faultSvg(run, scale, rows * LABEL_ROW_HEIGHT + 2, bottom)}${axisSvg(scale, rows * LABEL_ROW_HEIGHT + 2, bottom)}
${events.map((event, index) => eventLine(event, scale.x(event.at), (rows - labels[index].row) * LABEL_ROW_HEIGHT, bottom))}
${blocks.map((block) => blockSvg(block, run, scale))}
${events.map((event, index) => eventText(event, scale.x(event.at), (rows - labels[index].row) * LABEL_ROW_HEIGHT, labels[index]))}
</svg></div>`;
}

/** Returns the timeline's text alternative for screen readers. */
function timelineAltText(run: DrillCaseRun): string {
  return WORKER_JOB_VARIANTS.map((policy) => {
    const { overlapMs, longestGapMs, starts } = run.measures[policy];
    return `${policy}: overlap ${formatDurationMs(overlapMs)}, longest gap ${formatDurationMs(longestGapMs)}, ${starts} started`;
  }).join("; ");
}

function laneNamesSvg({ policy, top, lanes, bottom }: PolicyBlock, { measures }: DrillCaseRun): Html {
  const { overlapMs } = measures[policy];
  return html`<text class="policy" x="0" y="${top + 15}">${policy}</text>${lanes.map(({ node }, index) => {
    const { text, whole } = truncateToWidth(
      index > 0 && lanes[index - 1].node === node ? "at once" : node,
      NAMES_WIDTH - POLICY_WIDTH - 12,
    );
    return html`<text class="quiet" x="${NAMES_WIDTH - 10}" y="${top + index * LANE_HEIGHT + 15}" text-anchor="end">${text}${whole ? html`<title>${whole}</title>` : ""}</text>`;
  })}<text class="${overlapMs > 0 ? "twice" : "quiet"}" x="${NAMES_WIDTH - 10}" y="${bottom + 15}" text-anchor="end">overlap ${formatDurationMs(overlapMs)}</text>`;
}

/**
 * Shades the time from the first fault until the last one was reverted. A momentary fault is never reverted, and is not
 * shaded.
 */
function faultSvg({ events }: DrillCaseRun, scale: TimeScale, top: number, bottom: number): Html {
  const of = (wanted: DrillEvent["kind"]): number[] => events.filter(({ kind }) => kind === wanted).map(({ at }) => at);
  const [from, until] = [Math.min(...of("fault")), Math.max(...of("heal"))];
  if (!(until > from) || from === Infinity) return rawHtml("");
  return html`<rect class="fault" x="${scale.x(from)}" width="${scale.width(from, until)}" y="${top}" height="${bottom - top}"/>`;
}

function axisSvg(scale: TimeScale, top: number, bottom: number): Html {
  return html`<g class="axis"><line x1="0" x2="100%" y1="${bottom}" y2="${bottom}"/>${scale
    .marks()
    .map(({ at, text }) => {
      const share = scale.toFraction(at);
      const anchor = share < 0.02 ? "start" : share > 0.98 ? "end" : "middle";
      const label = html`<text x="${formatPercent(share)}" y="${bottom + 16}" text-anchor="${anchor}">${text}</text>`;
      return html`<line class="${text === "0" ? "zero" : "grid"}" x1="${formatPercent(share)}" x2="${formatPercent(share)}" y1="${top}" y2="${bottom + 4}"/>${label}`;
    })}</g>`;
}

function blockSvg(block: PolicyBlock, run: DrillCaseRun, scale: TimeScale): Html {
  const { policy, top, lanes, bottom } = block;
  const overlaps = findWorkerOverlaps(policy, run);
  return html`<g class="${policy}">${lanes.map((lane, index) => laneSvg(lane, policy, top + index * LANE_HEIGHT, run, scale))}${overlaps.map(
    (overlap) =>
      html`<rect class="overlap" x="${scale.x(overlap.from)}" width="${scale.width(overlap.from, overlap.to)}" \
y="${top}" height="${bottom - top - 2}"><title>${overlap.instances.join(" and ")}: \
${formatDurationMs(intervalLength(overlap))} at once</title></rect>`,
  )}${lanes.map((lane, index) => ordinalsSvg(lane, top + index * LANE_HEIGHT, overlaps, run, scale))}${dimensionsSvg(policy, run, scale, top, bottom + 11)}</g>
`;
}

function laneSvg(
  { stretches, phases }: WorkerTimelineLane,
  policy: WorkerJobVariant,
  top: number,
  run: DrillCaseRun,
  scale: TimeScale,
): Html {
  const phaseTop = top + 2 + BAR_HEIGHT + 1;
  const stretchBars = stretches.map(({ instance, from, to, ordinal }) => {
    const title = html`<title>${policy} ${ordinal}, ${instance}: ${spanText(Math.max(from, run.from), Math.min(to, run.to), scale)}</title>`;
    return html`<rect class="ran${ordinal % 2 ? "" : " even"}" x="${scale.x(from)}" width="${scale.width(from, to)}" y="${top + 2}" height="${BAR_HEIGHT}">${title}</rect>`;
  });
  const phaseBars = phases.map(({ from, to, phase, reason, allocation }) => {
    const title = html`<title>${phase}, allocation ${allocation}: ${spanText(from, to, scale)}${reason ? `; ${reason}` : ""}</title>`;
    return html`<rect class="phase ${phaseClass(phase)}" x="${scale.x(from)}" width="${scale.width(from, to)}" y="${phaseTop}" height="${PHASE_BAR_HEIGHT}">${title}</rect>`;
  });
  return html`<line class="lane" x1="0" x2="100%" y1="${top + 2 + BAR_HEIGHT}" y2="${top + 2 + BAR_HEIGHT}"/>${stretchBars}${phaseBars}`;
}

/** Renders the worker's number on each timeline bar that has room for it, clear of any overlap stripes. */
function ordinalsSvg(
  { stretches }: WorkerTimelineLane,
  top: number,
  overlaps: readonly TimeInterval[],
  run: DrillCaseRun,
  scale: TimeScale,
): Html {
  return html`${stretches.map(({ from, to, ordinal }) => {
    const start = Math.max(from, run.from);
    const clear = overlaps.find((overlap) => overlap.from <= start && start < overlap.to)?.to ?? start;
    return scale.toFraction(to) - scale.toFraction(clear) >= MIN_NUMBERED_BAR_FRACTION
      ? html`<text class="ordinal" x="${scale.x(clear)}" dx="5" y="${top + 12.5}">${ordinal}</text>`
      : "";
  })}`;
}

/** Returns a lease phase's CSS class: "standby", "active", or "between" for every transitional phase. */
function phaseClass(phase: string): string {
  return phase === "standby" || phase === "active" ? phase : "between";
}

function spanText(from: number, to: number, { zero }: TimeScale): string {
  return `${((from - zero) / 1_000).toFixed(1)} s to ${((to - zero) / 1_000).toFixed(1)} s`;
}

/**
 * Renders the timeline's duration markers for worker overlaps and gaps. Overlaps get label space first, then gaps, each
 * longest first. A label without room appears only in its marker's tooltip.
 */
function dimensionsSvg(policy: WorkerJobVariant, run: DrillCaseRun, scale: TimeScale, top: number, y: number): Html {
  const byLength = (intervals: readonly TimeInterval[]): TimeInterval[] =>
    intervals.toSorted((a, b) => intervalLength(b) - intervalLength(a));
  const all = [
    ...byLength(findWorkerOverlaps(policy, run)).map((interval) => ({
      ...interval,
      kind: "twice",
      text: `two at once ${formatDurationMs(intervalLength(interval))}`,
    })),
    ...byLength(findWorkerGaps(policy, run)).map((interval) => ({
      ...interval,
      kind: "gap",
      text: `none ${formatDurationMs(intervalLength(interval))}`,
    })),
  ];
  const texts = placeDurationLabels(
    all.map(({ from, to, text }) => ({ from: scale.toFraction(from), to: scale.toFraction(to), text })),
  );
  return html`${all.map(({ from, to, kind, text }, index) => {
    const [x1, x2] = [scale.x(from), scale.x(to)];
    const place = texts[index];
    const startEdge = html`<line class="edge" x1="${x1}" x2="${x1}" y1="${top}" y2="${y + 4}"/>`;
    const endEdge = html`<line class="edge" x1="${x2}" x2="${x2}" y1="${top}" y2="${y + 4}"/>`;
    const span = html`<line x1="${x1}" x2="${x2}" y1="${y}" y2="${y}"/>`;
    const startTick = html`<line x1="${x1}" x2="${x1}" y1="${y - 4}" y2="${y + 4}"/>`;
    const endTick = html`<line x1="${x2}" x2="${x2}" y1="${y - 4}" y2="${y + 4}"/>`;
    const label = place
      ? html`<text data-label x="${formatPercent(place.at)}" dx="${place.shift}" y="${y + 4}" text-anchor="${place.anchor}">${text}</text>`
      : "";
    const lines = html`${startEdge}${endEdge}${span}${startTick}${endTick}`;
    return html`<g class="dimension ${kind}"><title>${text}: ${spanText(from, to, scale)}</title>${lines}${label}</g>`;
  })}`;
}

function eventLine({ kind }: DrillEvent, x: string, y: number, bottom: number): Html {
  return html`<line class="event ${kind}" x1="${x}" x2="${x}" y1="${y - 8}" y2="${bottom}"/>`;
}

/** SVG paths that distinguish event kinds by shape as well as colour: a cross, an arrowhead, a plus and a ring. */
const EVENT_MARKER_PATHS: Readonly<Record<DrillEvent["kind"], string>> = {
  fault: "M-4-4L4 4M-4 4L4-4",
  action: "M-3-4.5L4 0L-3 4.5Z",
  heal: "M0-4.5V4.5M-4.5 0H4.5",
  seen: "M-3 0a3 3 0 1 0 6 0a3 3 0 1 0-6 0",
};

function eventText(
  { kind, what, at }: DrillEvent,
  x: string,
  y: number,
  { text, anchor }: { readonly text: string; readonly anchor: string },
): Html {
  const shift = anchor === "end" ? -LABEL_OFFSET_PX : LABEL_OFFSET_PX;
  const marker = html`<svg class="mark ${kind}" x="${x}" y="${y - 6}" overflow="visible"><path d="${EVENT_MARKER_PATHS[kind]}"/></svg>`;
  const title = html`<title>${what} (${Math.round(at)} ms on the machines' clock)</title>`;
  return html`${marker}<text data-label class="event-text" x="${x}" dx="${shift}" y="${y - 2}" text-anchor="${anchor}">${text}${title}</text>
`;
}
