/**
 * The secrets catalog: each secret's path in the secret store, its readers and its origin. Policies grant access by
 * path, so all secrets at one path have the same readers, except that a declared job receives only those that it names.
 */
import { listDeclaredServices, type WithServices } from "./declared-services";
import { ENV_CONTRACT } from "./env";
import {
  JOB_NAME_BY_APP_SERVICE,
  type AppService,
  declaredJobId,
  JOB_RECORDS,
  type JobName,
  type JobRecord,
  JOBS,
  listDeclaredJobs,
  listServiceJobs,
} from "./services";
import { TRADINGVIEW_COOKIES } from "./tradingview";

export interface Secret {
  /** Field name in the KV entry. For the app's secrets, this is the name of the environment variable. */
  readonly field: string;
  /** Path below Vault's KV v2 mount, or below `secrets/` in Nomad Variables, for example "app/trading". */
  readonly path: string;
  /** Jobs whose policy grants the path. If empty, only operators read the secret. */
  readonly readers: readonly JobName[];
  /**
   * Source of the value: `generated` by the platform, `derived` from other secrets, or obtained from an external
   * account by the `operator`.
   */
  readonly origin: "generated" | "operator" | "derived";
  /** Whether the jobs that read the secret cannot start without it. */
  readonly required: boolean;
  readonly purpose: string;
}

/** Secrets of the app that this platform requires although the app's contract does not. */
const REQUIRED_BY_PLATFORM: ReadonlySet<string> = new Set(["API_TOKEN", "TIMESCALE_URL"]);

/** Path of API_TOKEN, which both the API and its callers read. */
const API_TOKEN_PATH = "app/api-token";

/**
 * Returns the path of an app secret. Each set of readers has its own path, so that no policy grants a secret to a
 * service that does not need it.
 */
function appSecretPath(key: string, sortedReaders: readonly AppService[]): string {
  if (key === "API_TOKEN") return API_TOKEN_PATH;
  const name = sortedReaders.join("-");
  return name === "api-worker" ? "app/trading" : `app/${name}`;
}

function findReaders(records: readonly JobRecord[], path: string): JobName[] {
  return records.filter(({ reads }) => reads.includes(path)).map(({ job }) => job);
}

function appSecrets(): Secret[] {
  const readers = new Map<string, Set<AppService>>();
  for (const entry of ENV_CONTRACT.filter((e) => e.secret && e.key !== "NEXT_PUBLIC_API_TOKEN")) {
    const services = readers.get(entry.key) ?? new Set<AppService>();
    entry.services.forEach((service) => services.add(service));
    readers.set(entry.key, services);
  }
  return [...readers].map(([key, services]) => {
    const sorted = [...services].sort();
    const path = appSecretPath(key, sorted);
    return {
      field: key,
      path,
      readers: [
        ...new Set([...sorted.map((service) => JOB_NAME_BY_APP_SERVICE[service]), ...findReaders(JOB_RECORDS, path)]),
      ],
      origin: key === "API_TOKEN" ? "generated" : key === "TIMESCALE_URL" ? "derived" : "operator",
      required: REQUIRED_BY_PLATFORM.has(key) || ENV_CONTRACT.some((e) => e.key === key && e.required),
      purpose: `the app's ${key}`,
    };
  });
}

/**
 * Secret field that holds the previous backup keys, one per line, newest first. It is stored at the same path as
 * BACKUP_KEY. The previous keys open a restic repository that no backup run has switched to the current key yet.
 */
export const PREVIOUS_BACKUP_KEYS_FIELD = "BACKUP_KEY_BEFORE";
/**
 * Number of previous backup encryption keys to keep. If S3 is unreachable during up to this many key rotations, the S3
 * copy of the backups remains readable.
 */
export const MAX_PREVIOUS_BACKUP_KEYS = 5;

/** Secrets for sending alerts. An environment's `alerts` section determines which of them it needs. */
const ALERT_SECRETS: readonly Omit<Secret, "readers">[] = Object.entries({
  ALERT_TOKEN: "bearer token for a JSON or ntfy alert destination",
  ALERT_URL: "alerts.destination, if the URL contains a secret",
  DEAD_MAN_URL: "alerts.deadManUrl, if the URL contains a secret",
  BACKUP_DEAD_MAN_URL: "dataPlane.backup.deadManUrl, if the URL contains a secret",
}).map(([field, purpose]) => ({
  field,
  path: "ops/alert",
  origin: "operator",
  required: false,
  purpose,
}));
/** Field names of the secrets for sending alerts. */
export const ALERT_SECRET_FIELDS: readonly string[] = ALERT_SECRETS.map(({ field }) => field);

const PLATFORM_SECRETS: readonly Omit<Secret, "readers">[] = [
  {
    field: TRADINGVIEW_COOKIES,
    path: "app/trading",
    origin: "operator",
    required: false,
    purpose: "JSON of the cookies file for TradingView's browser mode",
  },
  {
    field: "POSTGRES_PASSWORD",
    path: "data/postgres",
    origin: "generated",
    required: true,
    purpose: "Postgres superuser",
  },
  {
    field: "BACKUP_DB_PASSWORD",
    path: "data/postgres-backup",
    origin: "generated",
    required: true,
    purpose: "Postgres role limited to replication",
  },
  {
    field: "CONVEX_DB_PASSWORD",
    path: "data/postgres-convex",
    origin: "generated",
    required: true,
    purpose: "Convex's Postgres role",
  },
  {
    field: "APP_DB_PASSWORD",
    path: "data/postgres-app",
    origin: "generated",
    required: true,
    purpose: "the app's Postgres role; part of TIMESCALE_URL",
  },
  {
    field: "MINIO_ROOT_USER",
    path: "data/objectstore",
    origin: "generated",
    required: true,
    purpose: "object store administrator",
  },
  {
    field: "MINIO_ROOT_PASSWORD",
    path: "data/objectstore",
    origin: "generated",
    required: true,
    purpose: "object store administrator",
  },
  {
    field: "AWS_ACCESS_KEY_ID",
    path: "data/objectstore-convex",
    origin: "generated",
    required: true,
    purpose: "Convex's object store access key, limited to its five buckets",
  },
  {
    field: "AWS_SECRET_ACCESS_KEY",
    path: "data/objectstore-convex",
    origin: "generated",
    required: true,
    purpose: "Convex's object store secret key",
  },
  {
    field: "BACKUP_STORE_KEY_ID",
    path: "data/objectstore-backup",
    origin: "generated",
    required: true,
    purpose: "the backup's object store access key: reads the five buckets and their versions",
  },
  {
    field: "BACKUP_STORE_SECRET",
    path: "data/objectstore-backup",
    origin: "generated",
    required: true,
    purpose: "the backup's object store secret key",
  },
  {
    field: "INSTANCE_SECRET",
    path: "data/convex",
    origin: "generated",
    required: true,
    purpose: "Convex instance secret: 32 bytes of hex; changing it invalidates admin keys",
  },
  {
    field: "CONVEX_ADMIN_KEY",
    path: "data/convex-admin",
    origin: "derived",
    required: true,
    purpose: "Convex admin key, for the operator's data moves",
  },
  {
    field: "REGISTRY_USERNAME",
    path: "ops/registry",
    origin: "operator",
    required: false,
    purpose: "pulls images; placed on the nodes, read by no job",
  },
  {
    field: "REGISTRY_PASSWORD",
    path: "ops/registry",
    origin: "operator",
    required: false,
    purpose: "pulls images; placed on the nodes, read by no job",
  },
  {
    field: "BACKUP_KEY",
    path: "ops/backup",
    origin: "generated",
    required: true,
    purpose: "encrypts backups; required to restore them",
  },
  {
    field: "BACKUP_S3_KEY_ID",
    path: "ops/backup-access",
    origin: "operator",
    required: false,
    purpose: "access key for the off-site backup (dataPlane.backup.s3)",
  },
  {
    field: "BACKUP_S3_SECRET_KEY",
    path: "ops/backup-access",
    origin: "operator",
    required: false,
    purpose: "secret key for the off-site backup",
  },
  {
    field: "CONSUL_SNAPSHOT_TOKEN",
    path: "ops/backup-access",
    origin: "operator",
    required: false,
    purpose: "token with ACL write access, for Consul snapshots (dataPlane.backup.clusterSnapshots.consul)",
  },
  ...ALERT_SECRETS,
];

/** Every built-in secret: the app's, followed by the platform's. */
export const SECRETS: readonly Secret[] = [
  ...appSecrets(),
  ...PLATFORM_SECRETS.map((secret) => ({ ...secret, readers: findReaders(JOB_RECORDS, secret.path) })),
];

/** The environment fields that declare additional secrets, and the jobs that read them. */
export interface SecretDeclarations extends WithServices {
  readonly app?: {
    readonly secrets?: Readonly<
      Record<string, { readonly services?: readonly AppService[]; readonly required: boolean }>
    >;
    readonly jobs?: Readonly<
      Record<string, { readonly secrets?: readonly string[]; readonly onFailure?: "critical" | "warning" }>
    >;
  };
}

/** Folder in the secret store that holds the secrets of an environment's `app.secrets` and `services`. */
export const DECLARED_SECRETS_FOLDER = "app/declared/";

/**
 * Returns whether a secret is an optional entry of `app.secrets`. Jobs that read it start even if its path is missing.
 */
export function isOptionalAppSecret({ path, required }: Secret): boolean {
  return !required && path.startsWith(DECLARED_SECRETS_FOLDER);
}

/** The catalog of each environment. Every job asks for it several times, and building it visits every job. */
const catalogs = new WeakMap<SecretDeclarations, readonly Secret[]>();

/**
 * Returns an environment's secret catalog: SECRETS, its `app.secrets` and the other names that its `services` list, with
 * its `app.jobs` and `services` added as readers. Each added secret has its own path, so that it does not move when its
 * readers change. The environment must not be modified afterwards.
 */
export function buildSecretCatalog(environment: SecretDeclarations): readonly Secret[] {
  if (!catalogs.has(environment)) catalogs.set(environment, collectSecrets(environment));
  return catalogs.get(environment)!;
}

function collectSecrets({ app, services }: SecretDeclarations): readonly Secret[] {
  if (!app && !services) return SECRETS;
  const declare = (field: string, readers: JobName[], required: boolean, purpose: string): Secret => ({
    field,
    path: `${DECLARED_SECRETS_FOLDER}${field}`,
    readers,
    origin: "operator",
    required,
    purpose,
  });
  const known = [
    ...SECRETS,
    ...Object.entries(app?.secrets ?? {}).map(([field, { services: readers = [], required }]) =>
      declare(
        field,
        readers.map((service) => JOB_NAME_BY_APP_SERVICE[service]),
        required,
        `the app's ${field}`,
      ),
    ),
  ];
  const blocks = listDeclaredServices({ services });
  const added = [...new Set(blocks.flatMap(({ secrets }) => secrets))]
    .filter((field) => !known.some((secret) => secret.field === field))
    .map((field) => declare(field, [], true, `a service's ${field}`));
  const records = [...listDeclaredJobs({ app }), ...listServiceJobs({ services })];
  const naming = [
    ...Object.entries(app?.jobs ?? {}).map(([name, { secrets }]) => ({ job: declaredJobId(name), secrets })),
    ...blocks,
  ];
  return [...known, ...added].map((secret) => ({
    ...secret,
    readers: [
      ...secret.readers,
      ...findReaders(records, secret.path),
      ...naming.filter(({ secrets }) => secrets?.includes(secret.field)).map(({ job }) => job),
    ],
  }));
}

/** Matches names that imply a secret even though no catalog lists them, such as PGPASSWORD or SMTP_TOKEN. */
export const SECRET_LIKE_NAME_PATTERN = /(PASSWORD|PASSPHRASE|SECRET|TOKEN|API_KEY|PRIVATE_KEY)$/;

/**
 * Returns the paths that must exist in Vault, even if empty, before their readers can start. A Nomad template waits
 * indefinitely for a missing path.
 */
export function listRequiredVaultPaths(catalog: readonly Secret[] = SECRETS): string[] {
  const awaited = catalog.filter((secret) => secret.readers.length > 0 && !isOptionalAppSecret(secret));
  return [...new Set(awaited.map((secret) => secret.path))].sort();
}

/** Returns the secrets that a job may read. */
export function listJobSecrets(job: JobName, catalog: readonly Secret[] = SECRETS): Secret[] {
  return catalog.filter((secret) => secret.readers.includes(job));
}

/** Returns the distinct secret paths that a job may read, sorted. */
export function secretPathsFor(job: JobName, catalog: readonly Secret[] = SECRETS): string[] {
  return [...new Set(listJobSecrets(job, catalog).map((secret) => secret.path))].sort();
}

/** Returns the jobs that read at least one secret. Other jobs get no policy in the secret store. */
export function jobsWithSecrets(catalog: readonly Secret[] = SECRETS): JobName[] {
  const readers = catalog.flatMap((secret) => secret.readers);
  return [...new Set([...Object.values(JOBS).filter((job) => readers.includes(job)), ...readers])];
}

/**
 * Looks up a secret by its field name, and checks that the job may read it.
 * @throws Error if the secret is unknown or the job is not among its readers
 */
export function requireJobSecret(job: JobName, field: string, catalog: readonly Secret[] = SECRETS): Secret {
  const secret = catalog.find((s) => s.field === field);
  if (!secret) throw new Error(`there is no secret ${field}: add it to contracts/secrets.ts`);
  if (!secret.readers.includes(job))
    throw new Error(
      `${job} may not read ${field}: its policy does not grant ${secret.path}; add that path to the job's reads in contracts/services.ts`,
    );
  return secret;
}

/** Returns the Nomad variable that stores the secrets at `path` in an environment without Vault. */
export function getSecretVariablePath(path: string): string {
  return `secrets/${path}`;
}
