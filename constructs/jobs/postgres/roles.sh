#!/bin/bash
# The Postgres job's poststart task, which runs in the Postgres image. It creates the roles and databases, and sets the
# roles' passwords to the stored ones. It is idempotent. Passwords are passed as psql variables, never as arguments.
#
# It also drops all but the newest of the replication slots that label backup streams. A WAL receiver drops the slot of
# its previous stream, but cannot know the slots of a backup volume that was replaced.
#
# Changing anything but a shell comment line restarts Postgres at the next deploy. That includes the SQL comment.
set -euo pipefail
export PGPASSWORD="$POSTGRES_PASSWORD"
for _ in $(seq 1 60); do psql -qAtc 'select 1' >/dev/null 2>&1 && break; sleep 1; done
psql -q -v ON_ERROR_STOP=1 <<'SQL'
\set convex_password `printf %s "$CONVEX_DB_PASSWORD"`
\set app_password `printf %s "$APP_DB_PASSWORD"`
\set backup_password `printf %s "$BACKUP_DB_PASSWORD"`
\set convex_database `printf %s "$CONVEX_DATABASE"`
SELECT 'CREATE ROLE @@CONVEX_ROLE@@ LOGIN' WHERE NOT EXISTS (SELECT FROM pg_roles WHERE rolname = '@@CONVEX_ROLE@@') \gexec
SELECT 'CREATE ROLE @@APP_ROLE@@ LOGIN' WHERE NOT EXISTS (SELECT FROM pg_roles WHERE rolname = '@@APP_ROLE@@') \gexec
SELECT 'CREATE ROLE @@BACKUP_ROLE@@ LOGIN REPLICATION' WHERE NOT EXISTS (SELECT FROM pg_roles WHERE rolname = '@@BACKUP_ROLE@@') \gexec
ALTER ROLE @@CONVEX_ROLE@@ PASSWORD :'convex_password';
ALTER ROLE @@APP_ROLE@@ PASSWORD :'app_password';
ALTER ROLE @@BACKUP_ROLE@@ LOGIN REPLICATION NOSUPERUSER NOCREATEDB NOCREATEROLE PASSWORD :'backup_password';
SELECT format('CREATE DATABASE %I OWNER @@CONVEX_ROLE@@', :'convex_database') WHERE NOT EXISTS (SELECT FROM pg_database WHERE datname = :'convex_database') \gexec
SELECT 'CREATE DATABASE @@APP_DATABASE@@ OWNER @@APP_ROLE@@' WHERE NOT EXISTS (SELECT FROM pg_database WHERE datname = '@@APP_DATABASE@@') \gexec
-- A receiver drops the label of its previous stream, but cannot know those of a backup volume that was replaced.
SELECT count(pg_drop_replication_slot(slot_name)) AS dropped FROM (SELECT slot_name FROM pg_replication_slots
  WHERE starts_with(slot_name, '@@STREAM_SLOT_PREFIX@@') ORDER BY slot_name DESC OFFSET 1) AS orphans \gset
\connect @@APP_DATABASE@@
@@SERIALIZE_DDL@@
SQL
