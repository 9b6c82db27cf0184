/**
 * Computes the recovery points of a restic repository from the snapshot table that the `restic` task writes. See
 * constructs/jobs/backup/table.awk for the table's format.
 */

/** A row of the snapshot table: a base backup or a stream snapshot. Times are ISO 8601. */
export interface BackupSnapshotRow {
  kind?: string;
  run?: string;
  stream?: string;
  from?: string;
  until?: string;
  started?: string;
}

interface RecoverableRange {
  stream: string | undefined;
  from: string;
  until: string;
}

/** @param horizon latest valid time, in epoch ms. Later times date from before a clock reset, and are omitted. */
export function parseBackupSnapshotListing(table = "", horizon = Infinity): BackupSnapshotRow[] {
  const past = (time: string | undefined) => (Date.parse(time ?? "") > horizon ? undefined : time);
  return table
    .split("\n")
    .filter(Boolean)
    .map((line) => {
      const [, , kind, run, stream, from, until, started] = line
        .split(" ")
        .map((value) => (value === "-" ? undefined : value));
      return { kind, run, stream, from: past(from), until: past(until), started: past(started) };
    });
}

export function latestIsoTimestamp(times: readonly (string | undefined)[]): string | undefined {
  return times.filter((time) => time !== undefined).sort((a, b) => Date.parse(b) - Date.parse(a))[0];
}

/**
 * Returns the time range that each base backup can restore together with its stream snapshots. Ignores a stream
 * snapshot whose base backup is missing, because it cannot be restored.
 */
function recoverableRanges(snapshots: readonly BackupSnapshotRow[]): RecoverableRange[] {
  return snapshots.flatMap(({ kind, run, stream, from }) => {
    const until = latestIsoTimestamp(snapshots.filter((other) => other.run === run).map((other) => other.until));
    return kind === "base" && from && until ? [{ stream, from, until }] : [];
  });
}

export function newestRecoveryPoint(snapshots: readonly BackupSnapshotRow[]): string | undefined {
  return latestIsoTimestamp([
    ...snapshots.map(({ started }) => started),
    ...recoverableRanges(snapshots).map(({ until }) => until),
  ]);
}

/**
 * Returns the earliest time from which a backup stream can be restored without a gap up to its newest recovery point.
 */
export function findContinuousRecoveryWindowStart(
  snapshots: readonly BackupSnapshotRow[],
  stream: string,
): string | undefined {
  const [newest, ...older] = recoverableRanges(snapshots)
    .filter((range) => range.stream === stream)
    .sort((a, b) => Date.parse(b.from) - Date.parse(a.from));
  return older.reduce(
    (start, { from, until }) => (Date.parse(until) >= Date.parse(start) ? from : start),
    newest?.from,
  );
}
