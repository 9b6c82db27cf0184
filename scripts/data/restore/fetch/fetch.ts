/** Scripts that fetch a base backup, and the stream of later WAL and objects, into a restore's folder. */
import { loadShellScript } from "../../../../constructs/shell-script";
import { STREAM_FILES, STREAMS_FOLDER } from "../../../../contracts/backup-stream";
import { JOBS } from "../../../../contracts/services";
import { quoteIfNeeded, quoteShellWord, sh, shellCode } from "../../../../contracts/shell";
import { hostVolume } from "../../../../contracts/volumes";
import { RESTORE_STATE_FILE } from "../plan/node-facts";
import { buildOpenRepositoryCommands, buildResticSecretFiles, type ResticRepository } from "../node/repository";
import { wrapRemoteShellScript } from "../node/shell";
import type { BackupStreamReplayRange } from "../../../../runtime/restore/restore-point";

/**
 * Returns shell code that creates a restore's folder. It first removes unfinished restores of the same base backup,
 * regardless of their target time and `--accept-damage` value.
 */
export function buildPrepareFolderCommands(folder: string): string {
  return `folder=${quoteShellWord(folder)}
for old in ${quoteShellWord(folder.replace(/(-[0-9a-f]{8})-[^/]*$/, "$1"))}*; do
  [ "$(cat "$old/${RESTORE_STATE_FILE}" 2>/dev/null)" != unfinished ] || rm -rf "$old"
done
[ ! -e "$folder" ] || fail "$folder already exists and was not left by an interrupted restore. Fix: inspect it and move it away"
mkdir -p "$folder/raw" "$folder/volumes"
chmod 0755 "$folder" "$folder/volumes"
echo unfinished >"$folder/${RESTORE_STATE_FILE}"`;
}

/** A restic snapshot, or one folder in it. */
export interface ResticSnapshotPath {
  readonly id: string;
  /** Folder within the snapshot. @default the whole snapshot */
  readonly path?: string;
}

/** Returns a script that writes a snapshot to standard output as a tar archive. */
export function buildDumpSnapshotScript(repository: ResticRepository, { id, path = "/" }: ResticSnapshotPath): string {
  return wrapRemoteShellScript(
    sh`${shellCode(buildOpenRepositoryCommands(repository))}\nread_repository dump --archive tar ${id} ${path}`,
    buildResticSecretFiles(repository),
  );
}

/**
 * Returns a command that extracts a tar archive from standard input. It must hold no secret, because other users can
 * see command lines.
 */
export function buildUntarCommand(into: string): string {
  return `umask 077; mkdir -p ${quoteShellWord(into)} && exec tar -x -f - --numeric-owner -C ${quoteShellWord(into)}`;
}

/** Returns a script that restores a snapshot to a local folder, and prints "bytes N" every two seconds. */
export function buildRestoreSnapshotScript(
  repository: ResticRepository,
  { id, path }: ResticSnapshotPath,
  into: string,
): string {
  return wrapRemoteShellScript(
    `container=gvfx-restore-restic-$$
mkdir -p ${quoteShellWord(into)}
${buildOpenRepositoryCommands(repository, `--name "$container" --volume ${quoteShellWord(into)}:/restore`)}
read_repository restore ${quoteIfNeeded(id)} --target /restore ${path ? sh`--include ${path} ` : ""}>/dev/null &
running=$!
ticks=0
while kill -0 "$running" 2>/dev/null; do
  sleep 0.1
  ticks=$((ticks + 1))
  [ $((ticks % 20)) != 0 ] || echo "bytes $(du -sb ${quoteShellWord(into)} 2>/dev/null | cut -f 1)"
done
wait "$running"
container=`,
    buildResticSecretFiles(repository),
    '[ -z "${container:-}" ] || docker rm --force "$container"',
  );
}

/**
 * Returns a script that archives, as tar, the folder in which a node is receiving a backup stream (WAL and object
 * versions). It only reads that folder, so it works on a full or read-only disk.
 *
 * The WAL receiver keeps writing meanwhile, so the order matters. The file with the stream's latest position is copied
 * first, so the WAL copied afterwards reaches that position. The open WAL segment is listed before the complete ones,
 * so it is not missed if it is completed and renamed. The file that names the stream's base backup is checked before
 * and after, because gvfx-backup changes it before deleting old files from the folder.
 * @param into folder on the same node in which to extract the archive.
 * @default write it to standard output
 */
export function buildTarLiveBackupStreamScript(
  volumesRoot: string,
  { stream, base }: BackupStreamReplayRange,
  into?: string,
): string {
  const { identity, mark, wal, objects } = STREAM_FILES;
  const live = `${volumesRoot}/${hostVolume(JOBS.backup)}/${STREAMS_FOLDER}/${stream}`;
  const replaced = `a new base backup replaced the continuous backup (WAL stream) in ${live} after this restore point was chosen. Fix: repeat the command`;
  return wrapRemoteShellScript(
    loadShellScript("scripts/data/restore/fetch/archive-live-stream.sh", {
      LIVE_FOLDER: live,
      BASE_FILE: `${live}/${STREAM_FILES.base}`,
      BASE_ID: base,
      REPLACED_MESSAGE: replaced,
      IDENTITY_FILE: identity,
      MARK_FILE: mark,
      WAL_FOLDER: wal,
      OBJECTS_FOLDER: objects,
      PIPE_TO_UNPACK: shellCode(into === undefined ? "" : `| (${buildUntarCommand(into)})`),
    }),
    {},
    '[ -z "${work:-}" ] || rm -rf "$work"',
  );
}
