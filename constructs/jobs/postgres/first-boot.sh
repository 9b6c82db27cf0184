# shellcheck shell=bash
# Part of Postgres' entrypoint, which runs as root. It initializes an empty volume if a first boot is permitted, and
# otherwise refuses to start on one.
#
# Changing anything but a comment line restarts Postgres at the next deploy.
permit="$(dirname "$PGDATA")/@@VOLUME_INIT_PERMIT_FILE@@"
if [ ! -s "$PGDATA/PG_VERSION" ] && @@PERMITTED@@; then
  # initdb writes PG_VERSION first, so the image's entrypoint would mistake an interrupted initdb for a database.
  # Run it in a staging directory, and rename that when it is complete.
  staging="$PGDATA.first-boot"
  rm -rf "$staging"
  install -d -o postgres -m 0700 "$staging"
  gosu postgres bash -c 'initdb --username=postgres --auth=trust --data-checksums --pwfile=<(printf "%s\n" "$POSTGRES_PASSWORD") --pgdata="$0"' "$staging"
  # These two lines are the image's defaults.
  echo "host all all all scram-sha-256" >>"$staging/pg_hba.conf"
  echo "listen_addresses = '*'" >>"$staging/postgresql.conf"
  sync "$staging/pg_hba.conf" "$staging/postgresql.conf"
  mv -T "$staging" "$PGDATA"
fi
if [ ! -s "$PGDATA/PG_VERSION" ] && [ "$GVFX_INITIALIZE" != yes ]; then
  @@REFUSE_TO_START@@
fi
rm -f "$permit"
