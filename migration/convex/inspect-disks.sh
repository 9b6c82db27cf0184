# shellcheck shell=sh
# Prints the file system and free space of folders, and the space that they use. Read-only. Runs on a node, inside
# node-script.sh.

# disk PATH: prints the file system and its free KiB. ZFS datasets share their pool's space, so they print its name.
disk() {
  [ -d "$1" ] || fail "$1 does not exist; deploy foundation, or mount its disk"
  df -Pk "$1" | awk 'NR == 2 { if ($1 !~ /^\//) sub(/\/.*/, "", $1); print $1, $4 }'
}

# used PATH: prints a folder's size in KiB. du's status is ignored, because a file may be deleted while it counts.
used() {
  [ -r "$1" ] || fail "$1 is not readable; the SSH user needs passwordless sudo"
  du -sk "$1" 2>/dev/null | cut -f 1
}

@@QUERY@@
