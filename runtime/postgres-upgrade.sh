#!/bin/bash
# Usage: postgres-upgrade.sh VOLUME OLD_IMAGE NEW_IMAGE
# Copies the stopped Postgres into a new cluster of another image (docs/guides/maintenance.md#postgres). Runs as root on the data
# node. A dump needs no image with both versions, as pg_upgrade does, and rebuilds every index with the new collation.
#
# The old cluster is renamed first and the new one last, so a job that starts in between refuses an empty volume.
# After a failure or an interrupt, run the script again.
set -euo pipefail

readonly OLD=pgdata.before-upgrade NEW=pgdata.upgrading
# 1 GiB for the new cluster's WAL, and 2 GiB for the Nomad and Consul servers that share the disk.
readonly RESERVE_KIB=$((3 << 20))

fail() { echo "postgres-upgrade: $1" >&2; exit 1; }

dump() {
  pg_ctl start --timeout=3600 >&2
  pg_dumpall
  pg_ctl stop --timeout=3600 >&2
}

load() {
  initdb --username=postgres --auth=trust --data-checksums >/dev/null
  echo "listen_addresses = '*'" >>"$PGDATA/postgresql.conf"
  pg_ctl start
  # initdb has created this role. Only its first mention is a statement: a later one is a table's row.
  sed '1,/^CREATE ROLE postgres;$/{/^CREATE ROLE postgres;$/d;}' | psql --quiet --set=ON_ERROR_STOP=1 >/dev/null
  vacuumdb --all --analyze-only --quiet
  pg_ctl stop --timeout=3600
}

# Usage: in_image IMAGE FOLDER FUNCTION. Runs a function as the user postgres, with a folder of the volume as PGDATA.
in_image() {
  docker run --rm --interactive --network none --log-driver none --volume "$volume:/volume" --env "PGDATA=/volume/$2" \
    --entrypoint bash "$1" -ec 'install -d -o postgres -m 0700 "$PGDATA"; exec gosu postgres bash -eo pipefail -c "$0"' \
    "$(declare -f "$3"); $3"
}

main() {
  (($# == 3)) || fail "expected three arguments. Fix: pass VOLUME OLD_IMAGE NEW_IMAGE"
  cd "$1"
  volume=$PWD
  for image in "$2" "$3"; do docker image inspect "$image" >/dev/null 2>&1 || docker pull --quiet "$image"; done
  users=$(docker ps --filter "volume=$volume" --format '{{.Names}}')
  [[ -z $users ]] || fail "$volume is in use by ${users//$'\n'/, }. Fix: stop gvfx-postgres, or wait for the earlier upgrade"
  [[ ! -e pgdata || ! -e $OLD ]] ||
    fail "an upgrade has already finished. Fix: deploy data-plane. Before another upgrade, delete $volume/$OLD"
  source=pgdata
  [[ -e pgdata ]] || source=$OLD
  [[ -s $source/PG_VERSION ]] || fail "$volume has no database. Fix: pass the data node's <volumesRoot>/gvfx-postgres"
  rm -rf "$NEW"
  needed=$(($(du -sk "$source/base" | cut -f 1) + RESERVE_KIB))
  (($(df -Pk . | awk 'NR == 2 { print $4 }') >= needed)) ||
    fail "the copy would fill the disk. Fix: make $((needed >> 10)) MiB free in $volume"

  [[ $source == "$OLD" ]] || mv -T pgdata "$OLD"
  # No server runs, but one that was killed has left its process id, which may exist in the next container too.
  rm -f "$OLD/postmaster.pid"
  in_image "$2" "$OLD" dump | in_image "$3" "$NEW" load ||
    fail "the copy failed; the old data is intact. Fix: run this again, or revert: mv -T $volume/$OLD $volume/pgdata"
  mv -T "$NEW" pgdata
  sync .
  echo "postgres-upgrade: the data is now of Postgres $(<pgdata/PG_VERSION). The old cluster is in $volume/$OLD"
}

# The script itself arrives on standard input, which the containers must not read.
main "$@" </dev/null
