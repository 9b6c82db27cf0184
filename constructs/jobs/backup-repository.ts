/** Shell functions of the task restic that open, list, prune, check and copy the repositories. */
import { SNAPSHOT_TAG } from "../../contracts/backup";
import { STREAM_SNAPSHOT_TAG } from "../../contracts/backup-stream";
import { RETENTION_PROGRAM, TABLE_PROGRAM } from "./backup-retention";

/** Every command works on RESTIC_REPOSITORY and ends at `deadline`. */
const ACCESS = `# SIGINT lets restic remove its lock.
limited() {
  left=$((deadline - $(date +%s)))
  [ "$left" -gt 0 ] || { echo "no time is left in this run" >&2; return 124; }
  timeout -s INT "$left" restic "$cache" "$@"
}
retried() { # PROGRAM...: once more without the lock of a run that was killed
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
# For the first request to a repository. restic retries a refused S3 key for 15 minutes; this ends at its third attempt.
probe() { # ARGUMENT...
  : >"$steps/probe"
  timeout 60 restic "$cache" "$@" 2>"$steps/probe" &
  probed=$!
  while kill -0 "$probed" 2>/dev/null; do
    if [ "$(grep -c "retrying after" "$steps/probe")" -ge 3 ]; then kill "$probed"; break; fi
    sleep 0.1
  done
  wait "$probed" && return 0
  [ -s "$steps/probe" ] || echo "no answer within 60 s" >"$steps/probe"
  { grep "retrying after" "$steps/probe" | sed 's/.*retrying after [^ ]* //' | grep . || grep -m 1 "^Fatal" "$steps/probe" || cat "$steps/probe"; } | tail -n 1 >&2
  return 1
}
# Writes the repository's config to a file. After a rotation an earlier key opens it, and is replaced by the current one.
open_repository() { # FILE
  probe --no-lock cat config >"$1" && return 0
  grep -q "wrong password" "$steps/probe" && [ -r "\${KEY_BEFORE_FILE:-}" ] || return 1
  while read -r former <&3; do
    [ -n "$former" ] || continue
    printf '%s\\n' "$former" >"$run_key.former"
    limited --no-lock --password-file "$run_key.former" cat config >"$1" 2>/dev/null || continue
    echo "restic: adding the current key to the repository"
    (export RESTIC_PASSWORD_FILE="$run_key.former"; limited unlock && retried limited key passwd --new-password-file "$run_key")
    return
  done 3<"$KEY_BEFORE_FILE"
  return 1
}
# Both app nodes write to S3, so a lock there is removed only when this node's previous run was killed while it used S3.
in_s3() ( # PROGRAM...
  [ -n "$AWS_ACCESS_KEY_ID" ] && [ -n "$AWS_SECRET_ACCESS_KEY" ] || { echo "BACKUP_S3_KEY_ID and BACKUP_S3_SECRET_KEY are not set (ops/backup-access)" >&2; exit 1; }
  export RESTIC_REPOSITORY="$S3_REPOSITORY"
  [ -n "$(find "$BACKUP_MOUNT/s3-in-use" -mmin -90 2>/dev/null)" ] || alone=no
  touch "$BACKUP_MOUNT/s3-in-use"
  "$@"
  status=$?
  rm -f "$BACKUP_MOUNT/s3-in-use"
  exit "$status"
)
# Both repositories split files alike, so that what did not change is copied once.
create_local() {
  if [ -n "\${S3_REPOSITORY:-}" ] && in_s3 open_repository /dev/null 2>/dev/null; then
    limited init --from-repo "$S3_REPOSITORY" --from-password-file "$run_key" --copy-chunker-params
  else
    limited init
  fi
}
`;

/** `$steps/local` and `$steps/s3` are the tables of backup-retention.ts. */
const RETENTION = `newest_first() { LC_ALL=C sort -k 2,2r; }
list() { # TABLE
  limited --no-lock snapshots --json --host "$SNAPSHOT_HOST" --tag ${SNAPSHOT_TAG} --tag ${STREAM_SNAPSHOT_TAG} >"$1.json" || return
  awk '${TABLE_PROGRAM}' "$1.json" >"$1.new" && newest_first <"$1.new" >"$1"
}
kept() {
  awk -v keepLast="$KEEP_LAST" -v keepDaily="$KEEP_DAILY" -v keepWeekly="$KEEP_WEEKLY" -v keepWal="$KEEP_WAL_SECONDS" -v live="$(live_bases)" '${RETENTION_PROGRAM}'
}
forget() { # TABLE
  kept <"$1" >"$1.kept" || return
  [ -s "$1.kept" ] || return 0
  expired=$(awk 'NR == FNR { kept[$1]; next } !($1 in kept) { print $1 }' "$1.kept" "$1")
  # shellcheck disable=SC2086
  [ -z "$expired" ] || retried limited forget --quiet $expired || return
  newest_first <"$1.kept" >"$1"
}
# A marker stays until its prune has succeeded. Repacking writes before it deletes, so it gets half of the free space.
prune_is_due() { touch "$BACKUP_MOUNT/prune-due" "$BACKUP_MOUNT/prune-due-s3"; }
prune_local() { retried limited prune --max-repack-size "$(($(free_mib "$BACKUP_MOUNT") / 2))M"; }
expire_local() {
  forget "$steps/local" || return
  for file in "$BACKUP_MOUNT"/manifests/*.json; do
    [ -e "$local/snapshots/$(basename "$file" .json)" ] || rm -f "$file"
  done
  [ ! -e "$BACKUP_MOUNT/prune-due" ] || { prune_local && rm "$BACKUP_MOUNT/prune-due"; }
}
expire_s3() {
  forget "$steps/s3" || return
  [ ! -e "$BACKUP_MOUNT/prune-due-s3" ] || { retried limited prune && rm "$BACKUP_MOUNT/prune-due-s3"; }
}
# The first prune only deletes unused packs. Each later one repacks into the space that the one before has freed.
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
# restic must write a lock and an index before it frees anything.
keep_ballast() {
  [ ! -e "$BACKUP_MOUNT/ballast" ] && [ "$(free_mib "$BACKUP_MOUNT")" -ge $((RESERVE_MIB + BALLAST_MIB)) ] || return 0
  dd if=/dev/urandom of="$BACKUP_MOUNT/ballast" bs=1048576 count="$BALLAST_MIB" 2>/dev/null
}
`;

/**
 * Copies what S3 lacks and would keep. A copy has another id but the same time. The newest base and its stream
 * go first, so that a backlog does not delay them. restic restarts an interrupted copy from the beginning:
 * one that includes a base backup gets a step's whole time, unless a new base backup is waiting.
 */
const COPY = `copy_rows() { # FILE
  [ -s "$1" ] || return 0
  if [ "$patient" = yes ] && grep -q '^[^ ]* [^ ]* base ' "$1"; then deadline=$(($(date +%s) + STEP_SECONDS)); fi
  # shellcheck disable=SC2046
  retried limited copy --from-repo "$local" --from-password-file "$run_key" $(cut -d ' ' -f 1 "$1") && list "$steps/s3"
}
copy() {
  if ! open_repository /dev/null; then
    if grep -q "retrying after\\|wrong password\\|no answer" "$steps/probe"; then return 1; fi
    probe init --from-repo "$local" --from-password-file "$run_key" --copy-chunker-params || return
  fi
  [ "$alone" = no ] || limited unlock --remove-all || return
  list "$steps/s3" || return
  : >"$steps/newest"
  : >"$steps/backlog"
  awk '!seen[$2 " " $3]++' "$steps/s3" "$steps/local" | newest_first | kept >"$steps/wanted" || return
  awk -v steps="$steps" 'FILENAME != ARGV[2] { there[$1]; next } $3 == "base" { bases++ } !($1 in there) { print >(steps (bases > 1 ? "/backlog" : "/newest")) }' "$steps/s3" "$steps/wanted"
  copy_rows "$steps/newest" && cp "$steps/s3" "$steps/copied" && copy_rows "$steps/backlog"
}
`;

/**
 * A check reads one seventh of the data. Damage is recorded in the file `damaged`: until that same part
 * passes, nothing is removed here or in S3. A check that could not finish proves nothing.
 */
const CHECK = `check() {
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
    printf '%s %s\\n' "$(date +%s)" $((part % 7 + 1)) >"$BACKUP_MOUNT/checked"
    rm -f "$damaged"
    : >"$steps/checked"
    prune_is_due
  elif [ "$status" = 124 ] || [ "$status" = 130 ] || [ "$status" = 143 ] || grep -q "already locked\\|no space left" "$errors"; then
    warn check-failed "the repository could not be checked in this run, the next one tries again"
    [ ! -e "$damaged" ] || echo "part $part of 7 of the repository was found damaged and has not passed a check since: nothing is pruned; keep the volume as it is, and see docs/guides/backup.md" >>"$steps/check-failed"
  else
    warn check-failed "part $part of 7 of the repository is damaged, so pruning is suspended: keep the volume as it is, and see docs/guides/backup.md"
    printf '%s\\n' "$part" >"$damaged.new" && mv "$damaged.new" "$damaged"
  fi
}
`;

/** What follows the storing. Its failures are warnings. Each part ends with the interval, but has two minutes at least. */
const MAINTENANCE = `within_interval() {
  deadline=$((began + RUN_SECONDS))
  [ "$deadline" -ge $(($(date +%s) + 120)) ] || deadline=$(($(date +%s) + 120))
}
maintain() { # yes: the run's last work; no: a base backup is waiting
  patient=$1
  rm -f "$steps/copy-failed" "$steps/check-failed"
  within_interval
  if [ -n "\${S3_REPOSITORY:-}" ]; then in_s3 copy 2>"$errors" || warn copy-failed "no off-site copy in S3"; fi
  within_interval
  [ "$patient" = no ] || check
  [ ! -e "$damaged" ] || return 0
  expire_local 2>"$errors" || warn check-failed "old backups cannot be pruned, and the volume will fill up"
  if [ "$patient" = yes ] && [ -n "\${S3_REPOSITORY:-}" ] && [ ! -e "$steps/copy-failed" ]; then
    in_s3 expire_s3 2>"$errors" || warn copy-failed "old backups cannot be pruned from S3"
  fi
}
`;

export const REPOSITORY_FUNCTIONS = [ACCESS, RETENTION, COPY, CHECK, MAINTENANCE].join("");
