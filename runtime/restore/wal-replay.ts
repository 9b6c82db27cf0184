/**
 * Finds the WAL record at which a replay ends: the last commit up to the target time. Postgres' recovery_target_time is
 * not used, for two reasons. It fails when no commit follows the target, with the same error as for missing WAL. It
 * also replays the records before the next commit, such as the removal of a dropped database's files.
 */
import type { BackupManifest } from "../../contracts/backup";
import {
  STREAM_FILES,
  streamIdentitySchema,
  streamRecoveryPointSchema,
  type StreamRecoveryPoint,
} from "../../contracts/backup-stream";
import { quoteShellWord } from "../../contracts/shell";
import { FAR_FUTURE_RECOVERY_TIME, parseClockStep, parseLsn } from "./clock-step";
import type { RestoreHost } from "./host";
import { VerificationFailed } from "./verification-failed";
import type { BackupStreamReplayRange } from "./restore-point";

type PostgresBackupInfo = BackupManifest["postgres"];

export interface WalCommit {
  readonly lsn: string;
  /** Commit time in ISO 8601, with microsecond precision. */
  readonly time: string;
}

export interface WalReplayEnd {
  /** LSN of the WAL record after which recovery stops. If undefined, it stops at the end of the base backup. */
  readonly lsn: string | undefined;
  /**
   * The last commit to replay. Undefined if nothing was committed between the base backup's start and the target time.
   */
  readonly lastCommit: WalCommit | undefined;
  /** Whether the data node's clock was set back before the target time, so that timestamps may be out of order. */
  readonly clockStepped?: boolean;
}

/**
 * Commits in the backed-up WAL after the continuous backup's last recorded recovery point. The backup may lack the
 * stored objects that they reference.
 */
export interface CommitsAfterLastRecoveryPoint {
  readonly commits: number;
  readonly lastCommit: WalCommit;
  /** pg_waldump's message on why it stopped reading the WAL. */
  readonly end: string;
}

/**
 * Parses the latest time and LSN of the fetched WAL stream, and checks that the stream continues the base backup.
 * @throws VerificationFailed if it is not the stream selected for this restore, or ends before the target time
 */
export function parseBackupStreamPosition(
  texts: { identity: string; mark: string },
  replay: BackupStreamReplayRange,
  base: PostgresBackupInfo,
): StreamRecoveryPoint {
  const identity = streamIdentitySchema.safeParse(parseJson(texts.identity)).data;
  const mark = streamRecoveryPointSchema.safeParse(parseJson(texts.mark)).data;
  if (!identity || !mark)
    throw new VerificationFailed([`the stream's ${identity ? STREAM_FILES.mark : STREAM_FILES.identity} is damaged`]);
  const found = `stream ${identity.id} of cluster ${identity.systemIdentifier}, timeline ${identity.timeline}`;
  const wanted = `stream ${replay.stream} of cluster ${base.systemIdentifier}, timeline ${base.timeline}`;
  if (found !== wanted) throw new VerificationFailed([`the base backup needs ${wanted}, and this is ${found}`]);
  if (Date.parse(mark.time) < replay.to.getTime())
    throw new VerificationFailed([`the stream ends at ${mark.time}, before ${replay.to.toISOString()}`]);
  if (parseLsn(mark.lsn) < parseLsn(base.endLsn))
    throw new VerificationFailed([`the stream ends at ${mark.lsn}, before its base backup does (${base.endLsn})`]);
  return mark;
}

/** Tolerance for out-of-order commit times in the WAL. A larger jump backward means that the clock was set back. */
const COMMIT_DISORDER_MS = 2_000;

/** Runs find-commits.awk on a volume's WAL. @param range options of pg_waldump */
function findCommits(host: RestoreHost, volume: string, range: string, to: Date, stepLsn = ""): Promise<string[]> {
  const format = (ms: number): string => new Date(ms).toISOString().replace("Z", "000Z");
  return host.runInPostgresImage("find-commits", volume, {
    WAL_RANGE: range,
    TARGET: format(+to),
    CLEARLY_LATER: format(+to + COMMIT_DISORDER_MS),
    STEP_LSN: stepLsn,
  });
}

/**
 * Returns the LSN at which the data node's clock was set back, if that happened between the base backup and the target
 * time.
 */
function findStepLsn(base: PostgresBackupInfo, mark: StreamRecoveryPoint, to: Date): string | undefined {
  const step = parseClockStep(mark.step);
  return step && step.time <= to && parseLsn(step.lsn) > parseLsn(base.checkpointLsn) ? step.lsn : undefined;
}

/**
 * Moves the streamed WAL segments into pg_wal, and scans them from the base backup's checkpoint up to the last recorded
 * recovery point. pg_waldump checks each record's CRC and its link to the previous one.
 * @throws VerificationFailed as parseReplayEnd does
 */
export async function findReplayEnd(
  host: RestoreHost,
  folders: { readonly stream: string; readonly volume: string },
  base: PostgresBackupInfo,
  mark: StreamRecoveryPoint,
  to: Date,
): Promise<WalReplayEnd> {
  await host.run(
    `wal=${quoteShellWord(`${folders.volume}/pgdata/pg_wal`)}
stream=${quoteShellWord(`${folders.stream}/${STREAM_FILES.wal}`)}
size=$(find "$wal" -maxdepth 1 -type f -exec stat -c %s {} + | sort -n | tail -n 1)
for partial in "$stream"/*.partial; do
  # A segment that was only just created has no header yet.
  if [ -e "\${partial%.partial}" ] || [ -z "$(head -c 2 "$partial" 2>/dev/null | tr -d '\\000' | od -An)" ]; then rm -f "$partial"; continue; fi
  [ "$(stat -c %s "$partial")" -ge "\${size:-0}" ] || truncate -s "$size" "$partial"
  mv "$partial" "\${partial%.partial}"
done
[ ! -d "$stream" ] || find "$stream" -type f -name ${quoteShellWord("[0-9A-F]".repeat(24))} -exec mv -f -t "$wal" {} +`,
  );
  const range = `--timeline ${base.timeline} --start ${base.checkpointLsn} --end ${mark.lsn}`;
  const lines = await findCommits(host, folders.volume, range, to, findStepLsn(base, mark, to));
  return parseReplayEnd(lines, base, mark, to);
}

/**
 * Determines where recovery must stop.
 * @param lines output of find-commits.awk
 * @throws VerificationFailed unless the WAL is continuous up to a commit after the target, or up to the stream's end
 */
export function parseReplayEnd(
  lines: readonly string[],
  base: PostgresBackupInfo,
  mark: StreamRecoveryPoint,
  to: Date,
): WalReplayEnd {
  const { lastCommit, next, reason } = parseCommits(lines);
  if (!next && !lines.includes("status 0")) {
    throw new VerificationFailed([
      `the WAL is missing or corrupt before ${to.toISOString()} (the stream should reach ${mark.lsn}): ${reason}` +
        (lastCommit ? `; the last readable commit is at ${lastCommit.time}` : ""),
    ]);
  }
  if (next && parseLsn(next.lsn) < parseLsn(base.endLsn))
    throw new VerificationFailed([`the base backup holds a commit of ${next.time}, after ${to.toISOString()}`]);
  const clockStepped = lines.includes("stepped back") || findStepLsn(base, mark, to) !== undefined;
  return { ...computeWalReplayEndForCommit(lastCommit, base), clockStepped };
}

/** Returns the point at which WAL replay must stop to include the given commit. */
export function computeWalReplayEndForCommit(
  lastCommit: WalCommit | undefined,
  base: PostgresBackupInfo,
): WalReplayEnd {
  const afterBase = lastCommit && parseLsn(lastCommit.lsn) >= parseLsn(base.endLsn);
  return { lsn: afterBase ? lastCommit.lsn : undefined, lastCommit };
}

/**
 * Scans the WAL past the point where recovery would stop, after findReplayEnd.
 * @returns undefined if it has no further commit
 */
export async function findCommitsAfterRecoveryPoint(
  host: RestoreHost,
  volume: string,
  base: PostgresBackupInfo,
  end: WalReplayEnd,
): Promise<CommitsAfterLastRecoveryPoint | undefined> {
  const range = `--timeline ${base.timeline} --start ${end.lastCommit?.lsn ?? base.checkpointLsn}`;
  const lines = await findCommits(host, volume, range, FAR_FUTURE_RECOVERY_TIME);
  const { lastCommit, count, reason } = parseCommits(lines);
  const commits = count - (end.lastCommit ? 1 : 0);
  return lastCommit && commits > 0 ? { commits, lastCommit, end: reason } : undefined;
}

function parseCommits(lines: readonly string[]): {
  lastCommit?: WalCommit;
  next?: WalCommit;
  count: number;
  reason: string;
} {
  const fields = (word: string): string[] => lines.find((line) => line.startsWith(`${word} `))?.split(" ") ?? [];
  const [lastCommit, next] = ["last", "next"].map(fields).map(([, lsn, time]) => (lsn ? { lsn, time } : undefined));
  const reason = lines.filter((line) => !/^(last|next|count|stepped|status) /.test(line)).join(" ");
  return { lastCommit, next, count: Number(fields("count")[1] ?? 0), reason: reason.trim() };
}

function parseJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}
