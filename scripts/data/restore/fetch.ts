/** Brings a base backup, and the stream that continues it, into a restore's folder. */
import { STREAM_FILES, STREAM_SNAPSHOT_PATHS, STREAMS_FOLDER } from "../../../contracts/backup-stream";
import { JOBS } from "../../../contracts/services";
import { quoted } from "../../../contracts/shell";
import { hostVolume } from "../../../contracts/volumes";
import { STATE_FILE } from "./node-facts";
import { restic, secretsOf, type Repository } from "./repository";
import { script } from "./shell";
import type { Replay } from "./types";

/** Receives the paths of a stream snapshot. */
export function replayRoot(folder: string): string {
  return `${folder}/raw/replay`;
}

/** Receives the stream's folder, from either source. */
export function streamFolder(folder: string): string {
  return `${replayRoot(folder)}${STREAM_SNAPSHOT_PATHS.stream}`;
}

/** Creates the folder. Removes what unfinished restores of the same base backup left, whatever their target time. */
export function prepareFolder(folder: string): string {
  return `folder=${quoted(folder)}
for old in ${quoted(folder.replace(/-\d{8}T\d+Z$/, ""))}*; do
  [ "$(cat "$old/${STATE_FILE}" 2>/dev/null)" != unfinished ] || rm -rf "$old"
done
[ ! -e "$folder" ] || fail "$folder already exists and was not left by an interrupted restore. Fix: inspect it and move it away"
mkdir -p "$folder/raw" "$folder/volumes"
chmod 0755 "$folder" "$folder/volumes"
echo unfinished >"$folder/${STATE_FILE}"`;
}

/** A snapshot, or one folder of it. */
export interface SnapshotPart {
  readonly id: string;
  /** @default everything */
  readonly path?: string;
}

/** Writes it to standard output, as a tar archive. */
export function dumpScript(repository: Repository, { id, path = "/" }: SnapshotPart): string {
  return script(`${restic(repository)}\nread_repository dump --archive tar ${id} ${path}`, secretsOf(repository));
}

/** Unpacks the archive on standard input. Other users see this command line: it holds no secret. */
export function unpackCommand(into: string): string {
  return `umask 077; mkdir -p ${quoted(into)} && exec tar -x -f - --numeric-owner -C ${quoted(into)}`;
}

/** Restores it to a folder on this node, and prints "bytes N" every two seconds. */
export function restoreScript(repository: Repository, { id, path }: SnapshotPart, into: string): string {
  return script(
    `container=gvfx-restore-restic-$$
mkdir -p ${quoted(into)}
${restic(repository, `--name "$container" --volume ${quoted(into)}:/restore`)}
read_repository restore ${id} --target /restore ${path ? `--include ${path} ` : ""}>/dev/null &
running=$!
ticks=0
while kill -0 "$running" 2>/dev/null; do
  sleep 0.1
  ticks=$((ticks + 1))
  [ $((ticks % 20)) != 0 ] || echo "bytes $(du -sb ${quoted(into)} 2>/dev/null | cut -f 1)"
done
wait "$running"
container=`,
    secretsOf(repository),
    '[ -z "${container:-}" ] || docker rm --force "$container"',
  );
}

/**
 * Writes the live folder of a stream as a tar archive, without the objects after the target time. It changes nothing
 * there, so it works on a full or read-only disk.
 *
 * The receiver keeps writing. The mark is read first, so the WAL that follows reaches it. The open segment is listed
 * before the complete ones, so a rename cannot hide it. gvfx-backup changes `base` before it trims the folder.
 * @param into folder on the same node to unpack it in. @default standard output
 */
export function liveStreamScript(volumesRoot: string, { stream, base, to }: Replay, into?: string): string {
  const { identity, mark, wal, objects } = STREAM_FILES;
  const live = `${volumesRoot}/${hostVolume(JOBS.backup)}/${STREAMS_FOLDER}/${stream}`;
  const replaced = `a new base backup replaced the stream in ${live} since this restore point was chosen. Fix: repeat the command`;
  return script(
    `work=$(mktemp -d /dev/shm/gvfx-stream.XXXXXX)
check_base() { [ "$(cat ${quoted(`${live}/${STREAM_FILES.base}`)} 2>/dev/null)" = ${quoted(base)} ] || fail ${quoted(replaced)}; }
check_base
cd ${quoted(live)}
cp ${identity} ${mark} "$work"
{
  find ${wal} -type f -name '*.partial'
  find ${wal} -type f ! -name '*.partial'
  [ ! -d ${objects} ] || find ${objects} -type f -name '*.json' | awk -F '[/-]' '$2 + 0 <= ${to.getTime()} { print; sub(/\\.json$/, ""); print }'
} >"$work/files"
# Status 1: the open segment grew meanwhile.
pack() { tar -c -f - -T "$work/files" -C "$work" ${identity} ${mark} 2>"$work/log" || [ $? = 1 ] || : >"$work/failed"; }
pack${into === undefined ? "" : ` | (${unpackCommand(into)})`}
check_base
[ ! -e "$work/failed" ] || fail "the stream could not be read: $(head -n 2 "$work/log" | tr '\\n' ' ')"`,
    {},
    '[ -z "${work:-}" ] || rm -rf "$work"',
  );
}
