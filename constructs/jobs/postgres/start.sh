#!/bin/bash
# Postgres' entrypoint, which runs as root. It refuses a volume that is empty or that this image would misread, enables
# data checksums on request, and starts the server.
#
# Changing anything but a comment line restarts Postgres at the next deploy.
set -euo pipefail
@@VOLUME_GUARD@@

# require_same WHAT FILE VERSION: exits if FILE records another version than this image's.
require_same() {
  [ -s "$2" ] && [ "$(cat "$2")" != "$3" ] || return 0
  echo "postgres: the data has $1 $(cat "$2"), but this image has $3 and would misread it. Nothing was changed." >&2
  echo "postgres: Fix: pin an image that matches the data and deploy data-plane, or follow @@UPGRADE_GUIDE@@" >&2
  exit 78
}
collation=$(@@COLLATION_VERSION_COMMAND@@)
require_same "major version" "$PGDATA/PG_VERSION" "$(@@MAJOR_VERSION_COMMAND@@)"
require_same "collation version" "$PGDATA/@@COLLATION_VERSION_FILE@@" "$collation"

# pg_checksums must not run beside a server. Here, nothing can start one: Nomad runs this task only once at a time.
# It marks the cluster last, so a failure or an interrupt leaves a working database without checksums.
request=$(dirname "$PGDATA")/enable-checksums
if [ -e "$request" ]; then
  rm "$request"
  gosu postgres pg_checksums --enable --pgdata="$PGDATA" ||
    echo "postgres: data checksums are unchanged. Fix: docs/runbooks/upgrade-postgres.md#enable-data-checksums" >&2
fi

# In this container the socket is trusted.
sql() { psql -U postgres -d postgres -qAt -v ON_ERROR_STOP=1 "$@"; }
(
  # This shell becomes the server's child, and the server takes a child's failure for a crash: it ends every session.
  trap 'exit 0' EXIT
  # A recovery may take any time.
  until sql -c 'select 1' >/dev/null 2>&1; do kill -0 $$ && sleep 1 || exit; done
  # The image sets the superuser's password only on a first boot, so a rotation would not take effect. The password is
  # passed as a psql variable, never as an argument.
  sql <<'SQL' || echo "postgres: the superuser keeps its former password; the roles task waits for the one in @@STORE@@" >&2
\set superuser_password `printf %s "$POSTGRES_PASSWORD"`
ALTER ROLE postgres PASSWORD :'superuser_password';
SQL
  # A killed import, or a backup that was taken during one, leaves the import's setting.
  if [ "$(sql -c 'SHOW max_wal_size')" = @@IMPORT_MAX_WAL_MIB@@MB ]; then
    sql -c 'ALTER SYSTEM RESET max_wal_size' -c 'SELECT pg_reload_conf()' >/dev/null
  fi
  # Record the collation version once Postgres confirms that the data was written with it.
  stale=$(sql -c "@@STALE_COLLATIONS_QUERY@@")
  if [ -n "$stale" ]; then
    echo "postgres: the indexes of $stale were built with another collation version. Fix: @@REINDEX_GUIDE@@" >&2
  elif [ ! -s "$PGDATA/@@COLLATION_VERSION_FILE@@" ]; then
    echo "$collation" >"$PGDATA/@@COLLATION_VERSION_FILE@@"
  fi
) &
exec docker-entrypoint.sh "$@"
