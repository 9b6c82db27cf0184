/** Formats values and times for the dashboard. */

/** @type {readonly (readonly [string, number])[]} */
const UNITS = [["d", 86_400], ["h", 3600], ["min", 60], ["s", 1]];

/** @param {number} seconds @returns {string} in its two largest units */
export function formatDuration(seconds) {
  if (seconds > 0 && seconds < 1) return `${Math.round(seconds * 1000)} ms`;
  const whole = Math.round(seconds);
  const first = UNITS.findIndex(([, size]) => whole >= size);
  if (first < 0) return "0 s";
  const [[unit, size], next] = UNITS.slice(first);
  const rest = next ? Math.floor((whole % size) / next[1]) : 0;
  return `${Math.floor(whole / size)} ${unit}${rest > 0 ? ` ${rest} ${next[0]}` : ""}`;
}

/** @type {Intl.DateTimeFormatOptions} */
const DAY = { month: "short", day: "numeric" };
/** @type {Intl.DateTimeFormatOptions} */
const MINUTE = { hour: "2-digit", minute: "2-digit", hourCycle: "h23" };
/** @type {Intl.DateTimeFormatOptions} */
const SECOND = { ...MINUTE, second: "2-digit" };

/** @param {number} at Unix time @returns {string} */
export const formatTime = (at) => new Date(at * 1000).toLocaleString(undefined, { ...DAY, ...SECOND });

/** @param {readonly number[]} times evenly spaced @returns {string[]} axis labels, precise enough to differ */
export function formatTicks(times) {
  const spacing = times[1] - times[0];
  const options = spacing >= 86_400 ? DAY : spacing < 60 ? SECOND : MINUTE;
  return times.map((at) => new Date(at * 1000).toLocaleString(undefined, options));
}

/** @type {Readonly<Record<import("../../constructs/metrics/screen").Panel["unit"], (value: number) => string>>} */
export const FORMATS = {
  seconds: formatDuration,
  days: (value) => `${Math.round(value)} d`,
  bytes: (value) => (value < 2 ** 30 ? `${Math.round(value / 2 ** 20)} MiB` : `${(value / 2 ** 30).toFixed(1)} GiB`),
  percent: (value) => `${value.toFixed(value < 10 ? 1 : 0)} %`,
  perSecond: (value) => `${value.toFixed(value < 10 ? 1 : 0)}/s`,
  count: (value) => String(Math.round(value)),
  yes: (value) => (value > 0 ? "yes" : "no"),
};
