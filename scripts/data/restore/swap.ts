/** Scripts that swap restored volumes in and out by renaming them. Each can be rerun after an interruption. */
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
  return script(`root=${quoted(volumesRoot)}
folder=${quoted(folder)}
if [ ! -e "$folder/${STAMP_FILE}" ]; then
  # Nothing was renamed yet, and nothing is unless all of it is there.
  [ "$(cat "$folder/${STATE_FILE}" 2>/dev/null)" = proven ] || fail "$folder is not verified; nothing was renamed"
  for volume in ${each}; do [ -n "$(ls -A "$folder/volumes/$volume" 2>/dev/null)" ] || fail "$folder/volumes/$volume is empty or missing, although $folder is marked as verified; nothing was renamed. Remove $folder and restore again"; done
  echo ${quoted(stamp)} >"$folder/${STAMP_FILE}"
fi
stamp=$(cat "$folder/${STAMP_FILE}")
for volume in ${each}; do
  new=$folder/volumes/$volume
  if [ ! -d "$new" ]; then
    [ -d "$root/$volume" ] || fail "neither $new nor $root/$volume is there: somebody moved them; what was there before is $root/$volume${ASIDE}$stamp"
    echo "already $volume"
    continue
  fi
  if [ -d "$root/$volume" ]; then
    rmdir "$root/$volume" 2>/dev/null || { [ ! -e "$root/$volume${ASIDE}$stamp" ] || fail "$root/$volume${ASIDE}$stamp already exists: a swap was interrupted and $root/$volume has been written to since; inspect both"; mv "$root/$volume" "$root/$volume${ASIDE}$stamp"; }
  fi
  mv "$new" "$root/$volume"
  echo "swapped $volume"
done
rm -rf "$folder"
sync`);
}

/**
 * Read-only shell code that selects what an undo reverts: an interrupted swap ($folder and its $stamp), an interrupted
 * undo ($undone and its $stamp), or else the newest in-place restore. That restore must have kept every volume, because
 * volumes from different times would be inconsistent.
 */
const CHOOSE = `folder=
undone=
stamp=
for half in "$root"/${RESTORE_PREFIX}*/${STAMP_FILE}; do
  [ -e "$half" ] || continue
  [ -z "$folder" ] || fail "the swaps of $folder and \${half%/*} were both interrupted: inspect them; nothing was changed"
  folder=\${half%/*}
  stamp=$(cat "$half")
done
if [ -z "$folder" ]; then
  if [ -e "$root/${UNDO_FILE}" ]; then read -r undone stamp <"$root/${UNDO_FILE}" || true; fi
  [ -n "$stamp" ] || stamp=$(for volume in ${each}; do ls -d "$root/$volume${ASIDE}"* 2>/dev/null || true; done | sed 's/.*${ASIDE.replaceAll(".", "\\.")}//' | sort | tail -n 1)
  [ -n "$stamp" ] || fail "$root has no data from before a restore: it was discarded, or there was none; nothing was changed"
  if [ -z "$undone" ]; then
    for volume in ${each}; do
      [ -d "$root/$volume${ASIDE}$stamp" ] || fail "the restore of $stamp kept no $volume: it was empty then, or discarded, and the other volumes alone are not a consistent state; nothing was changed. Restore another backup instead"
    done
  fi
fi`;

/**
 * Returns a read-only script that prints the timestamp of the restore that an undo would revert, or fails with the
 * reason why there is none.
 */
export function undoCheckScript(volumesRoot: string): string {
  return script(`root=${quoted(volumesRoot)}
${CHOOSE}
echo "undo $stamp"`);
}

/**
 * Returns a script that reverts all volumes to their data from before an in-place restore. After an interrupted swap,
 * the restored volumes return to their folder, which stays verified. Otherwise they are kept under a timestamped name.
 */
export function undoScript(volumesRoot: string, moment: string): string {
  return script(`root=${quoted(volumesRoot)}
${CHOOSE}
# An empty folder in a volume's place is removed; data there is not overwritten.
free_place() { [ ! -d "$1" ] || rmdir "$1" 2>/dev/null || fail "$1 was written to while its data was kept aside: inspect it and $2"; }
if [ -n "$folder" ]; then
  for volume in ${each}; do
    new=$folder/volumes/$volume
    old=$root/$volume${ASIDE}$stamp
    if [ ! -d "$new" ] && [ -d "$root/$volume" ]; then mv "$root/$volume" "$new"; fi
    if [ -d "$old" ]; then
      free_place "$root/$volume" "$old"
      mv "$old" "$root/$volume"
      echo "restored $volume from $old"
    elif [ ! -d "$root/$volume" ]; then
      # It was empty before the swap.
      mkdir -m 0755 "$root/$volume"
    fi
  done
  rm -f "$folder/${STAMP_FILE}"
else
  [ -n "$undone" ] || undone=${quoted(moment)}
  echo "$undone $stamp" >"$root/${UNDO_FILE}"
  for volume in ${each}; do
    old=$root/$volume${ASIDE}$stamp
    # Put back already, by an undo that broke off.
    [ -d "$old" ] || continue
    aside=$root/$volume${UNDONE}$undone
    if [ -e "$aside" ]; then free_place "$root/$volume" "$old"; elif [ -d "$root/$volume" ]; then mv "$root/$volume" "$aside"; fi
    mv "$old" "$root/$volume"
    echo "restored $volume from $old"
  done
  rm -f "$root/${UNDO_FILE}"
fi
sync`);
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
