/** Verifies a restored database: Postgres must recover on the restored files, read every row, and find no corruption. */
import {
  CHECK_PAGES_SCRIPT,
  CHECK_RELATIONS_SCRIPT,
  NO_CHECKSUMS_NOTE,
} from "../../../../constructs/jobs/postgres-integrity";
import { loadShellScript } from "../../../../constructs/shell-script";
import { quoteShellWord, sh, shellCode } from "../../../../contracts/shell";
import { buildPostgresContainerLookupScript } from "../../../systems/platform-postgres";
import { parseFingerprint } from "../../../../runtime/restore/fingerprint";
import type { DatabaseVerificationResult } from "../operations";
import { VerificationFailed } from "../../../../runtime/restore/verification-failed";
import { DOCKER_RUN_LABEL_OPTION, wrapRemoteShellScript } from "../node/shell";
import {
  CONVEX_FINGERPRINT_SQL,
  SERVER_IDENTITY_SQL,
  TABLE_FINGERPRINTS_SQL,
} from "../../../../contracts/fingerprint-sql";
import { DATABASE_URI_SQL, quoteSqlLiteral } from "../../../../contracts/sql";
import type { WalReplayEnd } from "../../../../runtime/restore/wal-replay";

/**
 * Timeout for Postgres to start on the restored files. Recovery replays the WAL of up to one base backup interval
 * (`baseEvery`), at tens of megabytes per second.
 */
const START_TIMEOUT_SECONDS = 3_600;
/** Postgres `shared_buffers` for the verification queries. The Nomad job has its own setting. */
const SHARED_BUFFERS = "64MB";

/** Mount path of the data volume in the Postgres container, the same as in the Nomad job. */
const POSTGRES_MOUNT = "/var/lib/postgresql/data";
export const PGDATA = `${POSTGRES_MOUNT}/pgdata`;

/**
 * The container has no network, so local connections need no password. The backup's own pg_hba.conf is left unchanged.
 */
const PG_HBA_RULE = "local all all trust";

/** Server settings for the verification. Passed on the command line, so that none persists in the restored folder. */
const POSTGRES_SETTINGS = [
  "hba_file=/gvfx/pg_hba.conf",
  "listen_addresses=",
  `shared_buffers=${SHARED_BUFFERS}`,
  "archive_mode=off",
  "autovacuum=off",
  // Skip fsync during recovery: the restored folder is synced once, before it is marked as verified.
  "fsync=off",
  // All WAL is already in pg_wal. Recovery ends on a new timeline, so new WAL cannot be confused with the old
  // timeline's.
  "restore_command=false",
  "recovery_target_timeline=current",
  "recovery_target_action=promote",
  "wal_recycle=off",
  // Disable hot standby, which would require max_connections and other limits to be at least the primary's highest
  // values.
  "hot_standby=off",
];

const REMOVE_STDERR_FILE = '[ -z "${complaints:-}" ] || rm -f "$complaints"';

const psqlCommand = (sql: string, database: string, container: string, onError = "fail"): string =>
  sh`docker exec -i ${shellCode(container)} psql --username=postgres --dbname=${shellCode(database)} --no-psqlrc \
--quiet --tuples-only --no-align 2>"$complaints" <<'GVFX_END_OF_SQL' || ${onError} "the query of Postgres failed: \
$(head -n 2 "$complaints" | tr '\\n' ' ')"
${shellCode(sql)}GVFX_END_OF_SQL`;

/**
 * Returns shell code that prints the row count and hash of each table in every database of a running Postgres server.
 * @param container the container's name, or a shell variable that holds it
 * @param onError shell function to call with the error message if a table query fails
 */
function fingerprintCommands(container: string, convexDatabase: string, onError?: string): string {
  const listDatabases =
    `select datname = ${quoteSqlLiteral(convexDatabase)}, ${DATABASE_URI_SQL} ` +
    "from pg_database where datallowconn and not datistemplate";
  return (
    `complaints=$(mktemp)
${psqlCommand(SERVER_IDENTITY_SQL, "postgres", container)}
databases=$(docker exec ${container} psql --username=postgres --dbname=postgres --no-psqlrc --quiet ` +
    `--tuples-only --no-align --command ${quoteShellWord(listDatabases)}) || fail "Postgres did not list its databases"
while IFS='|' read -r is_convex database; do
  ${psqlCommand(TABLE_FINGERPRINTS_SQL, '"$database"', container, onError)}
  [ "$is_convex" = f ] || ${psqlCommand(CONVEX_FINGERPRINT_SQL, '"$database"', container, onError)}
done <<GVFX_END_OF_DATABASES
$databases
GVFX_END_OF_DATABASES`
  );
}

/** Prefix of the output line that says why Postgres rejected the restored files. */
const POSTGRES_START_FAILURE_PREFIX = "refused ";

/**
 * Returns a script that starts Postgres on a restored volume without a network, prints its tables' row counts and
 * hashes, and stops it cleanly. If Postgres rejects the files, the script prints a POSTGRES_START_FAILURE_PREFIX line
 * and still exits with 0.
 * @param volume folder of the restored volume. Recovery modifies its pgdata
 * @param end recovery target, which Postgres must reach in order to start.
 * @default the end of the base backup's WAL
 */
export function buildVerifyDatabaseScript(
  image: string,
  volume: string,
  convexDatabase: string,
  end?: WalReplayEnd,
): string {
  const target = !end ? [] : end.lsn ? [`recovery_target_lsn=${end.lsn}`] : ["recovery_target=immediate"];
  const settings = [...POSTGRES_SETTINGS, ...target].flatMap((setting) => ["-c", setting]);
  return wrapRemoteShellScript(
    loadShellScript("constructs/jobs/restore/recover.sh", {
      PG_HBA_RULE,
      STANDBY_SIGNAL: `${volume}/pgdata/standby.signal`,
      RECOVERY_SIGNAL: `${volume}/pgdata/recovery.signal`,
      REFUSED_PREFIX: POSTGRES_START_FAILURE_PREFIX,
      RUN_LABEL: shellCode(DOCKER_RUN_LABEL_OPTION),
      PGDATA,
      POSTGRES_MOUNT,
      VOLUME: volume,
      IMAGE: image,
      SETTINGS: settings,
      START_TIMEOUT_SECONDS,
      PRINT_FINGERPRINT: shellCode(fingerprintCommands('"$container"', convexDatabase, "unreadable")),
      CHECK_RELATIONS: CHECK_RELATIONS_SCRIPT,
      CHECK_PAGES: CHECK_PAGES_SCRIPT,
    }),
    {},
    `${REMOVE_STDERR_FILE}; [ -z "\${container:-}" ] || docker rm --force "$container"; [ -z "\${hba:-}" ] || rm -rf "$hba"`,
  );
}

/**
 * Parses the output of buildVerifyDatabaseScript.
 * @throws VerificationFailed if Postgres rejected the files
 */
export function parseDatabaseVerification(lines: readonly string[]): DatabaseVerificationResult {
  const prefixes = [POSTGRES_START_FAILURE_PREFIX, "corrupt ", "unreadable ", "note "];
  const [refused, corruption, unreadable, notes] = prefixes.map((prefix) =>
    lines.filter((line) => line.startsWith(prefix)).map((line) => line.slice(prefix.length).trim()),
  );
  if (refused.length > 0) throw new VerificationFailed([...refused, ...corruption]);
  const fingerprint = parseFingerprint(lines.filter((line) => !prefixes.some((prefix) => line.startsWith(prefix))));
  return { ...fingerprint, corruption, unreadable, checksums: !notes.includes(NO_CHECKSUMS_NOTE) };
}

/** Returns a script that prints each table's row count and hash in the live Postgres, to compare with a restore. */
export function buildLiveDatabaseFingerprintScript(volume: string, convexDatabase: string): string {
  return wrapRemoteShellScript(
    `${buildPostgresContainerLookupScript(volume)}
${fingerprintCommands('"$container"', convexDatabase)}`,
    {},
    REMOVE_STDERR_FILE,
  );
}
