/** Data types and text measurement for the topology diagram: boxes, labels, and wires (the lines that show flows). */

export interface DiagramBox {
  readonly id: string;
  readonly x: number;
  readonly y: number;
  readonly width: number;
  readonly height: number;
  /** The box's CSS class. A `frame` is invisible, and only bounds its labels. */
  readonly style: "node" | "witness" | "job" | "copy" | "floating" | "people" | "outside" | "frame";
}

export interface DiagramLabel {
  /** Id of the box that must contain the label. */
  readonly in: string;
  readonly x: number;
  /** The y coordinate of the text's baseline. */
  readonly y: number;
  readonly text: string;
  /** The full text, if `text` was truncated. */
  readonly whole?: string;
  readonly style: TextStyle;
  readonly anchor?: "start" | "middle" | "end";
}

export type TextStyle = "name" | "detail" | "port";

/**
 * Metrics of each text style: font size in pixels, and an ordinary letter's width as a fraction of that size, for the
 * widest common system font.
 */
export const TEXT_METRICS: Readonly<
  Record<TextStyle, { readonly size: number; readonly letter: number; readonly monospaced: boolean }>
> = {
  name: { size: 12.5, letter: 0.72, monospaced: false },
  detail: { size: 11.5, letter: 0.64, monospaced: false },
  port: { size: 11, letter: 0.605, monospaced: true },
};

/** The flow lines of one lane: a vertical line at `x`, with a branch to each caller and callee. */
export interface FlowLineGroup {
  /** Index into the color palette. */
  readonly hue: number;
  readonly title: string;
  readonly x: number;
  readonly ends: readonly FlowLineEnd[];
}

export interface FlowLineEnd {
  /** The x coordinate at which the line meets its row. */
  readonly x: number;
  readonly y: number;
  readonly called: boolean;
}

export interface TopologyDrawing {
  readonly width: number;
  readonly height: number;
  readonly boxes: readonly DiagramBox[];
  readonly labels: readonly DiagramLabel[];
  readonly wires: readonly FlowLineGroup[];
}

/** Estimates a text's width in pixels. Overestimates, because the reader's fonts are unknown. */
export function estimateTextWidth(text: string, style: TextStyle): number {
  const { size, letter, monospaced } = TEXT_METRICS[style];
  return [...text].reduce((sum, character) => sum + (monospaced ? 1 : relativeWidth(character)), 0) * size * letter;
}

function relativeWidth(character: string): number {
  if (/[ijlt.,:;'|! ]/.test(character)) return 0.6;
  if (/[mwMW@%→…]/.test(character)) return 1.5;
  return /[A-Z]/.test(character) ? 1.15 : 1;
}

/** Truncates text with an ellipsis if it does not fit in `width` pixels. */
export function truncateToWidth(text: string, width: number, style: TextStyle): Pick<DiagramLabel, "text" | "whole"> {
  if (estimateTextWidth(text, style) <= width) return { text };
  let kept = [...text];
  while (kept.length > 1 && estimateTextWidth(`${kept.join("")}…`, style) > width) kept = kept.slice(0, -1);
  return { text: `${kept.join("")}…`, whole: text };
}

/** Splits text into at most two lines. The second line may exceed `width`, and is truncated when it is drawn. */
export function splitIntoTwoLines(text: string, width: number, style: TextStyle): string[] {
  const words = text.split(" ");
  let first = words.length;
  while (first > 1 && estimateTextWidth(words.slice(0, first).join(" "), style) > width) first -= 1;
  return first === words.length ? [text] : [words.slice(0, first).join(" "), words.slice(first).join(" ")];
}
