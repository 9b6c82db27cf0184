/** The Postgres job: a single server, pinned to the node that has its volume. */
import { COLLATION_VERSION_COMMAND } from "../../contracts/backup";
import { imageReference, type ImageLock } from "../../contracts/images";
import {
  COLLATION_VERSION_FILE,
  IMPORT_MAX_WAL_MIB,
  MAJOR_VERSION_COMMAND,
  REINDEX_GUIDE,
  STALE_COLLATIONS_QUERY,
  UPGRADE_GUIDE,
} from "../../contracts/postgres";
import { requireJobSecret, buildSecretCatalog } from "../../contracts/secrets";
import { DEFAULT_PORTS, JOBS, serviceName, type JobName } from "../../contracts/services";
import { Duration, Size } from "../../contracts/units";
import { shellCode } from "../../contracts/shell";
import type { Environment } from "../../environments/schema";
import { NODE_TAILNET_ADDRESS } from "../nomad/placement";
import { Probe, type JobSpec, type TaskSpec, type TemplateSpec } from "../nomad/spec";
import { loadShellScript } from "../shell-script";
import { POSTGRES_VOLUME_GUARD } from "./first-boot";
import { CHECK_INTERVAL, CHECK_TIMEOUT } from "./policies";
import { buildTaskVaultSettings, secretSyntax } from "./secret-syntax";
import { buildDataNodeJob } from "./stateful";
import { TCP_SETTINGS } from "./tcp-settings";
import { secretEnvTemplate } from "./templates";

/** Name of the database that the app connects to directly, without Convex. */
export const APP_DATABASE = "gvfx";
/** The Postgres role with which Convex connects. */
export const CONVEX_ROLE = "convex";
/** The Postgres role with which the app connects. */
export const APP_ROLE = "gvfx";
/** The Postgres role for backups. It may only use the replication protocol, and cannot query any table. */
export const BACKUP_ROLE = "gvfx_backup";
/** The Postgres replication slot that retains WAL for the backup's WAL receiver (runtime/wal-receiver.sh). */
export const WAL_SLOT = "gvfx_wal";
/**
 * Name prefix of the replication slot that records which continuous WAL backup (stream) a Postgres data directory
 * belongs to. The stream's ID follows the prefix. The slot is only a label, and retains no WAL.
 */
export const STREAM_SLOT_PREFIX = "gvfx_stream_";

/**
 * Returns the connection URL of the app's database.
 * @param password already percent-encoded
 */
export function appDatabaseUrl(env: Environment, password: string): string {
  return `postgres://${APP_ROLE}:${password}@${serviceName("postgres")}.service.${env.consul.domain}:${env.ports.postgres}/${APP_DATABASE}`;
}

/**
 * Returns a template that builds the app's database URL from the stored password. It avoids reading TIMESCALE_URL,
 * whose secret path also holds the exchange's API keys.
 * @param variable name of the environment variable that receives the URL
 * @param options query string for the client, such as "?sslmode=disable"
 */
export function appDatabaseTemplate(env: Environment, job: JobName, variable: string, options = ""): TemplateSpec {
  const { path, field } = requireJobSecret(job, "APP_DB_PASSWORD", buildSecretCatalog(env));
  const syntax = secretSyntax(env);
  const url = appDatabaseUrl(env, `{{ ${syntax.required(field)} | urlquery }}`);
  return {
    data: `${syntax.block(path, `${variable}=${url}${options}`)}\n`,
    destination: syntax.envFile,
    asEnv: true,
    perms: "0600",
  };
}

/** Returns the name of Convex's database, which is the instance name with each - replaced by _. */
export function toConvexDatabaseName(instance: string): string {
  return instance.replace(/-/g, "_");
}

/** Returns the Postgres server arguments that the continuous backup needs. */
export function walArguments(maxSlotWal: Size): string[] {
  return [
    // Limit the WAL that a replication slot retains, so that a stopped WAL receiver cannot fill the disk.
    "-c",
    `max_slot_wal_keep_size=${maxSlotWal.mib}MB`,
    // Compress full-page images, the part of the WAL that grows with the database's size instead of the write volume.
    "-c",
    "wal_compression=lz4",
    // The first change to a page after a checkpoint logs the whole page, so fewer checkpoints mean less WAL to back up.
    // max_wal_size stays at 1 GiB, except during a data import. That limits crash recovery time, and how far a
    // replication slot can exceed max_slot_wal_keep_size.
    "-c",
    "checkpoint_timeout=30min",
  ];
}

export function postgresJob(env: Environment, lock: ImageLock): JobSpec {
  const image = imageReference(env.images.postgres, lock.postgres);
  const { maxConnections, sharedBuffers } = env.dataPlane.postgres;
  const server: TaskSpec = {
    name: "postgres",
    image,
    entrypoint: ["/bin/bash", "/local/start.sh"],
    args: [
      "postgres",
      "-c",
      `max_connections=${maxConnections}`,
      "-c",
      `shared_buffers=${sharedBuffers.mib}MB`,
      "-c",
      "hba_file=/local/pg_hba.conf",
      // Cancel a query whose client has disconnected. Otherwise it keeps its locks until it ends.
      "-c",
      "client_connection_check_interval=2s",
      ...walArguments(env.dataPlane.backup.maxSlotWal),
    ],
    ports: ["postgres"],
    env: {
      PGDATA: "/var/lib/postgresql/data/pgdata",
      GVFX_INITIALIZE: env.dataPlane.initializeEmptyVolumes ? "yes" : "no",
      // Used by the image's entrypoint, which runs initdb on an empty volume if GVFX_INITIALIZE is "yes".
      POSTGRES_INITDB_ARGS: "--data-checksums",
    },
    templates: [
      secretEnvTemplate(env, JOBS.postgres, ["POSTGRES_PASSWORD"]),
      { data: startScript(secretSyntax(env).store), destination: "local/start.sh", perms: "0755" },
      { data: HBA, destination: "local/pg_hba.conf" },
    ],
    ...buildTaskVaultSettings(env, JOBS.postgres),
    resources: env.resources.postgres,
    // SIGINT triggers Postgres' fast shutdown, which disconnects clients and writes a checkpoint. SIGTERM would wait
    // for every client.
    killSignal: "SIGINT",
    killTimeout: env.dataPlane.killTimeout,
    // As PID 1, Postgres would inherit the orphans of exec sessions, and take the death of one for a crash.
    init: true,
    mount: { volume: "data", destination: "/var/lib/postgresql/data" },
    dnsServer: NODE_TAILNET_ADDRESS,
    // TCP keepalive ends the sessions of clients on a dead node, which would hold locks and connection slots.
    sysctl: TCP_SETTINGS,
  };
  const roles: TaskSpec = {
    name: "roles",
    image,
    entrypoint: ["/bin/bash", "/local/roles.sh"],
    env: {
      PGHOST: "${NOMAD_IP_postgres}",
      PGPORT: "${NOMAD_PORT_postgres}",
      PGUSER: "postgres",
      PGDATABASE: "postgres",
      CONVEX_DATABASE: toConvexDatabaseName(env.dataPlane.convexInstance),
    },
    templates: [
      secretEnvTemplate(env, JOBS.postgres, [
        "POSTGRES_PASSWORD",
        "CONVEX_DB_PASSWORD",
        "APP_DB_PASSWORD",
        "BACKUP_DB_PASSWORD",
      ]),
      { data: ROLE_SETUP_SCRIPT, destination: "local/roles.sh", perms: "0755" },
    ],
    ...buildTaskVaultSettings(env, JOBS.postgres),
    resources: { cpuMhz: 100, memory: Size.mebibytes(64) },
    killSignal: "SIGTERM",
    killTimeout: Duration.seconds(5),
    hook: "poststart",
    dnsServer: NODE_TAILNET_ADDRESS,
  };
  return buildDataNodeJob(env, {
    id: JOBS.postgres,
    name: "postgres",
    rationale: `kill timeout ${env.dataPlane.killTimeout}: the shutdown checkpoint of a busy database; no canary: two servers on one data folder destroy it`,
    ports: [{ label: "postgres", to: DEFAULT_PORTS.postgres, static: env.ports.postgres }],
    services: [
      {
        name: serviceName("postgres"),
        port: "postgres",
        check: Probe.fromTcpConnect({ interval: CHECK_INTERVAL, timeout: CHECK_TIMEOUT }),
      },
    ],
    volume: { name: "data", source: JOBS.postgres },
    tasks: [server, roles],
  });
}

/**
 * The contents of pg_hba.conf. It is kept outside the volume, because the image writes its own file only on the first
 * boot and without an entry for remote replication, so an existing volume could not be backed up.
 *
 * Local connections are trusted, for the image's startup scripts. The database keyword "all" excludes replication, so
 * the backup role can replicate but cannot connect to any database.
 */
export const HBA = `local all all trust
host all ${BACKUP_ROLE} all reject
host all all all scram-sha-256
host replication ${BACKUP_ROLE} all scram-sha-256
`;

/**
 * Returns Postgres' entrypoint script.
 * @param store name of the secret store, for messages
 */
const startScript = (store: string): string =>
  loadShellScript("constructs/jobs/postgres/start.sh", {
    IMPORT_MAX_WAL_MIB,
    VOLUME_GUARD: shellCode(POSTGRES_VOLUME_GUARD),
    STORE: store,
    MAJOR_VERSION_COMMAND: shellCode(MAJOR_VERSION_COMMAND),
    COLLATION_VERSION_COMMAND: shellCode(COLLATION_VERSION_COMMAND),
    COLLATION_VERSION_FILE,
    STALE_COLLATIONS_QUERY,
    UPGRADE_GUIDE,
    REINDEX_GUIDE,
  });

/**
 * SQL for an event trigger that serializes CREATE TABLE and CREATE INDEX. Each app process runs CREATE ... IF NOT
 * EXISTS on first use. If two do so concurrently, one fails with a duplicate key error, and repeats that error until it
 * restarts while /health still returns 200.
 */
const SERIALIZE_DDL = `CREATE SCHEMA IF NOT EXISTS gvfx_platform;
CREATE OR REPLACE FUNCTION gvfx_platform.serialize_ddl() RETURNS event_trigger LANGUAGE plpgsql SET search_path = pg_catalog
  AS 'BEGIN PERFORM pg_advisory_xact_lock(hashtext(''gvfx_serialize_ddl'')); END';
SELECT 'CREATE EVENT TRIGGER gvfx_serialize_ddl ON ddl_command_start WHEN TAG IN (''CREATE TABLE'', ''CREATE INDEX'') EXECUTE FUNCTION gvfx_platform.serialize_ddl()'
  WHERE NOT EXISTS (SELECT FROM pg_event_trigger WHERE evtname = 'gvfx_serialize_ddl') \\gexec`;

/** The poststart script that creates the roles and databases, and sets the roles' passwords to the stored ones. */
export const ROLE_SETUP_SCRIPT = loadShellScript("constructs/jobs/postgres/roles.sh", {
  CONVEX_ROLE,
  APP_ROLE,
  BACKUP_ROLE,
  APP_DATABASE,
  STREAM_SLOT_PREFIX,
  SERIALIZE_DDL: shellCode(SERIALIZE_DDL),
});
