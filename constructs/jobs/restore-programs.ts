/** The restore engine's shell programs, which `gvfx data restore` and the rehearsal job run in the Postgres image. */
import { CONVEX_FINGERPRINT_SQL, SERVER_IDENTITY_SQL, TABLE_FINGERPRINTS_SQL } from "../../contracts/fingerprint-sql";
import { sh, shellCode } from "../../contracts/shell";
import { DATABASE_URI_SQL } from "../../contracts/sql";
import type { PostgresProgram } from "../../runtime/restore/host";
import { loadShellScript } from "../shell-script";
import { CHECK_PAGES_SCRIPT, CHECK_RELATIONS_SCRIPT } from "./postgres-integrity";

/** Shell code that defines `print_fingerprint CONVEX_DATABASE ON_ERROR` and `fail`. */
export const FINGERPRINT_FUNCTIONS: string = loadShellScript("constructs/jobs/restore/fingerprint.sh", {
  LIST_DATABASES_SQL:
    "\\set ON_ERROR_STOP on\n" +
    `select datname = :'convex', ${DATABASE_URI_SQL} from pg_database where datallowconn and not datistemplate`,
  SERVER_IDENTITY_SQL: shellCode(SERVER_IDENTITY_SQL),
  TABLE_FINGERPRINTS_SQL: shellCode(TABLE_FINGERPRINTS_SQL),
  CONVEX_FINGERPRINT_SQL: shellCode(CONVEX_FINGERPRINT_SQL),
});

export const POSTGRES_PROGRAMS: Readonly<Record<PostgresProgram, string>> = {
  "find-commits": sh`exec 2>&1
export TZ=UTC LC_ALL=C
{ pg_waldump --path "$PGDATA/pg_wal" $WAL_RANGE --rmgr Transaction; echo "status $?"; } |
  awk ${loadShellScript("constructs/jobs/restore/find-commits.awk")}
`,
  recover:
    FINGERPRINT_FUNCTIONS +
    loadShellScript("constructs/jobs/restore/recover.sh", {
      CHECK_RELATIONS: CHECK_RELATIONS_SCRIPT,
      CHECK_PAGES: CHECK_PAGES_SCRIPT,
    }),
};
