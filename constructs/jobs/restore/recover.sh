# shellcheck shell=sh
# Starts Postgres on a restored volume, prints its fingerprint and any corruption, and stops it.
# Runs on a node, inside node-script.sh.
container=gvfx-restore-postgres-$$
hba=$(mktemp -d)
echo @@PG_HBA_RULE@@ >"$hba/pg_hba.conf"
chmod 0755 "$hba"
chmod 0644 "$hba/pg_hba.conf"

[ ! -e @@STANDBY_SIGNAL@@ ] || {
  echo "@@REFUSED_PREFIX@@the backup has a standby.signal, so Postgres would wait for more WAL"
  exit 0
}
touch @@RECOVERY_SIGNAL@@
docker run --detach --name "$container" @@RUN_LABEL@@ --network none \
  --env PGDATA=@@PGDATA@@ --env POSTGRES_PASSWORD=unused \
  --volume @@VOLUME@@:@@POSTGRES_MOUNT@@ --volume "$hba":/gvfx:ro \
  @@IMAGE@@ postgres @@SETTINGS@@ >/dev/null

# Reports that Postgres rejected the files. That is a verification result, so the script itself succeeds.
refused() {
  echo "@@REFUSED_PREFIX@@$1: $(docker logs --tail 60 "$container" 2>&1 | grep -E 'FATAL|PANIC' | tail -n 2 | tr '\n' ' ')"
  exit 0
}

timeout=@@START_TIMEOUT_SECONDS@@
deadline=$(($(date +%s) + timeout))
until docker exec "$container" psql --username=postgres --dbname=postgres --no-psqlrc --quiet --tuples-only \
  --command 'select 1' >/dev/null 2>&1; do
  [ "$(docker inspect --format '{{.State.Running}}' "$container")" = true ] ||
    refused "Postgres does not start on the restored files"
  [ "$(date +%s)" -lt "$deadline" ] ||
    fail "Postgres did not finish its recovery within $timeout s: $(docker logs --tail 2 "$container" 2>&1 | tr '\n' ' ')"
  sleep 0.3
done

# Usage: print_findings PROGRAM. Prints the output of a failed check, one finding per line.
print_findings() {
  [ -s "$hba/findings" ] || echo "ended without a result" >"$hba/findings"
  awk -v program="$1" 'NR > 2000 { printf "\ncorrupt %s: further findings are omitted", program; exit }
    /^ / || /^DETAIL|^HINT/ { $1 = $1; printf " %s", $0; next }
    { sub("^" program ": ", ""); printf "\ncorrupt %s: %s", program, $0 } END { print "" }' "$hba/findings"
}
unreadable() { printf 'unreadable %s\n' "$1"; }

# The fingerprint uses one core, so pg_amcheck runs at the same time.
docker exec "$container" sh -c @@CHECK_RELATIONS@@ >"$hba/findings" 2>&1 &
checking=$!
@@PRINT_FINGERPRINT@@
wait "$checking" || print_findings pg_amcheck

docker kill --signal INT "$container" >/dev/null
[ "$(docker wait "$container")" = 0 ] || refused "the restored Postgres did not stop cleanly"

if docker run --rm @@RUN_LABEL@@ --log-driver none --network none --env PGDATA=@@PGDATA@@ \
  --volume @@VOLUME@@:@@POSTGRES_MOUNT@@:ro --entrypoint /bin/sh @@IMAGE@@ -c @@CHECK_PAGES@@ >"$hba/findings" 2>&1; then
  sed 's/^/note /' "$hba/findings"
else
  print_findings pg_checksums
fi
