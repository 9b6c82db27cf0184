/** Simulates the hourly measurements of a disk. */
import type { DiskUsage } from "../../../contracts/disk-usage";
import { updatePeakDiskUsage } from "../../../runtime/shared/disk-trend";

export const [GIB, HOUR, DAY] = [2 ** 30, 3_600_000, 86_400_000];
export const START = Date.parse("2026-01-01T00:00:00Z");

/** Returns the item of the disk usage variable after `days`. `usedGib` takes fractional days since START. */
export function simulateDisk(node: string, days: number, usedGib: (day: number) => number, totalGib = 100): string {
  let peaks: DiskUsage["peaks"] = [];
  let hourlyPeaks = peaks;
  for (let hour = 0; hour <= days * 24; hour += 1) {
    peaks = updatePeakDiskUsage(peaks, usedGib(hour / 24) * GIB, START + hour * HOUR, DAY);
    hourlyPeaks = updatePeakDiskUsage(hourlyPeaks, usedGib(hour / 24) * GIB, START + hour * HOUR, HOUR);
  }
  const measuredAt = new Date(START + days * DAY).toISOString();
  return JSON.stringify({
    node,
    measuredAt,
    totalBytes: totalGib * GIB,
    freeBytes: (totalGib - usedGib(days)) * GIB,
    peaks,
    hourlyPeaks,
  });
}
