# shellcheck shell=sh
# Reverts the volumes to their data from before an in-place restore. Runs on a node, inside node-script.sh.
# shellcheck disable=SC2043 # the placeholder in the loops expands to a list
# shellcheck disable=SC2154 # select-undo.sh sets $root, $folder, $undone and $stamp
@@SELECT_UNDO@@

# Removes an empty folder at a volume's path, and fails instead of overwriting data.
free_place() {
  [ ! -d "$1" ] || rmdir "$1" 2>/dev/null || fail "$1 was written to after its data was moved to $2: inspect both"
}

if [ -n "$folder" ]; then
  # Revert an interrupted swap: the restored volumes return to their folder.
  for volume in @@VOLUMES@@; do
    new=$folder/volumes/$volume
    old=$root/$volume@@BEFORE_RESTORE@@$stamp
    if [ ! -d "$new" ] && [ -d "$root/$volume" ]; then mv "$root/$volume" "$new"; fi
    if [ -d "$old" ]; then
      free_place "$root/$volume" "$old"
      mv "$old" "$root/$volume"
      echo "restored $volume from $old"
    elif [ ! -d "$root/$volume" ]; then
      # The volume was empty before the swap.
      mkdir -m 0755 "$root/$volume"
    fi
  done
  rm -f "$folder/@@STAMP_FILE@@"
else
  # Revert a completed swap: the current data is kept under a timestamped name.
  [ -n "$undone" ] || undone=@@UNDO_STAMP@@
  echo "$undone $stamp" >"$root/@@UNDO_FILE@@"
  for volume in @@VOLUMES@@; do
    old=$root/$volume@@BEFORE_RESTORE@@$stamp
    # Skip a volume that an interrupted undo has already reverted.
    [ -d "$old" ] || continue
    aside=$root/$volume@@UNDONE@@$undone
    if [ -e "$aside" ]; then
      free_place "$root/$volume" "$old"
    elif [ -d "$root/$volume" ]; then
      mv "$root/$volume" "$aside"
    fi
    mv "$old" "$root/$volume"
    echo "restored $volume from $old"
  done
  rm -f "$root/@@UNDO_FILE@@"
fi
sync
