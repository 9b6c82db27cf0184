/** Measures and truncates the labels of the report's SVG timeline. */

/**
 * Width of an ordinary letter in pixels: the font size times the width-to-size ratio of the widest common system font.
 */
const LETTER_WIDTH = 11.5 * 0.64;

/** Estimates a text's width in pixels. Overestimates, because the reader's fonts are unknown. */
export function estimateTextWidth(text: string): number {
  return [...text].reduce((sum, character) => sum + relativeWidth(character), 0) * LETTER_WIDTH;
}

function relativeWidth(character: string): number {
  if (/[ijlt.,:;'|! ]/.test(character)) return 0.6;
  if (/[mwMW@%→…]/.test(character)) return 1.5;
  return /[A-Z]/.test(character) ? 1.15 : 1;
}

/** Truncates text with an ellipsis if it does not fit in `width` pixels. */
export function truncateToWidth(text: string, width: number): { text: string; whole?: string } {
  if (estimateTextWidth(text) <= width) return { text };
  let kept = [...text];
  while (kept.length > 1 && estimateTextWidth(`${kept.join("")}…`) > width) kept = kept.slice(0, -1);
  return { text: `${kept.join("")}…`, whole: text };
}
