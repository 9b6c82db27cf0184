/**
 * Finds the WAL record at which a replay ends: the last commit up to the target time. Postgres' recovery_target_time is
 * not used, for two reasons. It fails when no commit follows the target, with the same error as for missing WAL. It
 * also replays the records before the next commit, such as the removal of a dropped database's files.
 */
import { loadShellScript } from "../../constructs/shell-script";
import type { BackupManifest } from "../../contracts/backup";
import {
  STREAM_FILES,
  streamIdentitySchema,
  streamRecoveryPointSchema,
  type StreamRecoveryPoint,
} from "../../contracts/backup-stream";
import { quoteShellWord } from "../../contracts/shell";
import { FAR_FUTURE_RECOVERY_TIME, parseClockStep, parseLsn } from "./clock-step";
import { VerificationFailed } from "./verification-failed";
import { DOCKER_RUN_LABEL_OPTION, wrapRemoteShellScript } from "../../scripts/data/restore/node/shell";
import type { BackupStreamReplayRange } from "../../scripts/data/restore/types";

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

/** Returns shell code that runs find-commits.awk on the WAL in $wal. @param range options of pg_waldump */
function buildFindCommitsCommand(image: string, range: string, to: Date, stepLsn = ""): string {
  const format = (ms: number): string => new Date(ms).toISOString().replace("Z", "000Z");
  const program = loadShellScript("constructs/jobs/restore/find-commits.awk");
  const scan = `exec 2>&1; { pg_waldump --path /wal ${range} --rmgr Transaction; echo "status $?"; } | awk ${quoteShellWord(program)}`;
  return (
    `docker run --rm ${DOCKER_RUN_LABEL_OPTION} --log-driver none --network none --env TZ=UTC --env LC_ALL=C ` +
    `--env TARGET=${format(+to)} --env CLEARLY_LATER=${format(+to + COMMIT_DISORDER_MS)} --env STEP_LSN=${stepLsn} ` +
    `--volume "$wal":/wal:ro --entrypoint /bin/sh ${quoteShellWord(image)} -c ${quoteShellWord(scan)}`
  );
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
 * Returns a script that moves the streamed WAL segments into pg_wal, and scans them from the base backup's checkpoint
 * up to the last recorded recovery point. pg_waldump checks each record's CRC and its link to the previous one.
 */
export function buildScanWalScript(
  image: string,
  folders: { readonly stream: string; readonly pgdata: string },
  base: PostgresBackupInfo,
  mark: StreamRecoveryPoint,
  to: Date,
): string {
  const range = `--timeline ${base.timeline} --start ${base.checkpointLsn} --end ${mark.lsn}`;
  return wrapRemoteShellScript(
    `wal=${quoteShellWord(`${folders.pgdata}/pg_wal`)}
stream=${quoteShellWord(`${folders.stream}/${STREAM_FILES.wal}`)}
size=$(find "$wal" -maxdepth 1 -type f -printf '%s\\n' | sort -n | tail -n 1)
for partial in "$stream"/*.partial; do
  # A segment that was only just created has no header yet.
  if [ -e "\${partial%.partial}" ] || [ -z "$(head -c 2 "$partial" 2>/dev/null | tr -d '\\000' | od -An)" ]; then rm -f "$partial"; continue; fi
  truncate --size ">\${size:-0}" "$partial"
  mv "$partial" "\${partial%.partial}"
done
[ ! -d "$stream" ] || find "$stream" -type f -name ${quoteShellWord("[0-9A-F]".repeat(24))} -exec mv -f -t "$wal" {} +
${buildFindCommitsCommand(image, range, to, findStepLsn(base, mark, to))}`,
  );
}

/**
 * Determines where recovery must stop.
 * @param lines output of buildScanWalScript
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

/** Returns a script that scans the WAL past the point where recovery would stop. Run buildScanWalScript first. */
export function buildScanTrailingWalScript(
  image: string,
  pgdata: string,
  base: PostgresBackupInfo,
  end: WalReplayEnd,
): string {
  const range = `--timeline ${base.timeline} --start ${end.lastCommit?.lsn ?? base.checkpointLsn}`;
  return wrapRemoteShellScript(
    `wal=${quoteShellWord(`${pgdata}/pg_wal`)}\n${buildFindCommitsCommand(image, range, FAR_FUTURE_RECOVERY_TIME)}`,
  );
}

/** Parses the output of buildScanTrailingWalScript. Returns undefined if the scanned WAL has no further commit. */
export function parseCommitsAfterRecoveryPoint(
  lines: readonly string[],
  end: WalReplayEnd,
): CommitsAfterLastRecoveryPoint | undefined {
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
