/** Formats values and times for the metrics page. */
import type { Panel } from "../../contracts/dashboard";
import { formatBytes, formatDuration } from "../shared/format";

const DAY_FORMAT: Intl.DateTimeFormatOptions = { month: "short", day: "numeric" };
const MINUTE_FORMAT: Intl.DateTimeFormatOptions = { hour: "2-digit", minute: "2-digit", hourCycle: "h23" };
const SECOND_FORMAT: Intl.DateTimeFormatOptions = { ...MINUTE_FORMAT, second: "2-digit" };

/** Formats a Unix time in seconds as a local date and time. */
export const formatTime = (at: number): string =>
  new Date(at * 1000).toLocaleString(undefined, { ...DAY_FORMAT, ...SECOND_FORMAT });

/** Returns time-axis labels for evenly spaced Unix times, with enough precision to distinguish adjacent ticks. */
export function formatTimeAxisLabels(times: readonly number[]): string[] {
  const spacing = times[1] - times[0];
  const options = spacing >= 86_400 ? DAY_FORMAT : spacing < 60 ? SECOND_FORMAT : MINUTE_FORMAT;
  return times.map((at) => new Date(at * 1000).toLocaleString(undefined, options));
}

/** Formats a duration that is given in seconds, as Prometheus reports it. */
export const formatSeconds = (seconds: number): string =>
  formatDuration(seconds * 1_000, seconds > 0 && seconds < 1 ? "precise" : undefined);

export const FORMATTERS_BY_UNIT: Readonly<Record<Panel["unit"], (value: number) => string>> = {
  seconds: formatSeconds,
  days: (value) => `${Math.round(value)} d`,
  bytes: formatBytes,
  percent: (value) => `${value.toFixed(value < 10 ? 1 : 0)} %`,
  perSecond: (value) => `${value.toFixed(value < 10 ? 1 : 0)}/s`,
  count: (value) => String(Math.round(value)),
  yes: (value) => (value > 0 ? "yes" : "no"),
};
