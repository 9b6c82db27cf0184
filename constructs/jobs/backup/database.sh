# shellcheck shell=bash
# The backup job's database task, which runs in the Postgres image after backup/prelude.sh.
# It copies the entire Postgres cluster over the replication protocol, with the WAL that makes the copy consistent,
# and verifies every file. It aborts before free disk space drops below RESERVE_MIB.
# shellcheck disable=SC2154 # backup/prelude.sh sets data, steps and errors.

export PGPASSWORD="$BACKUP_DB_PASSWORD"
folder=$data/postgres
# The restic task decides whether this run takes a base backup. If that task fails, Nomad stops this one.
if [ -n "${AWAIT_PLAN:-}" ]; then
  until [ -e "$steps/plan" ]; do sleep 0.5; done
  grep -qx backup=base "$steps/plan" || { echo "database: no base backup is due"; exit 0; }
  # shellcheck disable=SC2034 # Read by room in backup/prelude.sh.
  RESERVE_MIB=$(sed -n 's/^reserveMib=//p' "$steps/plan")
fi
rm -rf "$folder" "$steps/dumped" "$steps/failed"
for program in pg_basebackup pg_verifybackup pg_controldata psql; do
  command -v "$program" >/dev/null ||
    fail "the image has no $program, which a physical backup needs: use the official image of Postgres (images.postgres in the environment file)"
done

# ask COMMAND: runs a command over the replication protocol, and prints the fields separated by |.
ask() {
  psql --no-psqlrc --no-password --tuples-only --no-align \
    --dbname="$POSTGRES_SERVER replication=true connect_timeout=10" --command="$1"
}

run "Postgres does not respond to the backup's role (deploy data-plane, whose task roles creates it)" \
  ask "SHOW server_version" >"$steps/server-version"
server=$(head -n 1 "$steps/server-version")
server=${server%% *}
tool=$(pg_basebackup --version)
tool=${tool##*) }
tool=${tool%% *}
# pg_basebackup cannot back up a server of a newer major version. Both should come from the same image.
[ "${tool%%.*}" -ge "${server%%.*}" ] ||
  fail "pg_basebackup $tool is older than the server ($server) and cannot back it up. Fix: \
give the Postgres and backup jobs the same image (images.lock.json, postgres), then deploy data-plane"
run "Postgres did not report its system identifier" ask "IDENTIFY_SYSTEM" >"$steps/system"
identity=$(head -n 1 "$steps/system")
run "not enough disk space for a copy of Postgres" room "$data"

# watched PROGRAM...: runs a program, but kills it and deletes the copy if free space drops below the reserve.
# The size of the copy is not known in advance.
watched() {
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

# naming_corruption PROGRAM...: runs pg_basebackup. If it fails on a page's checksum, names the first such page last,
# because pg_basebackup's own last line says neither where the damage is nor that the server has it.
naming_corruption() {
  "$@" && return 0
  local status=$? page
  page=$(sed -n 's|.*checksum verification failed in file "\./\([^"]*\)", \(block [0-9]*\).*|\2 of \1|p' "$errors")
  [ -z "$page" ] || echo "the live database is corrupt (wrong checksum in ${page%%$'\n'*}), so no base backup is stored. \
Fix: docs/guides/maintenance.md#a-corrupt-page" >&2
  return "$status"
}

started=$(date -u +%Y-%m-%dT%H:%M:%SZ)
# Fails within 30 s if the data node dies.
keepalive="keepalives_idle=5 keepalives_interval=2 keepalives_count=9"
# Without tcp_user_timeout, a frozen client whose slot exceeds maxSlotWal blocks the server's checkpoints.
run "pg_basebackup" naming_corruption watched timeout "$STEP_SECONDS" pg_basebackup \
  --dbname="$POSTGRES_SERVER connect_timeout=10 $keepalive options='-c tcp_user_timeout=60s'" --no-password \
  --pgdata="$folder" --format=plain --wal-method=stream --checkpoint=fast \
  --manifest-checksums=SHA256 --label="gvfx $NOMAD_ALLOC_ID"
finished=$(date -u +%Y-%m-%dT%H:%M:%SZ)
# pg_verifybackup cannot parse the WAL of another major version. In that case it only compares the files.
parse=
[ "${tool%%.*}" = "${server%%.*}" ] || parse=--no-parse-wal
run "the copy of Postgres is not what the server sent" timeout "$STEP_SECONDS" pg_verifybackup --quiet $parse "$folder"
# A tablespace outside the data directory would silently be missing from the backup.
[ -z "$(ls "$folder/pg_tblspc")" ] ||
  fail "the server has a tablespace outside its data folder, which this backup does not hold: move its tables into the default one"

# label NAME: prints the first word of a field in backup_label.
label() { sed -n "s/^$1: \([^ ]*\).*/\1/p" "$folder/backup_label"; }

# The collect task waits for these facts before it copies the objects, and adds them to the manifest.
{
  echo "version=$server"
  echo "systemIdentifier=${identity%%|*}"
  echo "timeline=$(label "START TIMELINE")"
  echo "checkpointLsn=$(label "CHECKPOINT LOCATION")"
  echo "endLsn=$(sed -n 's/.*"End-LSN": "\([0-9A-F/]*\)".*/\1/p' "$folder/backup_manifest" | tail -n 1)"
  echo "startedAt=$started"
  echo "finishedAt=$finished"
  echo "files=$(find "$folder" -type f | wc -l)"
  echo "bytes=$(find "$folder" -type f -exec stat -c %s {} + | awk '{ sum += $1 } END { printf "%.0f", sum }')"
  echo "manifestSha256=$(sha256sum "$folder/backup_manifest" | cut -d ' ' -f 1)"
  echo "image=${POSTGRES_IMAGE:-}"
  echo "collation=$(@@COLLATION_VERSION_COMMAND@@)"
} >"$steps/dumped.new"
mv "$steps/dumped.new" "$steps/dumped"
rm -f "$steps/failed"
echo "database: $(du -sk "$folder" | cut -f 1) KiB of Postgres $server, verified"
