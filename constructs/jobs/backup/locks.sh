# shellcheck shell=sh
# Functions of the backup job's restic task that remove the stale restic locks of this node's earlier runs.
# A lock names the host that took it. restic recognizes a dead process only on its own host, and otherwise waits 30
# minutes. Each run's container has a new host name, so the runs record theirs on the volume.
# shellcheck disable=SC2154 # Variables are shared with the other fragments.
run_hosts=$BACKUP_MOUNT/run-hosts

# Records this run's host name. Call it only while holding the volume's flock: that proves that the others have ended.
record_host() {
  { tail -n 99 "$run_hosts" 2>/dev/null; uname -n; } >"$run_hosts.new" && sync "$run_hosts.new" &&
    mv "$run_hosts.new" "$run_hosts"
}

# Removes the repository's stale locks. restic can remove a recent lock only together with all others, so this fails
# while any other process has one, such as a restore or a run on the other node.
remove_stale_locks() {
  limited unlock >&2 || return
  locks=$(limited --no-lock list locks) || return
  stale=0
  for lock in $locks; do
    limited --no-lock cat lock "$lock" >"$steps/lock" || return
    holder=$(field hostname "$steps/lock")
    if [ "$alone" = no ] || [ "$holder" = "$(uname -n)" ] || ! grep -qsxF -e "$holder" "$run_hosts"; then
      echo "the repository is already locked by a restic process on $holder. Fix: wait until it ends; \
the lock of a killed process expires after 30 minutes" >&2
      return 1
    fi
    stale=$((stale + 1))
  done
  [ "$stale" != 0 ] || return 0
  [ "$(limited --no-lock list locks | sort)" = "$(echo "$locks" | sort)" ] ||
    { echo "the repository is already locked by a restic process that has just started" >&2; return 1; }
  echo "restic: removing the lock of a run that was killed or lost its connection" >&2
  limited unlock --remove-all >&2
}

# retried PROGRAM...: runs a program. If the repository is locked, removes the stale locks and retries once.
retried() {
  if "$@" 2>"$steps/lock-errors"; then cat "$steps/lock-errors" >&2; return 0; else status=$?; fi
  cat "$steps/lock-errors" >&2
  grep -q "already locked" "$steps/lock-errors" && remove_stale_locks || return "$status"
  "$@"
}
