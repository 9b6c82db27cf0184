#!/bin/sh
# A double of the Postgres image's entrypoint, for an existing cluster: gives it to the user postgres, and runs as that user.
set -e
chmod 700 "$PGDATA"
[ "$(id -u)" = 0 ] || exec "$@"
chown -R postgres "$PGDATA"
exec setpriv --reuid=postgres --regid=postgres --clear-groups "$@"
