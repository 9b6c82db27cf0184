/** What a repository and the live streams beside it can restore. Pure. */
import type { Replay, RestorePoint } from "./types";

export interface BaseBackup extends RestorePoint {
  /** Id of the snapshot that this one is a copy of. */
  readonly original?: string;
  /** Absent where it restores one moment only. `from` is the earliest time that it restores with the stream. */
  readonly link?: { readonly stream: string; readonly run: string; readonly from: Date };
}

/** A stream snapshot, or a stream's live folder: complete from the base backup with the run id `base` to `until`. */
export type StreamState = Omit<Replay, "to">;

export interface Catalog {
  /** Newest first. */
  readonly bases: readonly BaseBackup[];
  readonly streams: readonly StreamState[];
}

/** Every time from `from` to `until`, both included, can be restored. */
export interface RecoverableRange {
  readonly stream: string;
  readonly from: Date;
  readonly until: Date;
}

/** The range that one base backup and one state of its stream restore. */
export interface Span extends RecoverableRange {
  readonly base: BaseBackup;
  readonly state: StreamState;
}

/** A stream's state continues its own base backup and the later ones of that stream. Without its own, it is of no use. */
export function listSpans({ bases, streams }: Catalog): Span[] {
  const linked = bases.flatMap((base) => (base.link ? [{ base, ...base.link }] : []));
  return streams.flatMap((state) => {
    const { stream, until } = state;
    const ofStream = linked.filter((link) => link.stream === stream);
    const own = ofStream.find(({ run }) => run === state.base);
    const cluster = state.source.kind === "live" && newestSnapshot(streams, stream);
    return ofStream
      .filter(({ from }) => own && own.from <= from && from <= until)
      .map(({ base, from }) => ({
        stream,
        from,
        until,
        base,
        state: { ...state, ...(cluster && { cluster }) },
      }));
  });
}

/** The live folder holds no cluster snapshots, and the base backup's may be a day old. */
function newestSnapshot(streams: readonly StreamState[], of: string): string | undefined {
  return streams
    .filter(({ stream }) => stream === of)
    .sort((a, b) => +b.until - +a.until)
    .flatMap(({ source }) => (source.kind === "snapshot" ? [source.id] : []))[0];
}

/** Newest first. Ranges of different streams are never joined: a restore between them starts another history. */
export function recoverableRanges(catalog: Catalog): RecoverableRange[] {
  const ranges: RecoverableRange[] = [];
  for (const { stream, from, until } of listSpans(catalog).sort((a, b) => +a.from - +b.from)) {
    const at = ranges.findIndex((range) => range.stream === stream && from <= range.until);
    if (at < 0) ranges.push({ stream, from, until });
    else if (until > ranges[at].until) ranges[at] = { ...ranges[at], until };
  }
  return ranges.sort((a, b) => +b.until - +a.until);
}

/** Rounded inward to whole seconds, so that either end can be pasted into `--to`. */
export function formatRange({ from, until }: Pick<RecoverableRange, "from" | "until">): string {
  const rounded = [Math.ceil(+from / 1_000) * 1_000, Math.floor(+until / 1_000) * 1_000];
  return (rounded[0] <= rounded[1] ? rounded : [from, until])
    .map((end) => new Date(end).toISOString().replace(".000Z", "Z"))
    .join(" to ");
}
