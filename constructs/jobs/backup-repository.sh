# shellcheck shell=sh
# Functions of the backup job's restic task that open, list, prune, check and copy the repositories.
# Every command works on RESTIC_REPOSITORY and stops at $deadline.
# $steps/local and $steps/s3 are snapshot tables, in the format of backup-table.awk.
# shellcheck disable=SC2034,SC2154 # Variables are shared with the other fragments.

# limited ARGUMENT...: runs restic until the deadline. It is stopped with SIGINT, so that it removes its lock.
limited() {
  left=$((deadline - $(date +%s)))
  [ "$left" -gt 0 ] || { echo "no time is left in this run" >&2; return 124; }
  timeout -s INT "$left" restic "$cache" "$@"
}

# retried PROGRAM...: runs a program. If the repository is locked, removes a killed run's lock and retries once.
retried() {
  if "$@" 2>"$steps/lock-errors"; then cat "$steps/lock-errors" >&2; return 0; else status=$?; fi
  cat "$steps/lock-errors" >&2
  grep -q "already locked" "$steps/lock-errors" || return "$status"
  if [ "$alone" = yes ]; then
    echo "restic: removing the lock of a run that was killed" >&2
    limited unlock --remove-all >&2 || return "$status"
  else
    limited unlock >&2 || return "$status"
  fi
  "$@"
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

# in_s3 PROGRAM...: runs a program against the S3 repository. Both app nodes write to S3, so locks there are removed by
# force only if this node's previous run was killed while it was using S3.
# shellcheck disable=SC2015,SC2030 # The error covers both tests, and alone is meant to change only in this subshell.
in_s3() (
  [ -n "$AWS_ACCESS_KEY_ID" ] && [ -n "$AWS_SECRET_ACCESS_KEY" ] ||
    { echo "BACKUP_S3_KEY_ID and BACKUP_S3_SECRET_KEY are not set (ops/backup-access)" >&2; exit 1; }
  export RESTIC_REPOSITORY="$S3_REPOSITORY"
  [ -n "$(find "$BACKUP_MOUNT/s3-in-use" -mmin -90 2>/dev/null)" ] || alone=no
  touch "$BACKUP_MOUNT/s3-in-use"
  "$@"
  status=$?
  rm -f "$BACKUP_MOUNT/s3-in-use"
  exit "$status"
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

# Filters a snapshot table down to the rows that the retention policy keeps.
kept() {
  awk -v keepLast="$KEEP_LAST" -v keepDaily="$KEEP_DAILY" -v keepWeekly="$KEEP_WEEKLY" -v keepWal="$KEEP_WAL_SECONDS" \
    -v live="$(live_bases)" '@@RETENTION_PROGRAM@@'
}

# forget TABLE: forgets the expired snapshots, and removes their rows from TABLE.
forget() {
  kept <"$1" >"$1.kept" || return
  [ -s "$1.kept" ] || return 0
  expired=$(awk 'NR == FNR { kept[$1]; next } !($1 in kept) { print $1 }' "$1.kept" "$1")
  # shellcheck disable=SC2086 # One argument per snapshot ID.
  [ -z "$expired" ] || retried limited forget --quiet $expired || return
  newest_first <"$1.kept" >"$1"
}

# Marks both repositories for pruning. Each marker stays until its prune has succeeded.
prune_is_due() { touch "$BACKUP_MOUNT/prune-due" "$BACKUP_MOUNT/prune-due-s3"; }

# Prunes the local repository. Repacking writes before it deletes, so it is limited to half of the free space.
prune_local() { retried limited prune --max-repack-size "$(($(free_mib "$BACKUP_MOUNT") / 2))M"; }

# Applies retention to the local repository and the cached manifests, and prunes if that is due.
expire_local() {
  forget "$steps/local" || return
  for file in "$BACKUP_MOUNT"/manifests/*.json; do
    [ -e "$local/snapshots/$(basename "$file" .json)" ] || rm -f "$file"
  done
  [ ! -e "$BACKUP_MOUNT/prune-due" ] || { prune_local && rm "$BACKUP_MOUNT/prune-due"; }
}

# Applies retention to the S3 repository, and prunes if that is due.
expire_s3() {
  forget "$steps/s3" || return
  [ ! -e "$BACKUP_MOUNT/prune-due-s3" ] || { retried limited prune && rm "$BACKUP_MOUNT/prune-due-s3"; }
}

# Frees disk space by applying retention early. The first prune only deletes unused packs. Each later one repacks into
# the space that the previous one freed.
free_space() (
  echo "restic: disk space is short; applying retention first"
  rm -f "$BACKUP_MOUNT/ballast"
  [ ! -e "$damaged" ] || exit 0
  cache=--no-cache
  touch "$BACKUP_MOUNT/prune-due"
  forget "$steps/local" && retried limited prune --max-repack-size 0 || exit
  before=-1
  while [ "$(free_mib "$BACKUP_MOUNT")" -gt "$before" ]; do
    before=$(free_mib "$BACKUP_MOUNT")
    prune_local || exit
    if room "$BACKUP_MOUNT" 2>/dev/null; then break; fi
  done
)

# Creates the ballast file, which is deleted when the disk is full: restic must write a lock and an index before it
# can free any space.
keep_ballast() {
  [ ! -e "$BACKUP_MOUNT/ballast" ] && [ "$(free_mib "$BACKUP_MOUNT")" -ge $((RESERVE_MIB + BALLAST_MIB)) ] || return 0
  dd if=/dev/urandom of="$BACKUP_MOUNT/ballast" bs=1048576 count="$BALLAST_MIB" 2>/dev/null
}

# copy_rows FILE: copies the snapshots listed in FILE to S3. restic restarts an interrupted copy from the beginning,
# so a copy that includes a base backup gets a full step timeout, unless a new base backup is waiting.
copy_rows() {
  [ -s "$1" ] || return 0
  if [ "$patient" = yes ] && grep -q '^[^ ]* [^ ]* base ' "$1"; then deadline=$(($(date +%s) + STEP_SECONDS)); fi
  # shellcheck disable=SC2046 # One argument per snapshot ID.
  retried limited copy --from-repo "$local" --from-password-file "$run_key" $(cut -d ' ' -f 1 "$1") &&
    list "$steps/s3"
}

# Copies the snapshots that S3 lacks and that its retention would keep. A copied snapshot has a different ID but the
# same time. The newest base backup and its stream go first, so that a backlog does not delay them.
copy() {
  if ! open_repository /dev/null; then
    if grep -q "retrying after\|wrong password\|no answer" "$steps/probe"; then return 1; fi
    probe init --from-repo "$local" --from-password-file "$run_key" --copy-chunker-params || return
  fi
  # shellcheck disable=SC2031 # This runs inside the subshell of in_s3.
  [ "$alone" = no ] || limited unlock --remove-all || return
  list "$steps/s3" || return
  : >"$steps/newest"
  : >"$steps/backlog"
  awk '!seen[$2 " " $3]++' "$steps/s3" "$steps/local" | newest_first | kept >"$steps/wanted" || return
  awk -v steps="$steps" \
    'FILENAME != ARGV[2] { there[$1]; next } $3 == "base" { bases++ } !($1 in there) { print >(steps (bases > 1 ? "/backlog" : "/newest")) }' \
    "$steps/s3" "$steps/wanted"
  copy_rows "$steps/newest" && cp "$steps/s3" "$steps/copied" && copy_rows "$steps/backlog"
}

# Verifies one seventh of the local data, if a check is due. Damage is recorded in the file $damaged, and nothing is
# removed locally or from S3 until the same part passes. An unfinished check counts neither as a pass nor as damage.
check() {
  last=0
  part=1
  read -r last part 2>/dev/null <"$BACKUP_MOUNT/checked"
  [ ! -e "$damaged" ] || read -r part <"$damaged"
  case $last in "" | *[!0-9]*) last=0 ;; esac
  case $part in [1-7]) ;; *) part=1 ;; esac
  [ -e "$damaged" ] || [ $(($(date +%s) - last)) -ge "$CHECK_SECONDS" ] || return 0
  (cache=--no-cache; retried limited check --read-data-subset="$part/7") 2>"$errors"
  status=$?
  if [ "$status" = 0 ]; then
    printf '%s %s\n' "$(date +%s)" $((part % 7 + 1)) >"$BACKUP_MOUNT/checked"
    rm -f "$damaged"
    : >"$steps/checked"
    prune_is_due
  elif [ "$status" = 124 ] || [ "$status" = 130 ] || [ "$status" = 143 ] ||
    grep -q "already locked\|no space left" "$errors"; then
    warn check-failed "the repository could not be checked in this run, the next one tries again"
    [ ! -e "$damaged" ] ||
      echo "part $part of 7 of the repository was found damaged and has not passed a check since: nothing is pruned; \
keep the volume as it is, and see docs/guides/backup.md" >>"$steps/check-failed"
  else
    warn check-failed "part $part of 7 of the repository is damaged, so pruning is suspended: keep the volume as it is, and see docs/guides/backup.md"
    printf '%s\n' "$part" >"$damaged.new" && mv "$damaged.new" "$damaged"
  fi
}

# Sets the deadline to the end of the backup interval, but at least two minutes from now.
within_interval() {
  deadline=$((began + RUN_SECONDS))
  [ "$deadline" -ge $(($(date +%s) + 120)) ] || deadline=$(($(date +%s) + 120))
}

# maintain yes|no: copies to S3, checks the repository and applies retention. Failures are only warnings.
# Pass yes at the end of a run, or no while a base backup is waiting, which skips the check and the S3 retention.
maintain() {
  patient=$1
  rm -f "$steps/copy-failed" "$steps/check-failed"
  within_interval
  if [ -n "${S3_REPOSITORY:-}" ]; then in_s3 copy 2>"$errors" || warn copy-failed "no off-site copy in S3"; fi
  within_interval
  [ "$patient" = no ] || check
  [ ! -e "$damaged" ] || return 0
  expire_local 2>"$errors" || warn check-failed "old backups cannot be pruned, and the volume will fill up"
  if [ "$patient" = yes ] && [ -n "${S3_REPOSITORY:-}" ] && [ ! -e "$steps/copy-failed" ]; then
    in_s3 expire_s3 2>"$errors" || warn copy-failed "old backups cannot be pruned from S3"
  fi
}
