/** Lays out timeline labels so that they do not overlap at the drawing's minimum width, and therefore at any width. */
import { truncateToWidth, estimateTextWidth } from "./text-width";
import { MIN_TIMELINE_WIDTH_PX } from "./scale";

/** Distance between an event's vertical line on the timeline and the event's label, in pixels. */
export const LABEL_OFFSET_PX = 7;
/** Minimum distance between two labels, in pixels. */
const LABEL_GAP_PX = 6;

export type SvgTextAnchor = "start" | "middle" | "end";

interface PlacedLabel {
  readonly text: string;
  /** The full text, if `text` was truncated. */
  readonly whole?: string;
  readonly anchor: SvgTextAnchor;
  /** The row above the timeline in which the label is drawn. Row 0 is the lowest. */
  readonly row: number;
}

interface LabelBox extends PlacedLabel {
  readonly x: number;
  readonly left: number;
  readonly right: number;
}

/**
 * Assigns each event's label to a row above the timeline's lanes: beside the top of the event's vertical line, and high
 * enough that no other line crosses the label. An event's `share` is its position as a fraction of the timeline's
 * width.
 */
export function placeEventLabels(events: readonly { readonly share: number; readonly text: string }[]): PlacedLabel[] {
  const taken: LabelBox[] = [];
  const placed = new Map<number, PlacedLabel>();
  const fromRight = events
    .map((event, index) => ({ ...event, index }))
    .sort((a, b) => b.share - a.share || b.index - a.index);
  for (const { share, text, index } of fromRight) {
    const candidates = candidatePositions(share * MIN_TIMELINE_WIDTH_PX, text);
    const clear = candidates
      .flatMap((label) => placeInLowestFreeRow(label, taken, lineCrossesLabel))
      .sort((a, b) => a.row - b.row)[0];
    // Near the drawing's edges, an event line may cross the label in every row. The line then passes behind the label,
    // whose halo keeps it readable.
    const chosen = clear ?? placeInLowestFreeRow(candidates[0], taken, () => false)[0];
    taken.push(chosen);
    placed.set(index, chosen);
  }
  return events.map((_event, index) => placed.get(index)!);
}

/**
 * Positions a label to the right of its event's vertical line if it fits, otherwise to the left. Truncates the label if
 * neither side has room.
 */
function candidatePositions(x: number, text: string): Omit<LabelBox, "row">[] {
  const width = estimateTextWidth(text);
  const right = { text, anchor: "start", x, left: x, right: x + LABEL_OFFSET_PX + width } as const;
  const left = { text, anchor: "end", x, left: x - LABEL_OFFSET_PX - width, right: x } as const;
  if (right.right <= MIN_TIMELINE_WIDTH_PX) return [right];
  if (left.left >= 0) return [left];
  const room = Math.max(x, MIN_TIMELINE_WIDTH_PX - x) - LABEL_OFFSET_PX;
  const cut = truncateToWidth(text, room);
  return [
    x > MIN_TIMELINE_WIDTH_PX / 2 ? { ...left, ...cut, left: 0 } : { ...right, ...cut, right: MIN_TIMELINE_WIDTH_PX },
  ];
}

function placeInLowestFreeRow(
  label: Omit<LabelBox, "row">,
  taken: readonly LabelBox[],
  inTheWay: (one: LabelBox, other: LabelBox) => boolean,
): LabelBox[] {
  for (let row = 0; row <= taken.length; row += 1) {
    const here = { ...label, row };
    if (
      !taken.some(
        (other) =>
          (other.row === row && overlapsHorizontally(here, other)) || inTheWay(here, other) || inTheWay(other, here),
      )
    )
      return [here];
  }
  return [];
}

function overlapsHorizontally(one: Pick<LabelBox, "left" | "right">, other: Pick<LabelBox, "left" | "right">): boolean {
  return one.left < other.right + LABEL_GAP_PX && other.left < one.right + LABEL_GAP_PX;
}

/** Returns whether the vertical line below label `one` passes through label `other`. */
function lineCrossesLabel(one: LabelBox, other: LabelBox): boolean {
  return one.row > other.row && one.x > other.left - 2 && one.x < other.right + 2;
}

interface DurationMarker {
  /**
   * Start of the timeline marker for a period in which two workers or none ran, as a fraction of the timeline's width.
   * `to` has the same unit.
   */
  readonly from: number;
  readonly to: number;
  readonly text: string;
}

interface PlacedDurationLabel {
  /** The label's horizontal position, as a fraction of the timeline's width. */
  readonly at: number;
  /** Horizontal offset from `at`, in pixels. */
  readonly shift: number;
  readonly anchor: SvgTextAnchor;
}

/**
 * Places the labels of the timeline's overlap and gap markers in one row, giving earlier ones priority. A label without
 * room yields undefined.
 */
export function placeDurationLabels(dimensions: readonly DurationMarker[]): (PlacedDurationLabel | undefined)[] {
  const taken: { left: number; right: number }[] = [];
  return dimensions.map(({ from, to, text }) => {
    const width = estimateTextWidth(text);
    const place = (at: number, shift: number, anchor: SvgTextAnchor) => {
      const left = at * MIN_TIMELINE_WIDTH_PX + shift - { start: 0, middle: width / 2, end: width }[anchor];
      return { at, shift, anchor, left, right: left + width };
    };
    const choices = [place(to, LABEL_OFFSET_PX, "start"), place(from, -LABEL_OFFSET_PX, "end")];
    if ((to - from) * MIN_TIMELINE_WIDTH_PX >= width + 2 * LABEL_GAP_PX + 8)
      choices.unshift(place((from + to) / 2, 0, "middle"));
    const chosen = choices.find(
      (choice) =>
        choice.left >= 0 &&
        choice.right <= MIN_TIMELINE_WIDTH_PX &&
        !taken.some((other) => overlapsHorizontally(choice, other)),
    );
    if (!chosen) return undefined;
    taken.push(chosen);
    return { at: chosen.at, shift: chosen.shift, anchor: chosen.anchor };
  });
}
