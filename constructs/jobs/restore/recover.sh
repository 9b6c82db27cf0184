# shellcheck shell=sh
# Recovers the restored cluster in $PGDATA, prints its fingerprint and any corruption, and stops it. Runs in the Postgres
# image, after fingerprint.sh. runtime/restore/database.ts sets the variables, and parses the output.
# shellcheck disable=SC2154 # The caller sets the variables in upper case.
work=$(mktemp -d)
server=
trap '[ -z "$server" ] || { kill -QUIT "$server" && wait "$server"; } 2>/dev/null || true; rm -rf "$work"' EXIT
trap 'exit 143' TERM

# Reports that Postgres rejected the files. That is a verification result, so the script itself succeeds.
refused() {
  echo "refused $1: $(grep -E 'FATAL|PANIC' "$work/log" | grep -v 'the database system is' | tail -n 2 | tr '\n' ' ')"
  exit 0
}

# print_findings PROGRAM: prints the output of a failed check, one finding per line.
print_findings() {
  [ -s "$work/findings" ] || echo "ended without a result" >"$work/findings"
  awk -v program="$1" 'NR > 2000 { printf "\ncorrupt %s: further findings are omitted", program; exit }
    /^ / || /^DETAIL|^HINT/ { $1 = $1; printf " %s", $0; next }
    { sub("^" program ": ", ""); printf "\ncorrupt %s: %s", program, $0 } END { print "" }' "$work/findings"
}
# shellcheck disable=SC2317 # print_fingerprint calls it.
unreadable() { printf 'unreadable %s\n' "$1"; }

[ ! -e "$PGDATA/standby.signal" ] || {
  echo "refused the backup has a standby.signal, so Postgres would wait for more WAL"
  exit 0
}
touch "$PGDATA/recovery.signal"
# Postgres listens only on a socket in a private folder, so it needs no password. The backup's own pg_hba.conf is left
# unchanged.
export PGHOST="$work"
echo "local all all trust" >"$work/pg_hba.conf"
[ "$(id -u)" != 0 ] || chown -R postgres "$work"
# The image's entrypoint gives the files to the user postgres, and then becomes the server.
# shellcheck disable=SC2086 # Each setting is one word.
docker-entrypoint.sh postgres -c hba_file="$work/pg_hba.conf" -c unix_socket_directories="$work" -c listen_addresses= \
  $SERVER_OPTIONS >"$work/log" 2>&1 &
server=$!

began=$(date +%s)
until psql --username=postgres --dbname=postgres --no-psqlrc --quiet --command 'select 1' >/dev/null 2>&1; do
  kill -0 "$server" 2>/dev/null || { server=; refused "Postgres does not start on the restored files"; }
  waited=$(($(date +%s) - began))
  [ "$waited" -lt "$RECOVERY_SECONDS" ] ||
    fail "Postgres did not finish its recovery within $RECOVERY_SECONDS s: $(tail -n 2 "$work/log" | tr '\n' ' ')"
  # Under a CPU limit, frequent attempts would slow a long recovery.
  if [ "$waited" -lt 10 ]; then sleep 0.3; else sleep 1; fi
done

# The fingerprint uses one core, so pg_amcheck runs at the same time.
# shellcheck disable=SC2086 # The options may be empty.
sh -c @@CHECK_RELATIONS@@ sh $AMCHECK_OPTIONS >"$work/findings" 2>&1 &
checking=$!
print_fingerprint "$CONVEX_DATABASE" unreadable
wait "$checking" || print_findings pg_amcheck

kill -INT "$server" 2>/dev/null || true
status=0
wait "$server" || status=$?
server=
[ "$status" = 0 ] || refused "the restored Postgres did not stop cleanly"

if sh -c @@CHECK_PAGES@@ >"$work/findings" 2>&1; then
  sed 's/^/note /' "$work/findings"
else
  print_findings pg_checksums
fi
