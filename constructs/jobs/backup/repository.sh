# shellcheck shell=sh
# Functions of the backup job's restic task that open, list and maintain the repositories.
# Every command works on RESTIC_REPOSITORY and stops at $deadline.
# $steps/local and $steps/s3 are snapshot tables, in the format of backup/table.awk.
# shellcheck disable=SC2034,SC2154 # Variables are shared with the other fragments.

# limited ARGUMENT...: runs restic until the deadline. It is stopped with SIGINT, so that it removes its lock.
limited() {
  left=$((deadline - $(date +%s)))
  [ "$left" -gt 0 ] || { echo "no time is left in this run" >&2; return 124; }
  [ -z "${upload_kib:-}" ] || set -- "$@" --limit-upload "$upload_kib"
  ${launch:-} timeout -s INT "$left" restic "$cache" "$@"
}

# guarded MIB ARGUMENT...: like limited, but stops restic once less than MIB is free on the volume. The size of a
# snapshot is not known in advance.
guarded() {
  floor=$1
  shift
  (launch="exec"; limited "$@") &
  writer=$!
  while kill -0 "$writer" 2>/dev/null; do
    if ! shortage=$(room_above "$floor" 2>&1); then
      kill "$writer" 2>/dev/null
      wait "$writer" && return 0
      free_space >&2
      echo "$shortage" >&2
      return 1
    fi
    sleep 0.1
  done
  wait "$writer"
}

# room_above MIB: fails if less than MIB is free on the volume.
room_above() (RESERVE_MIB=$1; room "$BACKUP_MOUNT")

# Prints the Unix time beyond which a recorded time is in the future, and so was left by a clock step.
horizon() { echo $(($(date +%s) + MAX_LAG_SECONDS)); }

# elapsed FILE SECONDS: succeeds unless FILE starts with a Unix time within the last SECONDS.
elapsed() {
  since=$(cut -d ' ' -f 1 "$1" 2>/dev/null)
  case $since in "" | *[!0-9]*) return 0 ;; esac
  [ "$since" -gt "$(horizon)" ] || [ $(($(date +%s) - since)) -ge "$2" ]
}

# probe ARGUMENT...: runs the first restic command against a repository, and aborts it at its third retry.
# restic itself would retry a rejected S3 key for 15 minutes.
probe() {
  : >"$steps/probe"
  timeout 60 restic "$cache" "$@" 2>"$steps/probe" &
  probed=$!
  while kill -0 "$probed" 2>/dev/null; do
    if [ "$(grep -c "retrying after" "$steps/probe")" -ge 3 ]; then kill "$probed"; break; fi
    sleep 0.1
  done
  wait "$probed" && return 0
  [ -s "$steps/probe" ] || echo "no answer within 60 s" >"$steps/probe"
  { grep "retrying after" "$steps/probe" | sed 's/.*retrying after [^ ]* //' | grep . ||
    grep -m 1 "^Fatal" "$steps/probe" || cat "$steps/probe"; } | tail -n 1 >&2
  return 1
}

# open_repository FILE: writes the repository's config to FILE. After a key rotation, it opens the repository with a
# previous key, and replaces that key with the current one.
open_repository() {
  probe --no-lock cat config >"$1" && return 0
  grep -q "wrong password" "$steps/probe" && [ -r "${KEY_BEFORE_FILE:-}" ] || return 1
  while read -r former <&3; do
    [ -n "$former" ] || continue
    printf '%s\n' "$former" >"$run_key.former"
    limited --no-lock --password-file "$run_key.former" cat config >"$1" 2>/dev/null || continue
    echo "restic: adding the current key to the repository"
    (export RESTIC_PASSWORD_FILE="$run_key.former"; limited unlock &&
      retried limited key passwd --new-password-file "$run_key")
    return
  done 3<"$KEY_BEFORE_FILE"
  return 1
}

# in_s3 PROGRAM...: runs a program against the S3 repository.
# shellcheck disable=SC2015,SC2030 # The error covers both tests, and the settings are meant only for this subshell.
in_s3() (
  [ -n "$AWS_ACCESS_KEY_ID" ] && [ -n "$AWS_SECRET_ACCESS_KEY" ] ||
    { echo "BACKUP_S3_KEY_ID and BACKUP_S3_SECRET_KEY are not set (ops/backup-access)" >&2; exit 1; }
  export RESTIC_REPOSITORY="$S3_REPOSITORY"
  upload_kib=${S3_UPLOAD_KIB:-}
  "$@"
)

# Creates the local repository. It reuses the S3 repository's chunker parameters, so that unchanged data is copied once.
create_local() {
  if [ -n "${S3_REPOSITORY:-}" ] && in_s3 open_repository /dev/null 2>/dev/null; then
    limited init --from-repo "$S3_REPOSITORY" --from-password-file "$run_key" --copy-chunker-params
  else
    limited init
  fi
}

# Sorts a snapshot table by time, newest first.
newest_first() { LC_ALL=C sort -k 2,2r; }

# list TABLE: writes the repository's snapshot table to the file TABLE.
list() {
  limited --no-lock snapshots --json --host "$SNAPSHOT_HOST" --tag @@SNAPSHOT_TAG@@ --tag @@STREAM_SNAPSHOT_TAG@@ \
    >"$1.json" || return
  awk '@@TABLE_PROGRAM@@' "$1.json" >"$1.new" && newest_first <"$1.new" >"$1"
}

# new_step [COUNT]: sets the deadline to COUNT step timeouts from now (default 1).
new_step() { deadline=$(($(date +%s) + ${1:-1} * STEP_SECONDS)); }

# within_interval [DIVISOR]: sets the deadline to the end of the backup interval, or to a fraction of the time until
# then, but at least two minutes from now.
within_interval() {
  spent=$(($(date +%s) - began))
  left=$(((RUN_SECONDS - (spent > 0 ? spent : 0)) / ${1:-1}))
  deadline=$(($(date +%s) + (left > 120 ? left : 120)))
}

# maintain yes|no: applies retention, and then checks the repositories, so that a slow check delays nothing else. Pass no
# to skip the checks and the S3 retention. Failures are only warnings.
maintain() {
  rm -f "$steps/check-failed"
  expire "$1"
  if [ "$1" = yes ]; then
    suspended=$(ls "$damaged" 2>/dev/null)
    within_interval 2
    check "" 7 "the repository"
    [ -z "$suspended" ] || expire yes
    within_interval
    [ ! -e "$steps/s3" ] || in_s3 check_s3
  fi
  report_damage
}
