/** Pure functions that select the requested recovery point. */
import { ProblemError } from "../../contracts/problem";
import { Duration } from "../../contracts/units";
import { compareClockStepsByLsn, type BackwardClockStep } from "./clock-step";
import {
  formatRange,
  listReplaySpans,
  recoverableRanges,
  type BaseBackup,
  type BackupCatalog,
  type WalReplaySpan,
} from "./ranges";
import { recoveryTargetTime, shortSnapshotId, type RestorePoint } from "./restore-point";

/**
 * Maximum age at which a node's newest recovery point counts as current. A node within this limit is still receiving
 * WAL, so no other node has newer backups.
 */
export const MAX_LIVE_BACKUP_STREAM_LAG = Duration.seconds(10);

export interface RestorePointSelector {
  /** Selects the newest recovery point at or before this time. */
  readonly at?: Date;
  /** Selects exactly this time. */
  readonly to?: Date;
  /** Id, or id prefix, of a base backup or a stream snapshot. */
  readonly snapshot?: string;
}

const baseOnlyPoint = ({ id, time }: BaseBackup): RestorePoint => ({ id, time });
const replayPoint = ({ base, state }: WalReplaySpan, to: Date): RestorePoint => ({
  ...baseOnlyPoint(base),
  replay: { ...state, to },
});

/**
 * Chooses the base backup and the source of WAL for recovering to `time`. Prefers, in order: the newest WAL stream;
 * backups made after the data node's clock was set back; the least WAL to replay; a restic snapshot over the live
 * folder in which a node receives WAL, which a backup run may trim; and the least data to fetch. A live folder that
 * ends exactly at `time` ranks like a snapshot, because it may hold the most WAL beyond that time.
 */
function findSpan(spans: readonly WalReplaySpan[], time: Date): WalReplaySpan | undefined {
  const isLive = ({ state, until }: WalReplaySpan): number => Number(state.source.kind === "live" && until > time);
  return spans
    .filter(({ from, until }) => from <= time && time <= until)
    .sort(
      (a, b) =>
        Number(b.stream > a.stream) - Number(b.stream < a.stream) ||
        compareClockStepsByLsn(b.state.step, a.state.step) ||
        compareClockStepsByLsn(b.base.link?.step, a.base.link?.step) ||
        +b.from - +a.from ||
        isLive(a) - isLive(b) ||
        +a.until - +b.until,
    )[0];
}

/**
 * Returns the newest recovery point, if any.
 * @param at ignore points after this time.
 * @default no limit
 */
export function findNewestRestorePoint(catalog: BackupCatalog, at?: Date): RestorePoint | undefined {
  const all = listReplaySpans(catalog);
  const current = all.filter(
    ({ state, until }) =>
      state.source.kind === "live" && Math.abs(Number(catalog.at) - +until) < MAX_LIVE_BACKUP_STREAM_LAG.milliseconds,
  );
  // A backup made before the data node's clock was set back is older than those made afterwards, whatever its time.
  const isSuperseded = (part?: { readonly stream: string; readonly step?: BackwardClockStep }): boolean =>
    !at &&
    all.some(({ stream, state }) => stream === part?.stream && compareClockStepsByLsn(state.step, part.step) > 0);
  // A stream that is still being received has the newest recovery point, whatever the times of the snapshots.
  const receiving = !at && current.length > 0;
  const spans = receiving ? current : all.filter(({ state }) => !isSuperseded(state));
  const limit = at?.getTime() ?? Infinity;
  const reach = Math.max(...spans.filter(({ from }) => +from <= limit).map(({ until }) => Math.min(+until, limit)));
  // Rank a base backup by its earliest recoverable time (`link.from`), if known. The time of its restic snapshot is
  // when it was stored, so it overstates how recent the data is.
  const single = catalog.bases.find(
    ({ time, link }) => +time <= limit && +(link?.from ?? time) > reach && !isSuperseded(link),
  );
  if (single && !receiving) return baseOnlyPoint(single);
  const span = findSpan(spans, new Date(reach));
  return span && replayPoint(span, new Date(reach));
}

/**
 * Returns the recovery point that the selector specifies, by default the newest.
 * @param list the command that lists backups, for messages
 * @param namespace the backup job's Nomad namespace, for messages
 * @throws ProblemError that says what can be restored instead
 */
export function chooseRestorePoint(
  catalog: BackupCatalog,
  { at, to, snapshot }: RestorePointSelector,
  list: string,
  namespace: string,
): RestorePoint {
  const { bases } = catalog;
  if (bases.length === 0)
    throw new ProblemError(
      "no-backups",
      { namespace },
      `the repository has no backup of this platform, so there is nothing to restore; ` +
        `check the job: nomad job status -namespace ${namespace} gvfx-backup; to read another repository, use --from`,
    );
  const [newest, oldest] = [bases[0], bases.at(-1)!];
  const extent =
    `the backups range from ${oldest.time.toISOString()} (${shortSnapshotId(oldest)}) to ${newest.time.toISOString()} ` +
    `(${shortSnapshotId(newest)}); see all: ${list} --all`;
  const spans = listReplaySpans(catalog);
  if (snapshot === undefined) {
    if (to) return requireReplayPoint(to, spans, catalog, list);
    const point = findNewestRestorePoint(catalog, at);
    if (point) return point;
    throw new ProblemError(
      "no-backup-so-old",
      { oldest, newest },
      `there is no backup at or before ${at?.toISOString()}; ${extent}`,
    );
  }
  const stored = ({ state: { source } }: WalReplaySpan): string[] => (source.kind === "snapshot" ? [source.id] : []);
  const found = [...new Set([...bases.map(({ id }) => id), ...spans.flatMap(stored)])].filter((id) =>
    id.startsWith(snapshot),
  );
  if (found.length === 0)
    throw new ProblemError("no-such-backup", { snapshot, oldest, newest }, `there is no backup ${snapshot}; ${extent}`);
  if (found.length > 1) {
    const ids = found.map((id) => shortSnapshotId({ id }));
    throw new ProblemError(
      "ambiguous-backup",
      { found: ids },
      `${snapshot} is a prefix of ${ids.length} backups (${ids.join(", ")}); give more of the digits`,
    );
  }
  const base = bases.find(({ id }) => id === found[0]);
  if (base && !to) return baseOnlyPoint(base);
  const own = spans.filter((span) => span.base === base || stored(span).includes(found[0]));
  return requireReplayPoint(to ?? own[0].until, own, catalog, list, snapshot);
}

/**
 * Checks that a restore targets the last recorded recovery point of its WAL stream, as `--accept-damage unmarked-wal`
 * requires.
 * @throws ProblemError otherwise, because the replay would continue beyond the time that the operator chose
 */
export function requireTargetIsNewestRecoveryPoint(
  catalog: BackupCatalog,
  { replay }: RestorePoint,
  { at, to }: RestorePointSelector,
): void {
  const streams = catalog.streams.filter(({ stream }) => stream === replay?.stream);
  const bases = catalog.bases.filter(({ link }) => link?.stream === replay?.stream);
  const last = findNewestRestorePoint({ bases, streams });
  if (replay && (!(at ?? to) || (last && +recoveryTargetTime(last) === +replay.to))) return;
  throw new ProblemError(
    "not-last-mark",
    {},
    `--accept-damage unmarked-wal replays the WAL past a backup stream's last recovery point, but the chosen restore point ${replay ? "is earlier" : "has no WAL stream"}. Nothing was changed.\n` +
      "Fix: remove either unmarked-wal or the options that select a restore point; to replay an earlier WAL stream, set --at to a time just after its recoverable range",
  );
}

function requireReplayPoint(
  to: Date,
  spans: readonly WalReplaySpan[],
  catalog: BackupCatalog,
  list: string,
  snapshot?: string,
): RestorePoint {
  const span = findSpan(spans, to);
  if (span) return replayPoint(span, to);
  const ranges = recoverableRanges(catalog);
  const time = to.toISOString();
  const before = findNewestRestorePoint(catalog, to);
  const [why, fix] = findSpan(listReplaySpans(catalog), to)
    ? [`cannot be reached from snapshot ${snapshot}`, "leave out --snapshot"]
    : [
        ranges.some(({ until }) => until < to) && ranges.some(({ from }) => from > to)
          ? "is in a gap between the recoverable ranges"
          : "is outside the recoverable range",
        before
          ? `${ranges.length > 0 ? "give a time in a range, or " : ""}use --at ${time} for the newest recovery point before it, ${recoveryTargetTime(before).toISOString()}`
          : `this repository has no earlier recovery point; choose from: ${list} --all`,
      ];
  throw new ProblemError(
    "time-not-recoverable",
    { to, ranges },
    [
      `${time} ${why}. Nothing was changed.`,
      ...ranges.map((range) => `  recoverable: ${formatRange(range)}`),
      ...(ranges.length === 0
        ? [
            "  This repository has no point-in-time recovery range: each backup restores only the time at which it was taken.",
          ]
        : []),
      `Fix: ${fix}`,
    ].join("\n"),
  );
}
