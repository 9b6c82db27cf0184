# shellcheck shell=sh
# Defines print_fingerprint(), which reads every row of a running Postgres server. Runs in that server's container.
set -eu
fail() { printf '%s\n' "$*" >&2; exit 1; }

# query DATABASE ON_ERROR [OPTION]: runs the SQL on standard input. If that fails, calls ON_ERROR with the message.
query() {
  {
    complaint=$(psql --username=postgres --dbname="$1" --no-psqlrc --quiet --tuples-only --no-align ${3:+"$3"} 2>&1 >&3) ||
      "$2" "the query of Postgres failed: $(printf '%s\n' "$complaint" | head -n 2 | tr '\n' ' ')"
  } 3>&1
}

# print_fingerprint CONVEX_DATABASE ON_ERROR: prints the row count and hash of each table in every database, as JSON
# lines. Calls ON_ERROR if a database's tables cannot be read.
print_fingerprint() {
  query postgres fail <<'GVFX_END_OF_SQL'
@@SERVER_IDENTITY_SQL@@
GVFX_END_OF_SQL
  databases=$(printf '%s\n' @@LIST_DATABASES_SQL@@ | query postgres fail --set=convex="$1")
  while IFS='|' read -r is_convex database; do
    query "$database" "$2" <<'GVFX_END_OF_SQL'
@@TABLE_FINGERPRINTS_SQL@@
GVFX_END_OF_SQL
    [ "$is_convex" = f ] || query "$database" "$2" <<'GVFX_END_OF_SQL'
@@CONVEX_FINGERPRINT_SQL@@
GVFX_END_OF_SQL
  done <<GVFX_END_OF_DATABASES
$databases
GVFX_END_OF_DATABASES
}
