/**
 * Finds the WAL record at which a replay ends: the last commit up to the target time. Postgres' recovery_target_time is
 * not used, for two reasons. It fails when no commit follows the target, with the same error as for missing WAL. It
 * also replays the records before the next commit, such as the removal of a dropped database's files.
 */
import type { BackupManifest } from "../../../contracts/backup";
import {
  STREAM_FILES,
  streamIdentitySchema,
  streamMarkSchema,
  type StreamMark,
} from "../../../contracts/backup-stream";
import { quoted } from "../../../contracts/shell";
import { VerificationFailed } from "./operations";
import { DOCKER_RUN_LABEL_OPTION, wrapRemoteShellScript } from "./shell";
import type { BackupStreamReplay } from "./types";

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
}

/**
 * Parses the fetched stream's mark (its latest time and LSN), and checks that the stream matches the base backup.
 * @throws VerificationFailed if it is not the chosen stream, or ends before the target
 */
export function parseBackupStreamPosition(
  texts: { identity: string; mark: string },
  replay: BackupStreamReplay,
  base: PostgresBackupInfo,
): StreamMark {
  const identity = streamIdentitySchema.safeParse(parseJson(texts.identity)).data;
  const mark = streamMarkSchema.safeParse(parseJson(texts.mark)).data;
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

/**
 * An awk program that reads pg_waldump's output. It prints the last commit up to $TARGET, then the next commit or
 * pg_waldump's exit status.
 */
const FIND_COMMITS_AWK = `$1 == "status" { end = $0; exit }
match($0, /desc: COMMIT(_PREPARED [0-9]+:)? [0-9-]+ [0-9:.]+/) {
  words = split(substr($0, RSTART, RLENGTH), word, " ")
  time = word[words - 1] "T" word[words] "Z"
  match($0, /lsn: [0-9A-F\\/]+/)
  commit = substr($0, RSTART + 5, RLENGTH - 5) " " time
  if (time > ENVIRON["TARGET"]) { end = "next " commit; exit }
  last = commit
}
END { if (last != "") print "last " last; print end }`;

/**
 * Returns a script that moves the stream's segments into pg_wal, and scans them from the base backup's checkpoint up to
 * the target time or the stream's end. pg_waldump checks each record's CRC and its link to the previous one.
 */
export function buildScanWalScript(
  image: string,
  folders: { readonly stream: string; readonly pgdata: string },
  base: PostgresBackupInfo,
  mark: StreamMark,
  to: Date,
): string {
  const dump = `pg_waldump --path /wal --timeline ${base.timeline} --start ${base.checkpointLsn} --end ${mark.lsn} --rmgr Transaction`;
  const scan = `{ ${dump}; echo "status $?"; } | awk ${quoted(FIND_COMMITS_AWK)}`;
  return wrapRemoteShellScript(
    `wal=${quoted(`${folders.pgdata}/pg_wal`)}
stream=${quoted(`${folders.stream}/${STREAM_FILES.wal}`)}
size=$(find "$wal" -maxdepth 1 -type f -printf '%s\\n' | sort -n | tail -n 1)
for partial in "$stream"/*.partial; do
  # A segment that was only just created has no header yet.
  if [ -e "\${partial%.partial}" ] || [ -z "$(head -c 2 "$partial" 2>/dev/null | tr -d '\\000' | od -An)" ]; then rm -f "$partial"; continue; fi
  truncate --size ">\${size:-0}" "$partial"
  mv "$partial" "\${partial%.partial}"
done
[ ! -d "$stream" ] || find "$stream" -type f -name ${quoted("[0-9A-F]".repeat(24))} -exec mv -f -t "$wal" {} +
docker run --rm ${DOCKER_RUN_LABEL_OPTION} --log-driver none --network none --env TZ=UTC ` +
      `--env TARGET=${to.toISOString().replace("Z", "000Z")} --volume "$wal":/wal:ro --entrypoint /bin/sh ` +
      `${quoted(image)} -c ${quoted(`exec 2>&1; ${scan}`)}`,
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
  mark: StreamMark,
  to: Date,
): WalReplayEnd {
  const [lastCommit, next] = ["last", "next"].map((word): WalCommit | undefined => {
    const [, lsn, time] = lines.find((line) => line.startsWith(`${word} `))?.split(" ") ?? [];
    return lsn === undefined ? undefined : { lsn, time };
  });
  if (!next && !lines.includes("status 0")) {
    const reason = lines.filter((line) => !/^(last|status) /.test(line)).join(" ");
    throw new VerificationFailed([
      `the WAL is missing or corrupt before ${to.toISOString()} (the stream should reach ${mark.lsn}): ${reason}` +
        (lastCommit ? `; the last readable commit is at ${lastCommit.time}` : ""),
    ]);
  }
  const inBase = ({ lsn }: WalCommit): boolean => parseLsn(lsn) < parseLsn(base.endLsn);
  if (next && inBase(next))
    throw new VerificationFailed([`the base backup holds a commit of ${next.time}, after ${to.toISOString()}`]);
  return { lsn: lastCommit && !inBase(lastCommit) ? lastCommit.lsn : undefined, lastCommit };
}

function parseLsn(lsn: string): bigint {
  const [high, low] = lsn.split("/").map((part) => BigInt(`0x${part}`));
  return (high << 32n) + low;
}

function parseJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}
