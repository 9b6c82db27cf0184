# shellcheck shell=sh
# The backup job's main task, which runs in the restic image after backup/prelude.sh and the files of its functions. It
# stores the streams, writes the plan that the database and collect tasks wait for, stores a base backup if one is due,
# and then maintains the repositories.
# shellcheck disable=SC2034,SC2154 # Variables are shared with the other fragments.

set +e

# Prints the cause of the failure in $errors: the error of a request that restic was still retrying, or else the last
# line. It omits the request's file and local port, because each new warning alerts.
# shellcheck disable=SC2317 # Called by warn.
failure_cause() {
  grep "retrying after\|operation successful after" "$errors" | tail -n 1 | sed -n 's/.*retrying after [^ ]* //p' |
    sed 's/.*"http[^"]*": //; s/[^ ]*->//g' | grep . || tail -n 1 "$errors"
}

# warn FILE WHAT: records a warning for the report task in $steps/FILE, with the cause from $errors.
# shellcheck disable=SC2317 # Called by the other fragments.
warn() {
  cat "$errors" >&2
  printf '%s: %s\n' "$2" "$(failure_cause)" >>"$steps/$1"
}

# in_time REASON: pauses one iteration of a polling loop, or fails with REASON once the deadline has passed.
in_time() { [ "$(date +%s)" -lt "$deadline" ] || fail "$1"; sleep 0.2; }

# plan base|stream STREAM: atomically writes the plan for the database and collect tasks.
plan() { printf 'backup=%s\nreserveMib=%s\nstream=%s\n' "$1" "$RESERVE_MIB" "$2" >"$steps/plan.new" && mv "$steps/plan.new" "$steps/plan"; }

# planned KEY: prints a value from the plan.
planned() { sed -n "s/^$1=//p" "$steps/plan"; }

local=$RESTIC_REPOSITORY
damaged=$BACKUP_MOUNT/damaged
with_cache=--cache-dir=$BACKUP_MOUNT/cache
cache=$with_cache
export AWS_ACCESS_KEY_ID="${BACKUP_S3_KEY_ID:-}" AWS_SECRET_ACCESS_KEY="${BACKUP_S3_SECRET_KEY:-}" \
  AWS_DEFAULT_REGION="${S3_REGION:-}"
least_reserve=$RESERVE_MIB
[ "$NODE" != "$DATA_NODE" ] || RESERVE_MIB=$DATA_NODE_RESERVE_MIB
short=no
if [ "$(surplus_mib)" -lt 0 ] || ! room "$data" 2>/dev/null; then
  short=yes
  cache=--no-cache
  rm -f "$BACKUP_MOUNT/ballast"
fi
rm -f "$steps/failed"
echo "$NODE" >"$steps/node"

# Only one run at a time holds this flock, which the kernel releases if the run is killed. While this run holds it
# (alone=yes), the restic locks of this node's earlier runs are stale.
new_step
alone=no
if command -v flock >/dev/null; then
  run "the backup volume cannot be written" touch "$BACKUP_MOUNT/running"
  exec 9>"$BACKUP_MOUNT/running"
  flock -n 9 || echo "restic: waiting for another run of this job"
  until flock -n 9; do in_time "another run of this job holds the repository, and has not ended within $STEP_SECONDS s"; done
  alone=yes
  record_host
fi
[ -e "$steps/began" ] || date +%s >"$steps/began"
began=$(cat "$steps/began")
# Use a copy of the key, because Nomad may render a rotated key into the original file during the run.
run_key=$RESTIC_PASSWORD_FILE.$$
trap 'rm -f "$run_key" "$run_key.former"' EXIT
run "the backup key cannot be read" copy_live "$RESTIC_PASSWORD_FILE" "$run_key"
export RESTIC_PASSWORD_FILE="$run_key"

# Open the repository, creating it if it is missing. The report task compares its ID with the previous run's.
new_step
if [ ! -e "$local/config" ]; then
  echo "restic: there is no repository on this volume yet; creating an empty one"
  run "a repository cannot be created on the backup volume" create_local
  : >"$steps/new-repository"
fi
run "the repository on the backup volume does not open with the current key (ops/backup)" \
  open_repository "$steps/config"
field id "$steps/config" | grep . >"$steps/repository" || fail "the repository on the backup volume has no id"
[ ! -e "$BACKUP_MOUNT/accept-repository" ] || : >"$steps/accepted"
run "the repository on the backup volume cannot be listed" list "$steps/local"
[ "$short" = no ] || free_space
cache=$with_cache

# Store the streams, and decide whether this run needs a base backup.
if [ ! -e "$steps/plan" ]; then
  until [ -e "$steps/cluster" ]; do in_time "no cluster snapshots after $STEP_SECONDS s: see the log of the task collect"; done
  restore_new_nomad_snapshot
  retire_streams
  [ "$short" = no ] || { end_if_full "$(current_stream)"; retire_streams; }
  current=$(current_stream)
  if healthy "$current" && ! base_is_due "$current" && with_stored_nomad_snapshot store_stream "$current"; then
    echo "$current" >"$steps/stream"
    cp "$steps/stream-summary" "$steps/stored"
    plan stream "$current"
  else
    [ -z "$current" ] || store_rest "$current"
    # Copy to S3 and apply retention now, because Nomad stops this task if the base backup fails. If the previous one
    # failed, this may go on for days, so the rest of the maintenance cannot wait either.
    if [ -s "$steps/local" ]; then
      if [ -e "$BACKUP_MOUNT/base-unfinished" ]; then
        copy_off_site 120
        maintain yes
      else
        [ -e "$unfinished" ] || copy_off_site 120
        maintain no
      fi
    fi
    touch "$BACKUP_MOUNT/base-unfinished"
    current=$(current_stream)
    healthy "$current" || current=
    list_superseded "$current" >"$steps/superseded"
    date +%s >"$steps/waiting"
    plan base "$current"
  fi
fi

# Wait for the base backup, store it, and link it to the stream.
if [ ! -e "$steps/stored" ]; then
  cp "$steps/began" "$steps/refreshed"
  until [ -e "$steps/collected" ]; do
    # If another task ran out of disk space, free some before Nomad restarts that task.
    if [ "$short" = no ] && grep -qs "MiB are free" "$steps/failed"; then short=yes; new_step; free_space; fi
    # No other run starts meanwhile, so store and copy the stream at every interval. A failed collect task is about to
    # replace the cluster snapshots.
    if elapsed "$steps/refreshed" "$RUN_SECONDS" && ! grep -qs "^collect:" "$steps/failed"; then
      date +%s >"$steps/refreshed"
      new_step
      [ -z "$(base_of "$(current_stream)")" ] || { store_rest "$(current_stream)" && copy_off_site; }
    fi
    # Allow one step timeout each for copying Postgres, verifying the copy, and copying the objects. A restart of this
    # task does not extend that.
    deadline=$(($(cat "$steps/waiting") + 3 * STEP_SECONDS))
    in_time "the base backup was not collected in time: see the logs of the tasks database and collect"
  done
  new_step
  [ -e "$steps/base-summary" ] || store_base "$(planned stream)"
  cache_manifest
  [ ! -e "$steps/linked" ] || adopt_base "$(planned stream)"
  [ -e "$steps/stream" ] || fact startedAt >"$steps/point"
  cp "$steps/base-summary" "$steps/stored"
  rm -f "$BACKUP_MOUNT/base-due" "$BACKUP_MOUNT/base-unfinished"
fi
rm -f "$BACKUP_MOUNT/accept-repository"

touch "$steps/maintaining"
copy_off_site
maintain yes
keep_ballast
rm -f "$steps/maintaining"
