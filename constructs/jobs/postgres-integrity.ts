/**
 * POSIX shell scripts that find corruption in a restored Postgres cluster. Both run in the Postgres image. On damage, or
 * if the check cannot run, they print the findings to standard output and exit non-zero.
 */
import { NO_CHECKSUMS_NOTE } from "../../contracts/backup";
import { DATABASE_URI_SQL } from "../../contracts/sql";
import { loadShellScript } from "../shell-script";

/**
 * Checks every table and B-tree index of a running, writable server with pg_amcheck, as the role `postgres`. Its
 * arguments go to pg_amcheck, such as `--heapallindexed`.
 */
export const CHECK_RELATIONS_SCRIPT: string = loadShellScript("constructs/jobs/postgres/integrity.sh", {
  DATABASE_URI: DATABASE_URI_SQL,
});

/** Verifies the checksum of every page in $PGDATA. The server must have stopped cleanly. */
export const CHECK_PAGES_SCRIPT = `#!/bin/sh
exec 2>&1
export LC_ALL=C
control=$(pg_controldata "$PGDATA") || exit
if echo "$control" | grep -q '^Data page checksum version: *0$'; then
  echo '${NO_CHECKSUMS_NOTE}'
  exit 0
fi
exec pg_checksums --check --pgdata="$PGDATA" >/dev/null
`;
