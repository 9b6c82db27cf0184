/** Formats durations and sizes for the CLI, alerts, logs and the metrics page. */
import prettyBytes from "pretty-bytes";
import prettyMs from "pretty-ms";

/**
 * Formats a duration in at most two units, for example "4.2 s", "3 min 12 s" or "2 d".
 * @param style "precise" is for measurements: it uses only milliseconds and seconds, as in "240 ms" or "86.5 s"
 */
export function formatDuration(ms: number, style?: "precise"): string {
  if (style === "precise" && Math.round(ms) < 1_000) return `${Math.round(ms)} ms`;
  if (style === "precise" || ms < 60_000 || !Number.isFinite(ms)) return `${(ms / 1_000).toFixed(1)} s`;
  return prettyMs(ms, { unitCount: 2, hideYear: true, hideSeconds: ms >= 3_600_000, secondsDecimalDigits: 0 })
    .replace("m", "min")
    .replace(/[a-z]+/g, " $&");
}

/** Formats a size in the binary units of the environment file, for example "230 MiB" or "4.66 GiB". */
export function formatBytes(bytes: number): string {
  return Number.isFinite(bytes) ? prettyBytes(Math.round(bytes), { binary: true }) : `${bytes} B`;
}
