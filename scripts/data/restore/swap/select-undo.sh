# shellcheck shell=sh
# Selects the restore that an undo reverts, and sets $stamp to its timestamp. Also sets $folder after an interrupted
# swap, or $undone after an interrupted undo. Read-only. Runs on a node, inside node-script.sh.
# shellcheck disable=SC2043 # the placeholder in the loops expands to a list
root=@@VOLUMES_ROOT@@
folder=
undone=
stamp=
for half in "$root"/@@RESTORE_PREFIX@@*/@@STAMP_FILE@@; do
  [ -e "$half" ] || continue
  [ -z "$folder" ] ||
    fail "the swaps of $folder and ${half%/*} were both interrupted: inspect them; nothing was changed"
  folder=${half%/*}
  stamp=$(cat "$half")
done

if [ -z "$folder" ]; then
  if [ -e "$root/@@UNDO_FILE@@" ]; then read -r undone stamp <"$root/@@UNDO_FILE@@" || true; fi
  # Without an interrupted undo, select the newest in-place restore.
  [ -n "$stamp" ] || stamp=$(
    for volume in @@VOLUMES@@; do ls -d "$root/$volume@@BEFORE_RESTORE@@"* 2>/dev/null || true; done |
      sed 's/.*@@BEFORE_RESTORE_PATTERN@@//' | sort | tail -n 1
  )
  [ -n "$stamp" ] ||
    fail "$root has no data from before a restore: it was discarded, or there was none; nothing was changed"
  if [ -z "$undone" ]; then
    for volume in @@VOLUMES@@; do
      [ -d "$root/$volume@@BEFORE_RESTORE@@$stamp" ] ||
        fail "the restore of $stamp kept no $volume: it was empty then, or discarded, \
and the other volumes alone are not a consistent state; nothing was changed. Restore another backup instead"
    done
  fi
fi
