/** Proof of the database: the restored files are a server that recovers, starts and reads every row. */
import { quoted } from "../../../contracts/shell";
import { findPostgresContainer } from "../../systems/platform-postgres";
import { RUN_LABEL, script } from "./shell";
import { CONVEX_SQL, SERVER_SQL, TABLES_SQL } from "./fingerprint-sql";
import type { ReplayEnd } from "./wal-replay";

/** Recovery replays up to `baseEvery` of WAL, at tens of megabytes a second. */
const START_SECONDS = 3_600;
/** Room for the proof's queries; what the server is given in the cluster is the job's affair. */
const SHARED_BUFFERS = "64MB";

/** Where the images' Postgres has its data, as the job mounts it. */
export const POSTGRES_MOUNT = "/var/lib/postgresql/data";
export const PGDATA = `${POSTGRES_MOUNT}/pgdata`;

/** Nobody outside the container reaches the server, so nobody inside needs a password: the backup's own rules stay as they are. */
const HBA = "local all all trust";

/** On the command line, so that none of them stays in the restored folder. */
const SETTINGS = [
  "hba_file=/gvfx/pg_hba.conf",
  "listen_addresses=",
  `shared_buffers=${SHARED_BUFFERS}`,
  "archive_mode=off",
  "autovacuum=off",
  // The folder is synced once, before it is marked as verified.
  "fsync=off",
  // All WAL is in pg_wal already. Recovery ends on a new timeline, so new WAL cannot be taken for the old history's.
  "restore_command=false",
  "recovery_target_timeline=current",
  "recovery_target_action=promote",
  "wal_recycle=off",
  // A hot standby needs max_connections and other limits at least as high as the primary ever had them.
  "hot_standby=off",
];

const REMOVE_COMPLAINTS = '[ -z "${complaints:-}" ] || rm -f "$complaints"';

const asked = (sql: string, database: string, container: string): string =>
  `docker exec -i ${container} psql --username=postgres --dbname=${database} --no-psqlrc --quiet --tuples-only --no-align 2>"$complaints" <<'GVFX_END_OF_SQL' || fail "the query of Postgres failed: $(tail -n 3 "$complaints" | tr '\\n' ' ')"
${sql}GVFX_END_OF_SQL`;

/** Asks every database of a running server. @param container a name, or a shell variable with it */
function questions(container: string, convexDatabase: string): string {
  return `complaints=$(mktemp)
${asked(SERVER_SQL, "postgres", container)}
for database in $(docker exec ${container} psql --username=postgres --dbname=postgres --no-psqlrc --quiet --tuples-only --no-align --command 'select datname from pg_database where datallowconn and not datistemplate'); do
  ${asked(TABLES_SQL, '"$database"', container)}
  [ "$database" != ${quoted(convexDatabase)} ] || ${asked(CONVEX_SQL, '"$database"', container)}
done`;
}

/** Begins the line that says why Postgres refused the restored files. */
export const REFUSED = "refused ";

/**
 * Starts a server on a restored volume, without any network, prints the lines of a fingerprint, and stops it cleanly.
 * What Postgres says against the files is a line of its own: a finding, not a failure of the proof.
 * @param volume folder of the restored volume; its pgdata is changed by the recovery
 * @param end Postgres refuses to start unless its recovery reaches it. @default the end of the base backup's WAL
 */
export function proveDatabaseScript(image: string, volume: string, convexDatabase: string, end?: ReplayEnd): string {
  const target = !end ? [] : end.lsn ? [`recovery_target_lsn=${end.lsn}`] : ["recovery_target=immediate"];
  const settings = [...SETTINGS, ...target].map((setting) => `-c ${setting}`).join(" ");
  const container = `gvfx-restore-postgres-$$`;
  return script(
    `container=${container}
hba=$(mktemp -d)
echo ${quoted(HBA)} >"$hba/pg_hba.conf"
chmod 0755 "$hba"
chmod 0644 "$hba/pg_hba.conf"
[ ! -e ${quoted(`${volume}/pgdata/standby.signal`)} ] || { echo "${REFUSED}the backup has a standby.signal, so Postgres would wait for more WAL"; exit 0; }
touch ${quoted(`${volume}/pgdata/recovery.signal`)}
docker run --detach --name "$container" ${RUN_LABEL} --network none --env PGDATA=${PGDATA} --env POSTGRES_PASSWORD=unused --volume ${quoted(volume)}:${POSTGRES_MOUNT} --volume "$hba":/gvfx:ro ${quoted(image)} postgres ${settings} >/dev/null
refused() { echo "refused $1: $(docker logs --tail 60 "$container" 2>&1 | grep -E 'FATAL|PANIC' | tail -n 2 | tr '\\n' ' ')"; exit 0; }
deadline=$(($(date +%s) + ${START_SECONDS}))
until docker exec "$container" psql --username=postgres --dbname=postgres --no-psqlrc --quiet --tuples-only --command 'select 1' >/dev/null 2>&1; do
  [ "$(docker inspect --format '{{.State.Running}}' "$container")" = true ] || refused "Postgres does not start on the restored files"
  [ "$(date +%s)" -lt "$deadline" ] || fail "Postgres did not finish its recovery within ${START_SECONDS} s: $(docker logs --tail 2 "$container" 2>&1 | tr '\\n' ' ')"
  sleep 0.3
done
${questions('"$container"', convexDatabase)}
docker kill --signal INT "$container" >/dev/null
[ "$(docker wait "$container")" = 0 ] || refused "the restored Postgres did not stop cleanly"`,
    {},
    `${REMOVE_COMPLAINTS}; [ -z "\${container:-}" ] || docker rm --force "$container"; [ -z "\${hba:-}" ] || rm -rf "$hba"`,
  );
}

/** Prints the fingerprint of the server that runs on a node's volume: what a restored one is compared with. */
export function liveDatabaseScript(volume: string, convexDatabase: string): string {
  return script(
    `${findPostgresContainer(volume)}
${questions('"$container"', convexDatabase)}`,
    {},
    REMOVE_COMPLAINTS,
  );
}
