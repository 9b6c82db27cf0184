# shellcheck shell=sh
# Replaces each live volume with the restored one, and keeps the old data. Runs on a node, inside node-script.sh.
# shellcheck disable=SC2043 # the placeholder in the loops expands to a list
root=@@VOLUMES_ROOT@@
folder=@@RESTORE_FOLDER@@
if [ ! -e "$folder/@@STAMP_FILE@@" ]; then
  # The swap has not begun. Check that the restore is complete before the first rename.
  grep -qsxE 'proven|damaged' "$folder/@@STATE_FILE@@" || fail "$folder is not verified; nothing was renamed"
  for volume in @@VOLUMES@@; do
    [ -n "$(ls -A "$folder/volumes/$volume" 2>/dev/null)" ] ||
      fail "$folder/volumes/$volume is empty or missing, although $folder is marked as verified; nothing was renamed. Remove $folder and restore again"
  done
  echo @@STAMP@@ >"$folder/@@STAMP_FILE@@"
fi
stamp=$(cat "$folder/@@STAMP_FILE@@")

for volume in @@VOLUMES@@; do
  new=$folder/volumes/$volume
  if [ ! -d "$new" ]; then
    # An interrupted run has already swapped this volume.
    [ -d "$root/$volume" ] ||
      fail "neither $new nor $root/$volume exists: they were moved; the previous data is in $root/$volume@@BEFORE_RESTORE@@$stamp"
    echo "already $volume"
    continue
  fi
  if [ -d "$root/$volume" ]; then
    # Remove an empty volume, and keep one that has data.
    rmdir "$root/$volume" 2>/dev/null || {
      [ ! -e "$root/$volume@@BEFORE_RESTORE@@$stamp" ] ||
        fail "$root/$volume@@BEFORE_RESTORE@@$stamp already exists: a swap was interrupted and $root/$volume has been written to since; inspect both"
      mv "$root/$volume" "$root/$volume@@BEFORE_RESTORE@@$stamp"
    }
  fi
  mv "$new" "$root/$volume"
  echo "swapped $volume"
done
rm -rf "$folder"
sync
