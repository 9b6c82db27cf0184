/**
 * Forecasts when a disk will be full, from its peak usage in each backup cycle. Comparing peaks filters out the
 * periodic rise and fall caused by the backup stream, temporary copies, restore rehearsals and pruning. Shared by
 * runtime/backup/disk-recorder.ts, the guardian and `gvfx status`.
 */
import { DISKS, type Disk, type DiskUsage } from "../../contracts/disk-usage";
import { parsePastTime } from "./clock-skew";
import { tryParseJson } from "./http";
import { formatBytes } from "./format";

export const HOUR_MS = 3_600_000;
const DAY_MS = 86_400_000;
/** Sudden growth is reported only if it fills the disk within this many days. Slower growth may be a data import. */
const SUDDEN_GROWTH_DAYS = 2;
/**
 * Finished backup cycles needed for a forecast. The peak disk usage of six cycles gives five differences, so one
 * remains after two outliers are dropped from each end.
 */
const MIN_CYCLES = 6;
/** Number of finished backup cycles whose peak disk usage is kept. More would make the forecast slower to adapt. */
const KEPT_CYCLES = 9;
/** Outliers dropped from each end of the sorted disk usage changes. A data import can span two backup cycles. */
const OUTLIERS = 2;
/** Age at which a disk usage measurement is stale. A new one is published every five minutes. */
const STALE_AFTER_MS = 15 * 60_000;

export const DISK_FULL_ALERT_WITHIN_DAYS = 14;
export const DISK_FULL_FIX_HINT =
  "set or shorten marketDataRetention, or enlarge the disk (docs/guides/maintenance.md#disk-space)";
export const DISK_DISPLAY_NAMES = { data: "Postgres and object store volumes", backup: "backup volume" } as const;

export interface DiskLimits {
  /**
   * The node that has the disk. The guardian leaves this unset, because the guardian is not redeployed when the data
   * moves to another node.
   */
  readonly node?: string;
  /** Disk space that must remain free at peak usage. */
  readonly reserveBytes: number;
  /** Free space below which the disk counts as full, even without enough measurements for a forecast. */
  readonly minFreeBytes: number;
}

export interface DiskTrend {
  readonly disk: Disk;
  readonly node: string;
  readonly state: "unmeasured" | "not-enough-history" | "steady" | "growing" | "full";
  readonly freeBytes?: number;
  readonly growthBytesPerDay?: number;
  /** Whole days until only `reserveBytes` are free at peak usage. Set in the states `growing` and `full`. */
  readonly daysUntilFull?: number;
  readonly text: string;
}

/** Parses an item of the disk usage variable. Returns undefined if it is missing, invalid, or from another node. */
export function parseDiskUsage(text: string | undefined, node: string): DiskUsage | undefined {
  const usage = tryParseJson<DiskUsage>(text ?? "");
  const isValid =
    usage?.node === node &&
    [usage.totalBytes, usage.freeBytes].every(Number.isFinite) &&
    [usage.peaks, usage.hourlyPeaks ?? []].every(
      (peaks) => Array.isArray(peaks) && peaks.every((peak) => Number.isFinite(peak?.[0]) && Number.isFinite(peak[1])),
    );
  return isValid ? usage : undefined;
}

/** Adds a measurement to the peak disk usage per backup cycle. Drops future-dated peaks, left by a clock change. */
export function updatePeakDiskUsage(
  peaks: DiskUsage["peaks"],
  usedBytes: number,
  now: number,
  cycleMs: number,
): DiskUsage["peaks"] {
  const cycle = now - (now % cycleMs);
  const peak = Math.max(usedBytes, peaks.find(([start]) => start === cycle)?.[1] ?? 0);
  return [...peaks.filter(([start]) => start < cycle).slice(-KEPT_CYCLES), [cycle, peak]];
}

export function assessDiskTrends(
  items: Readonly<Partial<Record<Disk, string>>>,
  limits: Readonly<Record<Disk, DiskLimits>>,
  now: number,
): DiskTrend[] {
  return DISKS.map((disk) => {
    const node = limits[disk].node ?? tryParseJson<DiskUsage>(items[disk] ?? "")?.node ?? `the ${disk} node`;
    return { disk, node, ...forecastDisk(parseDiskUsage(items[disk], node), limits[disk], now) };
  });
}

export const isDiskFullSoon = ({ daysUntilFull = Infinity }: DiskTrend): boolean =>
  daysUntilFull <= DISK_FULL_ALERT_WITHIN_DAYS;

export const describeDiskTrend = ({ disk, node, text }: DiskTrend): string =>
  `${DISK_DISPLAY_NAMES[disk]} on ${node}: ${text}`;

function forecastDisk(
  usage: DiskUsage | undefined,
  { reserveBytes, minFreeBytes }: DiskLimits,
  now: number,
): Omit<DiskTrend, "disk" | "node"> {
  if (!usage) return { state: "unmeasured", text: "not measured yet" };
  const { totalBytes, freeBytes, measuredAt, peaks } = usage;
  if (!(now - parsePastTime(measuredAt, now) <= STALE_AFTER_MS))
    return { state: "unmeasured", text: `no current measurement; the last is dated ${measuredAt}` };
  const free = `${formatBytes(freeBytes)} free`;
  if (freeBytes < minFreeBytes) return { state: "full", freeBytes, daysUntilFull: 0, text: `full (${free})` };
  // Use the higher peak of the last two backup cycles, because the current cycle may not have peaked yet.
  const freeAtPeak = Math.max(0, totalBytes - Math.max(...peaks.slice(-2).map(([, used]) => used)));
  const sudden = findSuddenGrowth(usage, freeBytes - reserveBytes, freeAtPeak - reserveBytes);
  if (sudden) {
    const rate = `${formatBytes(sudden.growthBytesPerDay)} a day`;
    const text = `full within ${sudden.daysUntilFull + 1} d at the recent ${rate} (${free})`;
    return { ...sudden, state: "growing", freeBytes, text };
  }
  const finished = peaks.slice(0, -1);
  if (finished.length < MIN_CYCLES)
    return { state: "not-enough-history", freeBytes, text: `not enough history for a forecast (${free})` };

  const growthBytesPerDay = estimateDailyGrowth(finished);
  const known = { freeBytes, growthBytesPerDay };
  const space = `${free}, ${formatBytes(freeAtPeak)} at the last peak, ${formatBytes(reserveBytes)} reserved`;
  if (freeAtPeak <= reserveBytes)
    return { ...known, state: "full", daysUntilFull: 0, text: `full at the last peak (${space})` };
  if (growthBytesPerDay <= 0) return { ...known, state: "steady", text: `not growing (${space})` };
  const daysUntilFull = Math.floor((freeAtPeak - reserveBytes) / growthBytesPerDay);
  const when = daysUntilFull > 365 ? "over a year" : `${daysUntilFull} d at ${formatBytes(growthBytesPerDay)} a day`;
  return { ...known, state: "growing", daysUntilFull, text: `full in ${when} (${space})` };
}

/** Detects growth too recent for the daily trend to show: over the last hours, or in two backup cycles in a row. */
function findSuddenGrowth(
  { peaks, hourlyPeaks = [] }: DiskUsage,
  roomNow: number,
  roomAtPeak: number,
): { growthBytesPerDay: number; daysUntilFull: number } | undefined {
  const hours = hourlyPeaks.slice(0, -1);
  const [unfinished = 0, last = 0, beforeLast = 0] = listDailyRates(peaks).reverse();
  return [
    [hours.length < MIN_CYCLES ? 0 : estimateDailyGrowth(hours), roomNow],
    [Math.min(last, Math.max(unfinished, beforeLast)), roomAtPeak],
  ]
    .filter(([rate]) => rate > 0)
    .map(([rate, room]) => ({ growthBytesPerDay: rate, daysUntilFull: Math.max(0, Math.floor(room / rate)) }))
    .find(({ daysUntilFull }) => daysUntilFull < SUDDEN_GROWTH_DAYS);
}

const listDailyRates = (peaks: DiskUsage["peaks"]): number[] =>
  peaks
    .slice(1)
    .map(([start, used], previous) => (used - peaks[previous][1]) / ((start - peaks[previous][0]) / DAY_MS));

/** Returns the trimmed mean of the changes between consecutive peaks, in bytes per day. */
function estimateDailyGrowth(peaks: DiskUsage["peaks"]): number {
  const rates = listDailyRates(peaks)
    .sort((a, b) => a - b)
    .slice(OUTLIERS, -OUTLIERS);
  return Math.round(rates.reduce((sum, rate) => sum + rate, 0) / rates.length);
}
