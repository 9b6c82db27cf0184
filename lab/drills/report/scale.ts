/** The timeline's time axis. Positions are fractions of the drawing's width, so that it fits any window. */
import type { TimeInterval } from "../analysis-intervals";

/** Minimum width of the timeline, in pixels. Labels that do not overlap at this width do not at any larger one. */
export const MIN_TIMELINE_WIDTH_PX = 500;

/** Candidate intervals between axis marks, in milliseconds. */
const AXIS_STEPS_MS = [
  100, 200, 500, 1_000, 2_000, 5_000, 10_000, 15_000, 30_000, 60_000, 120_000, 300_000, 600_000, 1_800_000, 3_600_000,
];
/** Pixels reserved per axis label at the minimum width: enough for "−120" plus padding. */
const AXIS_LABEL_WIDTH_PX = 46;

export class TimeScale {
  /** @param zero the time shown as 0 s on the timeline's axis: that of the first fault or operator action */
  constructor(
    private readonly window: TimeInterval,
    readonly zero: number,
  ) {}

  /** Converts a time to a fraction of the width, clamped to the range 0 to 1. */
  toFraction(at: number): number {
    const length = this.window.to - this.window.from;
    return length <= 0 ? 0 : Math.min(1, Math.max(0, (at - this.window.from) / length));
  }

  /** Converts a time to an SVG x attribute, such as "12.345%". */
  x(at: number): string {
    return formatPercent(this.toFraction(at));
  }

  width(from: number, to: number): string {
    return formatPercent(this.toFraction(to) - this.toFraction(from));
  }

  /** Returns the axis marks at whole steps before and after zero, labelled in seconds. */
  marks(): { readonly at: number; readonly text: string }[] {
    const { from, to } = this.window;
    const step =
      AXIS_STEPS_MS.find((ms) => (to - from) / ms <= MIN_TIMELINE_WIDTH_PX / AXIS_LABEL_WIDTH_PX) ?? to - from;
    const marks: { at: number; text: string }[] = [];
    for (let at = this.zero + Math.ceil((from - this.zero) / step) * step; at <= to && step > 0; at += step) {
      const seconds = Math.round((at - this.zero) / 100) / 10;
      marks.push({ at, text: seconds < 0 ? `−${-seconds}` : String(seconds) });
    }
    return marks;
  }
}

export function formatPercent(share: number): string {
  return `${Math.round(share * 100_000) / 1_000}%`;
}
