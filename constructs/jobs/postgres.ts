/** Postgres: one copy, pinned to the node that has its volume. */
import { imageReference, type ImageLock } from "../../contracts/images";
import { secretFor } from "../../contracts/secrets";
import { DEFAULT_PORTS, JOBS, serviceName, type JobName } from "../../contracts/services";
import { Duration, Size } from "../../contracts/units";
import type { Environment } from "../../environments/schema";
import { NODE_TAILNET_ADDRESS } from "../nomad/placement";
import { Probe, type JobSpec, type TaskSpec, type TemplateSpec } from "../nomad/spec";
import { POSTGRES_VOLUME_GUARD } from "./first-boot";
import { CHECK_INTERVAL, CHECK_TIMEOUT } from "./policies";
import { secretAccess, secretSyntax } from "./secret-syntax";
import { pinnedToData } from "./stateful";
import { secretEnvTemplate } from "./templates";

/** Database of the app's own Postgres client. */
export const APP_DATABASE = "gvfx";
export const CONVEX_ROLE = "convex";
export const APP_ROLE = "gvfx";
/** Copies the whole cluster over the replication protocol, and may do nothing else: it reads no table. */
export const BACKUP_ROLE = "gvfx_backup";
/** The replication slot that retains WAL for the receiver (runtime/wal-receiver.sh). */
export const WAL_SLOT = "gvfx_wal";
/** With a stream's id, the name of the slot that labels the stream's data folder. It retains no WAL. */
export const STREAM_SLOT_PREFIX = "gvfx_stream_";

/** By which the app's own Postgres client connects. @param password as it stands in a URL */
export function appDatabaseUrl(env: Environment, password: string): string {
  return `postgres://${APP_ROLE}:${password}@${serviceName("postgres")}.service.${env.consul.domain}:${env.ports.postgres}/${APP_DATABASE}`;
}

/**
 * The same, made from the stored password: the path of TIMESCALE_URL has the exchange's API keys.
 * @param variable that is given the address @param options of the client, "?sslmode=disable"
 */
export function appDatabaseTemplate(env: Environment, job: JobName, variable: string, options = ""): TemplateSpec {
  const { path, field } = secretFor(job, "APP_DB_PASSWORD");
  const syntax = secretSyntax(env);
  const url = appDatabaseUrl(env, `{{ ${syntax.required(field)} | urlquery }}`);
  return {
    data: `${syntax.block(path, `${variable}=${url}${options}`)}\n`,
    destination: syntax.envFile,
    asEnv: true,
    perms: "0600",
  };
}

/** Convex names its database after its instance, with - turned into _. */
export function convexDatabase(instance: string): string {
  return instance.replace(/-/g, "_");
}

/** What the continuous backup needs of the server. */
export function walArguments(maxSlotWal: Size): string[] {
  return [
    // A stopped receiver loses its slot before it fills the disk.
    "-c",
    `max_slot_wal_keep_size=${maxSlotWal.mib}MB`,
    // Full-page images are the part of the WAL that grows with the database's size rather than with the writes.
    "-c",
    "wal_compression=on",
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
      ...walArguments(env.dataPlane.backup.maxSlotWal),
    ],
    ports: ["postgres"],
    env: {
      PGDATA: "/var/lib/postgresql/data/pgdata",
      GVFX_INITIALIZE: env.dataPlane.initializeEmptyVolumes ? "yes" : "no",
    },
    templates: [
      secretEnvTemplate(env, JOBS.postgres, ["POSTGRES_PASSWORD"]),
      { data: startScript(secretSyntax(env).store), destination: "local/start.sh", perms: "0755" },
      { data: HBA, destination: "local/pg_hba.conf" },
    ],
    ...secretAccess(env, JOBS.postgres),
    resources: env.resources.postgres,
    // SIGINT is Postgres' fast shutdown: clients are disconnected and a checkpoint is written. SIGTERM would wait for every client.
    killSignal: "SIGINT",
    killTimeout: env.dataPlane.killTimeout,
    mount: { volume: "data", destination: "/var/lib/postgresql/data" },
    dnsServer: NODE_TAILNET_ADDRESS,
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
      CONVEX_DATABASE: convexDatabase(env.dataPlane.convexInstance),
    },
    templates: [
      secretEnvTemplate(env, JOBS.postgres, [
        "POSTGRES_PASSWORD",
        "CONVEX_DB_PASSWORD",
        "APP_DB_PASSWORD",
        "BACKUP_DB_PASSWORD",
      ]),
      { data: ROLES, destination: "local/roles.sh", perms: "0755" },
    ],
    ...secretAccess(env, JOBS.postgres),
    resources: { cpuMhz: 100, memory: Size.mebibytes(64) },
    killSignal: "SIGTERM",
    killTimeout: Duration.seconds(5),
    hook: "poststart",
    dnsServer: NODE_TAILNET_ADDRESS,
  };
  return pinnedToData(env, {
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
 * Who may connect. Outside the volume: the image writes its own only at a first
 * boot, and without a line for replication from another machine, so a volume
 * which exists already could not be backed up. Inside the container the image's own
 * start-up is trusted. For databases the word "all" does not include replication:
 * the backup's role copies the cluster, and connects to no database.
 */
export const HBA = `local all all trust
host all ${BACKUP_ROLE} all reject
host all all all scram-sha-256
host replication ${BACKUP_ROLE} all scram-sha-256
`;

/** Refuses an empty volume unless it is the first boot: an empty one means the wrong disk, and would become an empty database. */
const startScript = (store: string): string => `#!/bin/bash
set -euo pipefail
${POSTGRES_VOLUME_GUARD}
# The superuser's password is what ${store} says, also after a rotation: the image sets it at a first boot alone. In this
# container the socket is trusted; the password goes through a variable of psql, never through an argument.
(
  for _ in $(seq 1 60); do psql -U postgres -d postgres -qAtc 'select 1' >/dev/null 2>&1 && break; sleep 1; done
  psql -U postgres -d postgres -q -v ON_ERROR_STOP=1 <<'SQL' || echo "postgres: the superuser keeps its former password; the roles task waits for the one in ${store}" >&2
\\set superuser_password \`printf %s "$POSTGRES_PASSWORD"\`
ALTER ROLE postgres PASSWORD :'superuser_password';
SQL
) &
exec docker-entrypoint.sh "$@"
`;

/**
 * Each process of the app runs CREATE ... IF NOT EXISTS on first use. When two do so at once, Postgres fails one with a
 * duplicate key, and that process repeats the error until it restarts, while /health answers 200. This makes them take turns.
 */
const SERIALIZE_DDL = `CREATE SCHEMA IF NOT EXISTS gvfx_platform;
CREATE OR REPLACE FUNCTION gvfx_platform.serialize_ddl() RETURNS event_trigger LANGUAGE plpgsql SET search_path = pg_catalog
  AS 'BEGIN PERFORM pg_advisory_xact_lock(hashtext(''gvfx_serialize_ddl'')); END';
SELECT 'CREATE EVENT TRIGGER gvfx_serialize_ddl ON ddl_command_start WHEN TAG IN (''CREATE TABLE'', ''CREATE INDEX'') EXECUTE FUNCTION gvfx_platform.serialize_ddl()'
  WHERE NOT EXISTS (SELECT FROM pg_event_trigger WHERE evtname = 'gvfx_serialize_ddl') \\gexec`;

/** Creates the roles and databases, and sets their passwords to the stored ones. Safe to repeat. Passwords go through psql variables, never through arguments. */
export const ROLES = `#!/bin/bash
set -euo pipefail
export PGPASSWORD="$POSTGRES_PASSWORD"
for _ in $(seq 1 60); do psql -qAtc 'select 1' >/dev/null 2>&1 && break; sleep 1; done
psql -q -v ON_ERROR_STOP=1 <<'SQL'
\\set convex_password \`printf %s "$CONVEX_DB_PASSWORD"\`
\\set app_password \`printf %s "$APP_DB_PASSWORD"\`
\\set backup_password \`printf %s "$BACKUP_DB_PASSWORD"\`
\\set convex_database \`printf %s "$CONVEX_DATABASE"\`
SELECT 'CREATE ROLE ${CONVEX_ROLE} LOGIN' WHERE NOT EXISTS (SELECT FROM pg_roles WHERE rolname = '${CONVEX_ROLE}') \\gexec
SELECT 'CREATE ROLE ${APP_ROLE} LOGIN' WHERE NOT EXISTS (SELECT FROM pg_roles WHERE rolname = '${APP_ROLE}') \\gexec
SELECT 'CREATE ROLE ${BACKUP_ROLE} LOGIN REPLICATION' WHERE NOT EXISTS (SELECT FROM pg_roles WHERE rolname = '${BACKUP_ROLE}') \\gexec
ALTER ROLE ${CONVEX_ROLE} PASSWORD :'convex_password';
ALTER ROLE ${APP_ROLE} PASSWORD :'app_password';
ALTER ROLE ${BACKUP_ROLE} LOGIN REPLICATION NOSUPERUSER NOCREATEDB NOCREATEROLE PASSWORD :'backup_password';
SELECT format('CREATE DATABASE %I OWNER ${CONVEX_ROLE}', :'convex_database') WHERE NOT EXISTS (SELECT FROM pg_database WHERE datname = :'convex_database') \\gexec
SELECT 'CREATE DATABASE ${APP_DATABASE} OWNER ${APP_ROLE}' WHERE NOT EXISTS (SELECT FROM pg_database WHERE datname = '${APP_DATABASE}') \\gexec
-- A receiver drops the label of its previous stream, but cannot know those of a backup volume that was replaced.
SELECT count(pg_drop_replication_slot(slot_name)) AS dropped FROM (SELECT slot_name FROM pg_replication_slots
  WHERE starts_with(slot_name, '${STREAM_SLOT_PREFIX}') ORDER BY slot_name DESC OFFSET 1) AS orphans \\gset
\\connect ${APP_DATABASE}
${SERIALIZE_DDL}
SQL
`;
