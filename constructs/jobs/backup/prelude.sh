# shellcheck shell=sh
# Start of the backup job's database and restic scripts: shared paths, error handling and disk space checks.
# The tasks of a run share NOMAD_ALLOC_DIR. Each records its results in data/steps, which the report task reads.
set -eu
umask 077
data=$NOMAD_ALLOC_DIR/data
steps=$data/steps
errors=$steps/@@TASK@@-errors
mkdir -p "$steps"

# fail REASON: logs the reason, records it for the report task, and exits.
fail() {
  # With --json, restic wraps its error message too.
  set -- "$(printf '%s\n' "$1" | sed 's/{"message_type":"exit_error".*"message":"\(.*\)"}$/\1/')"
  echo "@@TASK@@: $1" >&2
  printf '%s\n' "@@TASK@@: $1" >"$steps/failed"
  exit 1
}

# run WHAT PROGRAM...: runs a program and logs its stderr. If it fails, so does the task, with the last line of
# stderr as the reason.
run() {
  what=$1
  shift
  if "$@" 2>"$errors"; then cat "$errors" >&2; return 0; else status=$?; fi
  cat "$errors" >&2
  if [ "$status" = 124 ] || [ "$status" = 130 ] || [ "$status" = 143 ]; then fail "$what: timed out after $STEP_SECONDS s"; fi
  fail "$what: $(tail -n 1 "$errors")"
}

# free_mib FOLDER: prints the free space on a folder's disk, in MiB.
free_mib() { df -Pk "$1" | awk 'NR == 2 { printf "%d", $4 / 1024 }'; }

# room FOLDER: fails if less than RESERVE_MIB is free on a folder's disk. A Nomad server and a Consul server share
# that disk, and neither survives it filling up.
room() {
  free=$(free_mib "$1")
  [ "$free" -ge "$RESERVE_MIB" ] && return 0
  echo "only $free MiB are free on the disk of $1, and $RESERVE_MIB MiB are reserved for the Nomad and Consul servers \
that share it. Fix: free disk space on this node (docs/guides/backup.md), \
or give the volume gvfx-backup and Nomad's data folder a larger disk" >&2
  return 1
}
