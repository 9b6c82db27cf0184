#!/bin/sh
# Checks the tables and B-tree indexes of every database. Its arguments go to pg_amcheck.
exec 2>&1
export PGUSER=postgres
# Override per-database settings that would cancel or forbid the check.
export PGOPTIONS='-c statement_timeout=0 -c default_transaction_read_only=off'

# Usage: query DATABASE_URI SQL
query() { psql --dbname="$1" --no-psqlrc --no-password --quiet --tuples-only --no-align --command "$2" </dev/null; }

# A connection limit of -2 marks a database whose removal was interrupted.
databases=$(query postgres "select @@DATABASE_URI@@ from pg_database where datallowconn and datconnlimit <> -2") || exit
without_amcheck=$(printf '%s\n' "$databases" | while IFS= read -r database; do
  query "$database" "select '$database' where not exists (select from pg_extension where extname = 'amcheck')" || exit
done) || exit

status=0
pg_amcheck --all --install-missing --no-password "$@" || status=$?

printf '%s\n' "$without_amcheck" | while IFS= read -r database; do
  [ -z "$database" ] || query "$database" 'drop extension if exists amcheck' || exit
done || exit
exit "$status"
