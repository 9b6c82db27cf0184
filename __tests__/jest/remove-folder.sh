#!/bin/sh
# Removes the folder $1 once standard input is closed, which happens when the process that owns the folder ends.
cat >/dev/null

# A Nomad client that runs as root leaves its tasks' secrets mounted.
list_mounts() {
  [ ! -r /proc/mounts ] || awk -v prefix="$1/" 'index($2, prefix) == 1 { print $2 }' /proc/mounts | sort -r
}

# After Ctrl-C, the tests' programs may write for a few more seconds.
for _ in 1 2 3 4 5; do
  list_mounts "$1" | while read -r mount; do umount -l "$mount"; done
  # Never delete through a mount: its source may be outside the folder.
  if [ -z "$(list_mounts "$1")" ]; then
    rm -rf "$1" 2>/dev/null && exit
    find "$1" -type d -exec chmod u+rwx {} \; 2>/dev/null
  fi
  sleep 1
done
echo "The temporary folder $1 could not be removed." >&2
exit 1
