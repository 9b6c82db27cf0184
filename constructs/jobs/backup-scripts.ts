/**
 * The steps of a backup that official programs do, for the shells of their images.
 * NOMAD_ALLOC_DIR is the folder that the tasks of a run share; what a step did is in
 * its folder data/steps, which the last step reads (runtime/backup).
 */
import { REPOSITORY_FUNCTIONS } from "./backup-repository";
import { SNAPSHOT_FUNCTIONS } from "./backup-snapshots";

/** What every script begins with: where it writes, and how it fails. */
const BEGIN = (step: string) => `set -eu
umask 077
data=$NOMAD_ALLOC_DIR/data
steps=$data/steps
errors=$steps/${step}-errors
mkdir -p "$steps"
fail() {
  echo "${step}: $1" >&2
  printf '%s\\n' "${step}: $1" >"$steps/failed"
  exit 1
}
# What a program says goes to the log as it is; its last line becomes the reason of the failure.
run() { # WHAT PROGRAM...
  what=$1
  shift
  if "$@" 2>"$errors"; then cat "$errors" >&2; return 0; else status=$?; fi
  cat "$errors" >&2
  if [ "$status" = 124 ] || [ "$status" = 130 ] || [ "$status" = 143 ]; then fail "$what: timed out after $STEP_SECONDS s"; fi
  fail "$what: $(tail -n 1 "$errors")"
}
`;

/** Free space of a folder's disk, which a server of Nomad and Consul shares: neither survives a full one. */
const FREE = `free_mib() { df -Pk "$1" | awk 'NR == 2 { printf "%d", $4 / 1024 }'; }
room() { # FOLDER: fails when less than the reserve is free
  free=$(free_mib "$1")
  [ "$free" -ge "$RESERVE_MIB" ] && return 0
  echo "only $free MiB are free on the disk of $1, and $RESERVE_MIB MiB are reserved for the Nomad and Consul servers that share it. Fix: free disk space on this node (docs/guides/backup.md), or give the volume gvfx-backup and Nomad's data folder a larger disk" >&2
  return 1
}
`;

/**
 * Copies the whole cluster of databases over the replication protocol, with the
 * write-ahead log that makes it consistent, and verifies every file of the copy. The
 * facts that it leaves are what the objects' copy waits for, and go into the manifest.
 *
 * The copy stops while RESERVE_MIB of the disk are still free.
 *
 * pg_basebackup copies from a server of its own major version or an older one, never
 * from a newer one: both come from one image, and that is checked, not assumed.
 */
export const DATABASE_SCRIPT = `#!/bin/bash
${BEGIN("database")}${FREE}export PGPASSWORD="$BACKUP_DB_PASSWORD"
folder=$data/postgres
# The task restic decides whether this run takes a base backup. If that task fails, Nomad stops this one.
if [ -n "\${AWAIT_PLAN:-}" ]; then
  until [ -e "$steps/plan" ]; do sleep 0.5; done
  grep -qx backup=base "$steps/plan" || { echo "database: no base backup is due"; exit 0; }
  RESERVE_MIB=$(sed -n 's/^reserveMib=//p' "$steps/plan")
fi
rm -rf "$folder" "$steps/dumped" "$steps/failed"
for program in pg_basebackup pg_verifybackup pg_controldata psql; do
  command -v "$program" >/dev/null || fail "the image has no $program, which a physical backup needs: use the official image of Postgres (images.postgres in the environment file)"
done
ask() { # a question over the replication protocol, fields parted by |
  psql --no-psqlrc --no-password --tuples-only --no-align --dbname="$POSTGRES_SERVER replication=true connect_timeout=10" --command="$1"
}
run "Postgres does not respond to the backup's role (deploy data-plane, whose task roles creates it)" ask "SHOW server_version" >"$steps/server-version"
server=$(head -n 1 "$steps/server-version")
server=\${server%% *}
tool=$(pg_basebackup --version)
tool=\${tool##*) }
tool=\${tool%% *}
[ "\${tool%%.*}" -ge "\${server%%.*}" ] || fail "pg_basebackup $tool is older than the server ($server) and cannot back it up. Fix: give the Postgres and backup jobs the same image (images.lock.json, postgres), then deploy data-plane"
run "Postgres did not report its system identifier" ask "IDENTIFY_SYSTEM" >"$steps/system"
identity=$(head -n 1 "$steps/system")
run "not enough disk space for a copy of Postgres" room "$data"
# How large the copy gets, only the copy itself shows: it ends before the disk is full.
watched() { # PROGRAM...
  "$@" &
  program=$!
  while kill -0 "$program" 2>/dev/null; do
    if ! room "$data"; then
      kill "$program" 2>/dev/null
      wait "$program"
      rm -rf "$folder"
      return 1
    fi
    sleep 1
  done
  wait "$program"
}
started=$(date -u +%Y-%m-%dT%H:%M:%SZ)
# Without the timeout, a frozen client whose slot exceeds maxSlotWal blocks the server's checkpoints.
run "pg_basebackup" watched timeout "$STEP_SECONDS" pg_basebackup --dbname="$POSTGRES_SERVER connect_timeout=10 options='-c tcp_user_timeout=60s'" --no-password --pgdata="$folder" --format=plain --wal-method=stream --checkpoint=fast --manifest-checksums=SHA256 --label="gvfx $NOMAD_ALLOC_ID"
finished=$(date -u +%Y-%m-%dT%H:%M:%SZ)
# The log is read by the tool of another major version as little as by another server: its files are compared, not parsed, then.
parse=
[ "\${tool%%.*}" = "\${server%%.*}" ] || parse=--no-parse-wal
run "the copy of Postgres is not what the server sent" timeout "$STEP_SECONDS" pg_verifybackup --quiet $parse "$folder"
# Which tablespace lies outside the folder is not in this backup, and nobody would notice.
[ -z "$(ls "$folder/pg_tblspc")" ] || fail "the server has a tablespace outside its data folder, which this backup does not hold: move its tables into the default one"
label() { sed -n "s/^$1: \\([^ ]*\\).*/\\1/p" "$folder/backup_label"; }
{
  echo "version=$server"
  echo "systemIdentifier=\${identity%%|*}"
  echo "timeline=$(label "START TIMELINE")"
  echo "checkpointLsn=$(label "CHECKPOINT LOCATION")"
  echo "endLsn=$(sed -n 's/.*"End-LSN": "\\([0-9A-F/]*\\)".*/\\1/p' "$folder/backup_manifest" | tail -n 1)"
  echo "startedAt=$started"
  echo "finishedAt=$finished"
  echo "files=$(find "$folder" -type f | wc -l)"
  echo "bytes=$(find "$folder" -type f -printf '%s\\n' | awk '{ sum += $1 } END { printf "%.0f", sum }')"
  echo "manifestSha256=$(sha256sum "$folder/backup_manifest" | cut -d ' ' -f 1)"
} >"$steps/dumped.new"
mv "$steps/dumped.new" "$steps/dumped"
rm -f "$steps/failed"
echo "database: $(du -sk "$folder" | cut -f 1) KiB of Postgres $server, verified"
`;

/**
 * Leads a run. It first stores what the streams hold, then writes the plan that the tasks database and collect wait for.
 * When one of those fails for good, Nomad stops this task. So before a base backup it already copies to S3 and
 * applies retention: both must happen while the data node is down or the disk is full.
 *
 * One run at a time holds the file `running` (flock, which the kernel releases when a run is killed), so a restic lock
 * that blocks it was left by a dead run. A missing repository is created; the report compares its id with the one before.
 */
export const RESTIC_SCRIPT = `#!/bin/sh
${BEGIN("restic")}${FREE}${REPOSITORY_FUNCTIONS}${SNAPSHOT_FUNCTIONS}set +e
warn() { # FILE WHAT: with the last line of the errors
  cat "$errors" >&2
  printf '%s: %s\\n' "$2" "$(tail -n 1 "$errors")" >>"$steps/$1"
}
new_step() { deadline=$(($(date +%s) + \${1:-1} * STEP_SECONDS)); }
in_time() { [ "$(date +%s)" -lt "$deadline" ] || fail "$1"; sleep 0.2; }
plan() { printf 'backup=%s\\nreserveMib=%s\\nstream=%s\\n' "$1" "$RESERVE_MIB" "$2" >"$steps/plan.new" && mv "$steps/plan.new" "$steps/plan"; }
planned() { sed -n "s/^$1=//p" "$steps/plan"; }
local=$RESTIC_REPOSITORY
damaged=$BACKUP_MOUNT/damaged
with_cache=--cache-dir=$BACKUP_MOUNT/cache
cache=$with_cache
export AWS_ACCESS_KEY_ID="\${BACKUP_S3_KEY_ID:-}" AWS_SECRET_ACCESS_KEY="\${BACKUP_S3_SECRET_KEY:-}" AWS_DEFAULT_REGION="\${S3_REGION:-}"
least_reserve=$RESERVE_MIB
[ "$NODE" != "$DATA_NODE" ] || RESERVE_MIB=$DATA_NODE_RESERVE_MIB
short=no
if ! { room "$BACKUP_MOUNT" && room "$data"; } 2>/dev/null; then
  short=yes
  cache=--no-cache
  rm -f "$BACKUP_MOUNT/ballast"
fi
rm -f "$steps/failed"
echo "$NODE" >"$steps/node"

new_step
alone=no
if command -v flock >/dev/null; then
  run "the backup volume cannot be written" touch "$BACKUP_MOUNT/running"
  exec 9>"$BACKUP_MOUNT/running"
  flock -n 9 || echo "restic: waiting for another run of this job"
  until flock -n 9; do in_time "another run of this job holds the repository, and has not ended within $STEP_SECONDS s"; done
  alone=yes
fi
[ -e "$steps/began" ] || date +%s >"$steps/began"
began=$(cat "$steps/began")
# Nomad renders a rotated key into the file while a run is under way. The run keeps the key that it started with.
run_key=$RESTIC_PASSWORD_FILE.$$
trap 'rm -f "$run_key" "$run_key.former"' EXIT
run "the backup key cannot be read" cp "$RESTIC_PASSWORD_FILE" "$run_key"
export RESTIC_PASSWORD_FILE="$run_key"

new_step
if [ ! -e "$local/config" ]; then
  echo "restic: there is no repository on this volume yet; creating an empty one"
  run "a repository cannot be created on the backup volume" create_local
  : >"$steps/new-repository"
fi
run "the repository on the backup volume does not open with the current key (ops/backup)" open_repository "$steps/config"
field id "$steps/config" | grep . >"$steps/repository" || fail "the repository on the backup volume has no id"
[ ! -e "$BACKUP_MOUNT/accept-repository" ] || : >"$steps/accepted"
run "the repository on the backup volume cannot be listed" list "$steps/local"
[ "$short" = no ] || free_space
cache=$with_cache

if [ ! -e "$steps/plan" ]; then
  until [ -e "$steps/cluster" ]; do in_time "no cluster snapshots after $STEP_SECONDS s: see the log of the task collect"; done
  retire_streams
  current=$(current_stream)
  if healthy "$current" && ! base_is_due "$current" && store_stream "$current"; then
    echo "$current" >"$steps/stream"
    cp "$steps/stream-summary" "$steps/stored"
    plan stream "$current"
  else
    [ -z "$current" ] || store_rest "$current"
    [ ! -s "$steps/local" ] || maintain no
    current=$(current_stream)
    healthy "$current" || current=
    touch -d "@$(($(date +%s) - 120))" "$steps/before-base"
    plan base "$current"
  fi
fi

if [ ! -e "$steps/stored" ]; then
  # The copy, its verification and the objects are a step each.
  new_step 3
  until [ -e "$steps/collected" ]; do
    # Nomad restarts the task that found the disk full.
    if [ "$short" = no ] && grep -qs "MiB are free" "$steps/failed"; then short=yes; free_space; fi
    in_time "the base backup was not collected in time: see the logs of the tasks database and collect"
  done
  new_step
  [ -e "$steps/base-summary" ] || store_base "$(planned stream)"
  cache_manifest
  [ ! -e "$steps/linked" ] || adopt_base "$(planned stream)"
  [ -e "$steps/stream" ] || fact startedAt >"$steps/point"
  cp "$steps/base-summary" "$steps/stored"
  rm -f "$BACKUP_MOUNT/base-due"
fi
rm -f "$BACKUP_MOUNT/accept-repository"

maintain yes
keep_ballast
exit 0
`;
