/**
 * Doubles of what `restic snapshots --json` and the listing script print. Times are minutes after 2026-11-26T00:00Z.
 */
import { parseBackupListing, type BackupListing } from "../../../../scripts/data/restore/select/points-listing";

export const minute = (n: number): Date => new Date(Date.parse("2026-11-26T00:00:00Z") + n * 60_000);
export const id = (digit: string): string => digit.repeat(64);

export const snapshot = (digit: string, stored: number, tags: readonly string[] | null = ["gvfx"]): object => ({
  id: id(digit),
  time: minute(stored).toISOString(),
  hostname: "gvfx",
  tags,
});

/** Returns a base backup's snapshot, stored a minute after its earliest recovery point. `digit` is also its run id. */
export const base = (digit: string, stream: string, from: number): object =>
  snapshot(digit, from + 1, ["gvfx", `run:${digit}`, `stream:${stream}`, `from:${minute(from).toISOString()}`]);

export const streamSnapshot = (digit: string, stream: string, run: string, until: number): object =>
  snapshot(digit, until + 1, [
    "gvfx-stream",
    `stream:${stream}`,
    `base:${run}`,
    `until:${minute(until).toISOString()}`,
  ]);

export const live = (stream: string, run: string, until: number): string =>
  `live ${stream} ${run} 16 ${JSON.stringify({ time: minute(until), lsn: "0/3000000" })}`;

export const listing = (snapshots: readonly object[], ...lines: string[]): BackupListing =>
  parseBackupListing([...lines, "now 1795651200.5", `snapshots ${JSON.stringify(snapshots)}`], "server-2", "gvfx");
