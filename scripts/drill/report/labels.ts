/** Lays out timeline labels so that they do not overlap at the drawing's minimum width, and therefore at any width. */
import { fitted, textWidth } from "../../deploy/preview/topology/drawing";
import { LEAST_WIDTH } from "./scale";

/** Distance between a line and its label, in pixels. */
export const BESIDE = 7;
/** Minimum distance between two labels, in pixels. */
const AIR = 6;

export type Anchor = "start" | "middle" | "end";

export interface Placed {
  readonly text: string;
  /** The full text, if `text` was truncated. */
  readonly whole?: string;
  readonly anchor: Anchor;
  /** Label row, where 0 is nearest to the lanes. */
  readonly row: number;
}

interface Taken extends Placed {
  readonly x: number;
  readonly left: number;
  readonly right: number;
}

/**
 * Assigns each event's label to a row above the lanes: beside the top of the event's line, and high enough that no
 * other line crosses it. `share` is the line's position as a fraction of the width.
 */
export function labelRows(events: readonly { readonly share: number; readonly text: string }[]): Placed[] {
  const taken: Taken[] = [];
  const placed = new Map<number, Placed>();
  const fromRight = events
    .map((event, index) => ({ ...event, index }))
    .sort((a, b) => b.share - a.share || b.index - a.index);
  for (const { share, text, index } of fromRight) {
    const candidates = sides(share * LEAST_WIDTH, text);
    const clear = candidates.flatMap((label) => lowestRow(label, taken, crosses)).sort((a, b) => a.row - b.row)[0];
    // Labels near the edges may have no clear row. A line then passes behind one of them, whose halo keeps it readable.
    const chosen = clear ?? lowestRow(candidates[0], taken, () => false)[0];
    taken.push(chosen);
    placed.set(index, chosen);
  }
  return events.map((_event, index) => placed.get(index)!);
}

/**
 * Positions a label to the right of its line if it fits, otherwise to the left. Truncates it if neither side has room.
 */
function sides(x: number, text: string): Omit<Taken, "row">[] {
  const width = textWidth(text, "detail");
  const right = { text, anchor: "start", x, left: x, right: x + BESIDE + width } as const;
  const left = { text, anchor: "end", x, left: x - BESIDE - width, right: x } as const;
  if (right.right <= LEAST_WIDTH) return [right];
  if (left.left >= 0) return [left];
  const room = Math.max(x, LEAST_WIDTH - x) - BESIDE;
  const cut = fitted(text, room, "detail");
  return [x > LEAST_WIDTH / 2 ? { ...left, ...cut, left: 0 } : { ...right, ...cut, right: LEAST_WIDTH }];
}

function lowestRow(
  label: Omit<Taken, "row">,
  taken: readonly Taken[],
  inTheWay: (one: Taken, other: Taken) => boolean,
): Taken[] {
  for (let row = 0; row <= taken.length; row += 1) {
    const here = { ...label, row };
    if (
      !taken.some(
        (other) => (other.row === row && covers(here, other)) || inTheWay(here, other) || inTheWay(other, here),
      )
    )
      return [here];
  }
  return [];
}

function covers(one: Pick<Taken, "left" | "right">, other: Pick<Taken, "left" | "right">): boolean {
  return one.left < other.right + AIR && other.left < one.right + AIR;
}

/** Returns whether the vertical line below label `one` passes through label `other`. */
function crosses(one: Taken, other: Taken): boolean {
  return one.row > other.row && one.x > other.left - 2 && one.x < other.right + 2;
}

export interface Dimension {
  /** Start of the dimension line, as a fraction of the width like `to`. */
  readonly from: number;
  readonly to: number;
  readonly text: string;
}

export interface PlacedDimension {
  /** Position as a fraction of the width. */
  readonly at: number;
  /** Horizontal offset from `at`, in pixels. */
  readonly shift: number;
  readonly anchor: Anchor;
}

/**
 * Places the labels of dimension lines in one row, giving earlier ones priority. A label without room yields undefined.
 */
export function dimensionTexts(dimensions: readonly Dimension[]): (PlacedDimension | undefined)[] {
  const taken: { left: number; right: number }[] = [];
  return dimensions.map(({ from, to, text }) => {
    const width = textWidth(text, "detail");
    const place = (at: number, shift: number, anchor: Anchor) => {
      const left = at * LEAST_WIDTH + shift - { start: 0, middle: width / 2, end: width }[anchor];
      return { at, shift, anchor, left, right: left + width };
    };
    const choices = [place(to, BESIDE, "start"), place(from, -BESIDE, "end")];
    if ((to - from) * LEAST_WIDTH >= width + 2 * AIR + 8) choices.unshift(place((from + to) / 2, 0, "middle"));
    const chosen = choices.find(
      (choice) => choice.left >= 0 && choice.right <= LEAST_WIDTH && !taken.some((other) => covers(choice, other)),
    );
    if (!chosen) return undefined;
    taken.push(chosen);
    return { at: chosen.at, shift: chosen.shift, anchor: chosen.anchor };
  });
}
