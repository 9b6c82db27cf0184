# shellcheck shell=bash
# The rehearsal's main task, which runs in the Postgres image. It verifies the restored files, replays the stream's WAL,
# checks every page and index, and lists the objects that Convex's rows name. Postgres listens on no network address.
# shellcheck disable=SC2154 # The preludes set data, steps and restored.

[ -e "$steps/fetched" ] || exit 0
set -o pipefail
PGHOST=$(mktemp -d)
export PGHOST PGUSER=postgres PGDATA=$restored/pgdata TZ=UTC
as_postgres=()
[ "$(id -u)" != 0 ] || as_postgres=(gosu postgres)
trap '"${as_postgres[@]}" pg_ctl stop --mode=immediate >/dev/null 2>&1 || true; rm -rf "$PGHOST"; exit 0' EXIT

# field NAME FILE: prints a field of a restored JSON file.
field() { tr -d ' \n' <"$restored/$2" | sed -n "s/.*\"$1\":\"*\([^\",}]*\).*/\1/p"; }

# position LSN: converts a WAL position to bytes.
position() { echo $(((16#${1%/*} << 32) + 16#${1#*/})); }

# Moves the stream's segments into pg_wal. An open segment without a header holds no WAL yet.
add_stream_wal() {
  local file name
  for file in "$restored"/stream/wal/*; do
    name=${file##*/}
    [[ $name != *.partial || -n $(head -c 2 "$file" | tr -d '\000' | od -An) ]] || continue
    mv -f "$file" "$PGDATA/pg_wal/${name%.partial}" || return
  done
}

# find_last_commit LSN TIME: prints the position of the last commit up to both. Fails unless the WAL reaches LSN.
find_last_commit() {
  bounded pg_waldump --path "$PGDATA/pg_wal" --rmgr Transaction --timeline "$(field timeline base/manifest.json)" \
    --start "$(field checkpointLsn base/manifest.json)" --end "$1" |
    awk -v limit="$(echo "$2" | tr T ' ' | tr -d Z)" '
      match($0, /desc: COMMIT [0-9-]+ [0-9:.]+/) && substr($0, RSTART + 13, RLENGTH - 13) <= limit {
        match($0, /lsn: [0-9A-F\/]+/)
        last = substr($0, RSTART + 5, RLENGTH - 5)
      }
      END { print last }'
}

# recover TARGET: starts Postgres, and waits until it has reached the recovery target and accepts connections.
recover() {
  local setting options=''
  for setting in "$1" "hba_file=$PGHOST/pg_hba.conf" "unix_socket_directories=$PGHOST" listen_addresses= \
    restore_command=false recovery_target_timeline=current recovery_target_action=promote hot_standby=off \
    archive_mode=off autovacuum=off fsync=off wal_recycle=off shared_buffers=64MB max_parallel_workers=0; do
    options+=" -c $setting"
  done
  echo "local all all trust" >"$PGHOST/pg_hba.conf"
  touch "$PGDATA/recovery.signal"
  chmod 711 "$restored" && chmod 700 "$PGDATA" || return
  [ "$(id -u)" != 0 ] || chown -R postgres "$PGDATA" "$PGHOST" || return
  # Without hot standby, pg_ctl returns as soon as recovery begins. pg_isready exits with 2 once the server has stopped.
  bounded "${as_postgres[@]}" pg_ctl start --silent --timeout="$STEP_SECONDS" --log="$PGHOST/log" --options="$options" &&
    bounded sh -c 'until pg_isready --quiet --timeout=0; do [ $? != 2 ] || exit 1; sleep 1; done' && return
  grep -E 'FATAL|PANIC' "$PGHOST/log" | grep -v 'the database system is' >&2
  return 1
}

# check SCRIPT [ARGUMENT...]: runs an integrity check. If it fails, the last line of stderr holds its first findings.
check() {
  bounded sh "$NOMAD_TASK_DIR/$1.sh" "${@:2}" 2>&1 | tee "$steps/findings" && return
  head -n 3 "$steps/findings" | tr '\n' ' ' >&2
  return 1
}

# query DATABASE ARGUMENT...
query() { bounded psql --no-psqlrc --quiet --tuples-only --no-align --dbname="$1" "${@:2}"; }

run "the backup is incomplete" mv "$restored/base/postgres" "$PGDATA"
version=$(cat "$PGDATA/PG_VERSION") || fail "the backup has no PG_VERSION"
[[ $(postgres --version) == *") $version"* ]] ||
  fail "the newest backup is of Postgres $version, and the job runs $(postgres --version). Fix: take a new base backup"
run "Postgres's files differ from their manifest" bounded pg_verifybackup --quiet "$PGDATA"

target=recovery_target=immediate
if [ -d "$restored/stream" ]; then
  run "the stream has no WAL" add_stream_wal
  end=$(position "$(field endLsn base/manifest.json)")
  # Rows from after the mark's time may name objects that the stream lacks.
  run "the WAL is missing or corrupt" \
    find_last_commit "$(field lsn stream/mark.json)" "$(field time stream/mark.json)" >"$steps/commits"
  # Commits from before the clock stepped back are included, whatever their time.
  step=$(field step stream/mark.json)
  if [ -n "$step" ] && (($(position "${step%@*}") > end)); then
    run "the WAL is missing or corrupt" find_last_commit "${step%@*}" 9999-12-31 >>"$steps/commits"
  fi
  for commit in $(<"$steps/commits"); do
    if (($(position "$commit") >= end)); then end=$(position "$commit") target=recovery_target_lsn=$commit; fi
  done
fi
run "Postgres does not start on the restored files" recover "$target"
run "tables or indexes did not pass their check" check check-relations --heapallindexed

run "the databases cannot be listed" query postgres --command="SELECT datname FROM pg_database" >"$steps/databases"
: >"$restored/convex.jsonl"
if grep -qxF "$CONVEX_DATABASE" "$steps/databases"; then
  run "Convex's tables cannot be read" query "$CONVEX_DATABASE" --file="$NOMAD_TASK_DIR/convex.sql" >"$restored/convex.jsonl"
fi
run "the restored Postgres did not stop" "${as_postgres[@]}" pg_ctl stop --silent --timeout="$STEP_SECONDS"
run "pages did not pass their check" check check-pages
: >"$steps/recovered"
echo "database: recovered to ${target##*=}, and checked"
# Nomad stops the report task when this one ends, so wait until it has verified the objects.
# shellcheck disable=SC2016 # The inner shell expands it.
run "the objects were not verified" bounded sh -c 'until [ -e "$0/outcome" ]; do sleep 0.5; done' "$steps"
