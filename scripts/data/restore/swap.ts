/** Scripts that swap restored volumes in and out by renaming them. Each can be rerun after an interruption. */
import { loadShellScript } from "../../../constructs/shell-script";
import { STREAM_SNAPSHOT_PATHS } from "../../../contracts/backup-stream";
import { quoted } from "../../../contracts/shell";
import { replayRoot } from "./fetch";
import { ASIDE, HALF_DONE, STAMP_FILE, STATE_FILE, UNDO_FILE, UNDONE, USERS_OF_VOLUME } from "./node-facts";
import { script } from "./shell";
import { RECORD_FOLDER, recordPoint } from "./record";
import { RESTORE_PREFIX, RESTORED_VOLUMES, type RestoreRecord } from "./types";

const each = RESTORED_VOLUMES.map(quoted).join(" ");

/** Formats a time in UTC for use in file and folder names: 20261126T030000Z. */
export function stampOf(moment: Date): string {
  return moment.toISOString().replace(/[-:]/g, "").replace(/\.\d+/, "");
}

/** Returns a script that moves the restored Postgres files to pgdata in the new volume. */
export function arrangePostgresScript(folder: string, run: string): string {
  return script(`volume=${quoted(`${folder}/volumes/${RESTORED_VOLUMES[0]}`)}
mkdir -p "$volume"
chmod 0755 "$volume"
[ -e "$volume/pgdata" ] || mv ${quoted(`${run}/postgres`)} "$volume/pgdata"
chmod 0700 "$volume/pgdata"`);
}

/**
 * Returns a script that marks a restore's folder as verified, and removes the files that only the verification needed.
 * @param restored identifies the backup. It is saved next to the backup's manifest, as the folder's record
 */
export function markProvenScript(
  folder: string,
  run: string,
  readBack: string,
  restored: Pick<RestoreRecord, "point" | "from">,
): string {
  return script(`for volume in ${each}; do [ -n "$(ls -A ${quoted(`${folder}/volumes`)}/$volume 2>/dev/null)" ] || fail ${quoted(`${folder}/volumes`)}"/$volume is empty or missing: the restored data was removed, so the restore is not verified"; done
rm -rf ${quoted(readBack)}
mkdir -p ${quoted(`${folder}/${RECORD_FOLDER}`)}
for part in manifest.json objects.jsonl cluster; do [ ! -e ${quoted(run)}/$part ] || mv ${quoted(run)}/$part ${quoted(`${folder}/${RECORD_FOLDER}`)}/; done
for newer in ${quoted(`${replayRoot(folder)}${STREAM_SNAPSHOT_PATHS.cluster}`)}/*.snap; do
  [ -s "$newer" ] || continue
  mkdir -p ${quoted(`${folder}/${RECORD_FOLDER}/cluster`)}
  mv -f "$newer" ${quoted(`${folder}/${RECORD_FOLDER}/cluster`)}/
done
${recordPoint(folder, restored)}
rm -rf ${quoted(`${folder}/raw`)}
sync
echo proven >${quoted(`${folder}/${STATE_FILE}`)}`);
}

/** Returns a script that prints "user VOLUME WHO" for each container or process that uses a volume. */
export function idleScript(volumesRoot: string): string {
  return script(`${USERS_OF_VOLUME}
for volume in ${each}; do
  users_of ${quoted(volumesRoot)}/$volume | while read -r user; do echo "user $volume $user"; done
  [ ! -e ${quoted(volumesRoot)}/$volume/pgdata/postmaster.pid ] || echo "note $volume was not stopped cleanly: its postmaster.pid is left"
done`);
}

/**
 * Returns a script that replaces each live volume with the restored one, and keeps the old data under a timestamped
 * name. The timestamp is saved in the restore's folder, so an interrupted swap resumes with the same names.
 */
export function swapScript(volumesRoot: string, folder: string, stamp: string): string {
  return script(
    loadShellScript("scripts/data/restore/swap.sh", {
      VOLUMES_ROOT: quoted(volumesRoot),
      RESTORE_FOLDER: quoted(folder),
      VOLUMES: each,
      STAMP: quoted(stamp),
      STAMP_FILE,
      STATE_FILE,
      BEFORE_RESTORE: ASIDE,
    }),
  );
}

/**
 * Returns read-only shell code that selects what an undo reverts: an interrupted swap, an interrupted undo, or else the
 * newest in-place restore. That restore must have kept every volume, because volumes from different times would be
 * inconsistent.
 */
function selectUndoCommands(volumesRoot: string): string {
  return loadShellScript("scripts/data/restore/select-undo.sh", {
    VOLUMES_ROOT: quoted(volumesRoot),
    VOLUMES: each,
    RESTORE_PREFIX,
    STAMP_FILE,
    UNDO_FILE,
    BEFORE_RESTORE: ASIDE,
    BEFORE_RESTORE_PATTERN: ASIDE.replaceAll(".", "\\."),
  });
}

/**
 * Returns a read-only script that prints the timestamp of the restore that an undo would revert, or fails with the
 * reason why there is none.
 */
export function undoCheckScript(volumesRoot: string): string {
  return script(`${selectUndoCommands(volumesRoot)}echo "undo $stamp"`);
}

/**
 * Returns a script that reverts all volumes to their data from before an in-place restore. After an interrupted swap,
 * the restored volumes return to their folder, which stays verified. Otherwise they are kept under a timestamped name.
 */
export function undoScript(volumesRoot: string, moment: string): string {
  return script(
    loadShellScript("scripts/data/restore/undo.sh", {
      SELECT_UNDO: selectUndoCommands(volumesRoot),
      VOLUMES: each,
      UNDO_STAMP: quoted(moment),
      STAMP_FILE,
      UNDO_FILE,
      BEFORE_RESTORE: ASIDE,
      UNDONE,
    }),
  );
}

/**
 * Returns a script that removes the folders of `--beside` restores and, for "all", the old data that in-place restores
 * kept. It refuses while a swap or an undo is unfinished, because any of those folders may be needed to finish it.
 */
export function discardScript(volumesRoot: string, what: "all" | "beside" = "all"): string {
  const aside = `for volume in ${each}; do
  for old in "$root/$volume${ASIDE}"* "$root/$volume${UNDONE}"*; do
    [ -d "$old" ] || continue
    [ -d "$root/$volume" ] || fail "$root/$volume is not there, and $old may be the only data: nothing more was removed"
    rm -rf "$old"
    echo "removed $old"
  done
done
`;
  return script(`root=${quoted(volumesRoot)}
half=$(${HALF_DONE.replaceAll("\n", "; ")})
[ -z "$half" ] || fail "a restore on this node is half in place ($half), and all of its folders may be needed: finish it, or revert it (data restore --undo); nothing was removed"
${what === "all" ? aside : ""}for folder in "$root/${RESTORE_PREFIX}"*; do
  [ -f "$folder/${STATE_FILE}" ] || continue
  rm -rf "$folder"
  echo "removed $folder"
done`);
}

/** Returns a script that removes one restore's folder. It refuses a folder that no restore created. */
export function removeScript(folder: string): string {
  return script(`[ ! -e ${quoted(folder)} ] || [ -f ${quoted(`${folder}/${STATE_FILE}`)} ] || fail ${quoted(`${folder} was not made by a restore; it is left alone`)}
rm -rf ${quoted(folder)}`);
}
