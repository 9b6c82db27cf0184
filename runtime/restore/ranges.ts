/** Pure functions that compute the time ranges recoverable from a repository and the live streams. */
import { compareClockStepsByLsn, type BackwardClockStep } from "./clock-step";
import type { BackupStreamReplayRange, RestorePoint } from "./restore-point";

export interface BaseBackup extends RestorePoint {
  /** If this restic snapshot was copied from another repository, its id in that repository. */
  readonly original?: string;
  /**
   * The WAL stream that can be replayed on top of this base backup; `from` is the earliest recoverable time. Absent if
   * the backup restores only one point in time.
   */
  readonly link?: {
    readonly stream: string;
    readonly run: string;
    readonly from: Date;
    readonly step?: BackwardClockStep;
  };
}

/**
 * A source of streamed WAL and objects: a restic snapshot, or the live folder on a node. It holds every change from the
 * base backup with run id `base` up to `until`.
 */
export type BackupStreamSource = Omit<BackupStreamReplayRange, "to"> & { readonly step?: BackwardClockStep };

export interface BackupCatalog {
  /** Base backups, newest first. */
  readonly bases: readonly BaseBackup[];
  /** Sources of streamed WAL and objects: the receiving folders on the nodes, then restic snapshots, newest first. */
  readonly streams: readonly BackupStreamSource[];
  /** When the backups were listed, by the node's clock. */
  readonly at?: Date;
}

/** Every time from `from` to `until`, both included, can be restored. */
export interface RecoverableRange {
  readonly stream: string;
  readonly from: Date;
  readonly until: Date;
}

/** The time range recoverable from one base backup plus the later WAL in one restic snapshot or node folder. */
export interface WalReplaySpan extends RecoverableRange {
  readonly base: BaseBackup;
  readonly state: BackupStreamSource;
}

/**
 * Lists the recoverable time spans. Each source of WAL (a restic snapshot or a node's folder) yields one span for the
 * base backup at which it starts, and one for each later base backup that it covers. It yields none if its starting
 * base backup is missing.
 */
export function listReplaySpans({ bases, streams }: BackupCatalog): WalReplaySpan[] {
  const linked = bases.flatMap((base) => (base.link ? [{ base, ...base.link }] : []));
  return streams.flatMap((state) => {
    const { stream, until, step } = state;
    const ofStream = linked.filter((link) => link.stream === stream);
    const own = ofStream.find(({ run }) => run === state.base);
    const cluster = state.source.kind === "live" && newestSnapshot(streams, stream);
    return ofStream.flatMap((link) => {
      if (!own || (compareClockStepsByLsn(link.step, own.step) || +link.from - +own.from) < 0) return [];
      const order = compareClockStepsByLsn(link.step, step);
      // If the data node's clock was set back after this base backup, to a time before the backup, the recoverable span
      // starts at that earlier time.
      const from = step && order < 0 && step.time < link.from ? step.time : link.from;
      if (order > 0 || from > until) return [];
      return [{ stream, from, until, base: link.base, state: { ...state, ...(cluster && { cluster }) } }];
    });
  });
}

/**
 * Returns the id of a backup stream's newest restic snapshot, from which a restore takes the saved state of Nomad,
 * Consul and Vault. The stream's folder on the node lacks that state, and the copy in the base backup may be a day old.
 */
function newestSnapshot(streams: readonly BackupStreamSource[], of: string): string | undefined {
  return streams
    .filter(({ stream }) => stream === of)
    .sort((a, b) => compareClockStepsByLsn(b.step, a.step) || +b.until - +a.until)
    .flatMap(({ source }) => (source.kind === "snapshot" ? [source.id] : []))[0];
}

/**
 * Merges overlapping spans into ranges, newest first. Spans of different WAL streams are never merged, because their
 * data may have diverged, as after a restore.
 */
export function recoverableRanges(catalog: BackupCatalog): RecoverableRange[] {
  const ranges: RecoverableRange[] = [];
  for (const { stream, from, until } of listReplaySpans(catalog).sort((a, b) => +a.from - +b.from)) {
    const at = ranges.findIndex((range) => range.stream === stream && from <= range.until);
    if (at < 0) ranges.push({ stream, from, until });
    else if (until > ranges[at].until) ranges[at] = { ...ranges[at], until };
  }
  return ranges.sort((a, b) => +b.until - +a.until);
}

/** Formats a range, rounded inward to whole seconds so that either end can be pasted into `--time`. */
export function formatRange({ from, until }: Pick<RecoverableRange, "from" | "until">): string {
  const rounded = [Math.ceil(+from / 1_000) * 1_000, Math.floor(+until / 1_000) * 1_000];
  return (rounded[0] <= rounded[1] ? rounded : [from, until])
    .map((end) => new Date(end).toISOString().replace(".000Z", "Z"))
    .join(" to ");
}
