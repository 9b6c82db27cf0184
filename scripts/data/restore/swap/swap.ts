/** Scripts that swap restored volumes in and out by renaming them. Each can be rerun after an interruption. */
import { loadShellScript } from "../../../../constructs/shell-script";
import { STREAM_SNAPSHOT_PATHS } from "../../../../contracts/backup-stream";
import { quoteShellWord, sh, shellCode } from "../../../../contracts/shell";
import { backupStreamExtractionFolder } from "../../../../runtime/restore/folders";
import {
  PRE_RESTORE_FOLDER_INFIX,
  PRINT_UNFINISHED_VOLUME_SWAPS_SCRIPT,
  SWAP_TIMESTAMP_FILE,
  RESTORE_STATE_FILE,
  UNDO_IN_PROGRESS_MARKER_FILE,
  UNDONE_RESTORE_FOLDER_INFIX,
  LIST_VOLUME_PROCESSES_SHELL_FUNCTION,
} from "../plan/node-facts";
import { wrapRemoteShellScript } from "../node/shell";
import { RESTORE_METADATA_FOLDER, buildWriteRestoreRecordCommand } from "../verify/record";
import { RESTORE_FOLDER_PREFIX, RESTORED_VOLUMES, type RestorePointWithSource } from "../types";

const QUOTED_VOLUME_NAMES = RESTORED_VOLUMES.map(quoteShellWord).join(" ");

/** Formats a time in UTC for use in file and folder names: 20261126T030000Z. */
export function formatFileTimestamp(moment: Date): string {
  return moment.toISOString().replace(/[-:]/g, "").replace(/\.\d+/, "");
}

/**
 * Returns a script that marks a restore's folder as verified, and removes the files that only the verification needed.
 * @param restored identifies the backup. It is saved in the folder, next to the backup's manifest
 */
export function buildMarkRestoreVerifiedScript(
  folder: string,
  run: string,
  readBack: string,
  restored: Omit<RestorePointWithSource, "manifest">,
): string {
  return wrapRemoteShellScript(
    `for volume in ${QUOTED_VOLUME_NAMES}; do [ -n "$(ls -A ${quoteShellWord(`${folder}/volumes`)}/$volume 2>/dev/null)" ] ` +
      `|| fail ${quoteShellWord(`${folder}/volumes`)}"/$volume is empty or missing: the restored data was removed, ` +
      `so the restore is not verified"; done
rm -rf ${quoteShellWord(readBack)}
mkdir -p ${quoteShellWord(`${folder}/${RESTORE_METADATA_FOLDER}`)}
for part in manifest.json objects.jsonl cluster; do [ ! -e ${quoteShellWord(run)}/$part ] || mv ${quoteShellWord(run)}/$part ${quoteShellWord(`${folder}/${RESTORE_METADATA_FOLDER}`)}/; done
for newer in ${quoteShellWord(`${backupStreamExtractionFolder(folder)}${STREAM_SNAPSHOT_PATHS.cluster}`)}/*.snap; do
  [ -s "$newer" ] || continue
  mkdir -p ${quoteShellWord(`${folder}/${RESTORE_METADATA_FOLDER}/cluster`)}
  mv -f "$newer" ${quoteShellWord(`${folder}/${RESTORE_METADATA_FOLDER}/cluster`)}/
done
${buildWriteRestoreRecordCommand(folder, restored)}
rm -rf ${quoteShellWord(`${folder}/raw`)}
sync
echo ${restored.point.accept ? "damaged" : "proven"} >${quoteShellWord(`${folder}/${RESTORE_STATE_FILE}`)}`,
  );
}

/** Returns a script that prints "user VOLUME WHO" for each container or process that uses a volume. */
export function buildListVolumeProcessesScript(volumesRoot: string): string {
  return wrapRemoteShellScript(`${LIST_VOLUME_PROCESSES_SHELL_FUNCTION}
for volume in ${QUOTED_VOLUME_NAMES}; do
  users_of ${quoteShellWord(volumesRoot)}/$volume | while read -r user; do echo "user $volume $user"; done
  [ ! -e ${quoteShellWord(volumesRoot)}/$volume/pgdata/postmaster.pid ] || echo "note $volume was not stopped cleanly: its postmaster.pid still exists"
done`);
}

/**
 * Returns a script that replaces each live volume with the restored one, and keeps the old data under a timestamped
 * name. The timestamp is saved in the restore's folder, so an interrupted swap resumes with the same names.
 */
export function buildSwapVolumesScript(volumesRoot: string, folder: string, stamp: string): string {
  return wrapRemoteShellScript(
    loadShellScript("scripts/data/restore/swap/swap.sh", {
      VOLUMES_ROOT: volumesRoot,
      RESTORE_FOLDER: folder,
      VOLUMES: RESTORED_VOLUMES,
      STAMP: stamp,
      STAMP_FILE: SWAP_TIMESTAMP_FILE,
      STATE_FILE: RESTORE_STATE_FILE,
      BEFORE_RESTORE: PRE_RESTORE_FOLDER_INFIX,
    }),
  );
}

/**
 * Returns read-only shell code that selects what `--undo` reverts: an interrupted volume swap, an interrupted undo, or
 * else the newest in-place restore. The old data of every volume must still exist, because volumes from different times
 * would be inconsistent.
 */
function selectUndoCommands(volumesRoot: string): string {
  return loadShellScript("scripts/data/restore/swap/select-undo.sh", {
    VOLUMES_ROOT: volumesRoot,
    VOLUMES: RESTORED_VOLUMES,
    RESTORE_PREFIX: RESTORE_FOLDER_PREFIX,
    STAMP_FILE: SWAP_TIMESTAMP_FILE,
    UNDO_FILE: UNDO_IN_PROGRESS_MARKER_FILE,
    BEFORE_RESTORE: PRE_RESTORE_FOLDER_INFIX,
    BEFORE_RESTORE_PATTERN: PRE_RESTORE_FOLDER_INFIX.replaceAll(".", "\\."),
  });
}

/**
 * Returns a read-only script that prints the timestamp of the restore that an undo would revert, or fails with the
 * reason why there is none.
 */
export function buildUndoPrecheckScript(volumesRoot: string): string {
  return wrapRemoteShellScript(`${selectUndoCommands(volumesRoot)}echo "undo $stamp"`);
}

/**
 * Returns a script that reverts all volumes to their data from before an in-place restore. After an interrupted swap,
 * the restored volumes return to their folder, which stays verified. Otherwise they are kept under a timestamped name.
 */
export function buildUndoSwapScript(volumesRoot: string, moment: string): string {
  return wrapRemoteShellScript(
    loadShellScript("scripts/data/restore/swap/undo.sh", {
      SELECT_UNDO: shellCode(selectUndoCommands(volumesRoot)),
      VOLUMES: RESTORED_VOLUMES,
      UNDO_STAMP: moment,
      STAMP_FILE: SWAP_TIMESTAMP_FILE,
      UNDO_FILE: UNDO_IN_PROGRESS_MARKER_FILE,
      BEFORE_RESTORE: PRE_RESTORE_FOLDER_INFIX,
      UNDONE: UNDONE_RESTORE_FOLDER_INFIX,
    }),
  );
}

/**
 * Returns a script that removes the folders of `--beside` restores and, for "all", the old data that in-place restores
 * kept. It refuses while a swap or an undo is unfinished, because any of those folders may be needed to finish it.
 * @param action "list" gives a read-only script that prints the same folders
 */
export function buildDiscardOldDataScript(
  volumesRoot: string,
  what: "all" | "beside" = "all",
  action: "remove" | "list" = "remove",
): string {
  const discard = (variable: string): string =>
    action === "list" ? sh`echo "would remove $${variable}"` : sh`rm -rf "$${variable}"\necho "removed $${variable}"`;
  const aside = `for volume in ${QUOTED_VOLUME_NAMES}; do
  for old in "$root/$volume${PRE_RESTORE_FOLDER_INFIX}"* "$root/$volume${UNDONE_RESTORE_FOLDER_INFIX}"*; do
    [ -d "$old" ] || continue
    [ -d "$root/$volume" ] || fail "$root/$volume is missing, so $old may be the only copy of the data: nothing more was removed"
    ${discard("old")}
  done
done
`;
  return wrapRemoteShellScript(`root=${quoteShellWord(volumesRoot)}
half=$(${PRINT_UNFINISHED_VOLUME_SWAPS_SCRIPT.replaceAll("\n", "; ")})
[ -z "$half" ] || fail "a restore on this node left the volumes partly swapped ($half), and all of its folders may be needed: finish it, or revert it (data restore --undo); nothing was removed"
${what === "all" ? aside : ""}for folder in "$root/${RESTORE_FOLDER_PREFIX}"*; do
  [ -f "$folder/${RESTORE_STATE_FILE}" ] || continue
  ${discard("folder")}
done`);
}

/** Returns a script that removes one restore's folder. It refuses a folder that no restore created. */
export function buildRemoveRestoreFolderScript(folder: string): string {
  return wrapRemoteShellScript(
    `[ ! -e ${quoteShellWord(folder)} ] || [ -f ${quoteShellWord(`${folder}/${RESTORE_STATE_FILE}`)} ] || ` +
      `fail ${quoteShellWord(`${folder} was not created by a restore, so it was not deleted`)}
rm -rf ${quoteShellWord(folder)}`,
  );
}
