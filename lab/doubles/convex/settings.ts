/** Reads the Convex double's settings from the same environment variables as the real backend. */
import { createHash } from "node:crypto";
import type { Bucket } from "./objects/object-store";
import { parseImportFaults, type ImportFaults } from "./transfer/faults";

export interface ConvexDoubleSettings {
  readonly instanceName: string;
  /** INSTANCE_SECRET, decoded to 32 bytes. */
  readonly instanceSecret: Buffer;
  /** Base URL of the API, used in file URLs. */
  readonly cloudOrigin: string;
  /** Base URL of HTTP actions, which the double does not implement. */
  readonly siteOrigin: string;
  /** Listening ports. DOUBLE_API_PORT and DOUBLE_SITE_PORT override them for a process without its own container. */
  readonly ports: { readonly api: number; readonly site: number };
  /** DOUBLE_DATA_FOLDER: folder for documents and files when Postgres or S3 is not configured. */
  readonly dataFolder: string;
  /** DOUBLE_NEEDS_DEPLOY: whether the app's functions and tables exist only after a deploy, as in the real backend. */
  readonly needsDeploy: boolean;
  /**
   * DOUBLE_TABLE_SUMMARIES_AFTER: seconds after startup during which table sizes are unavailable, as in the real
   * backend.
   */
  readonly tableSummariesAfter: number;
  /** DOUBLE_IMPORT_FAULTS: faults to inject into imports. */
  readonly importFaults: ImportFaults;
  /** Postgres connection. If unset, documents are stored in SQLite in the data folder. */
  readonly postgres?: { readonly url: string; readonly maxConnections: number; readonly tls: boolean };
  /** S3 connection. If unset, files are stored in the data folder. */
  readonly s3?: {
    readonly endpoint: string;
    readonly region: string;
    readonly accessKeyId: string;
    readonly secretAccessKey: string;
    readonly buckets: Readonly<Record<Bucket, string>>;
  };
  /** Warnings to log about missing settings and their consequences. */
  readonly notes: readonly string[];
}

/** Variables required for S3. If any is missing, files are stored on local disk, as in the real backend. */
const REQUIRED_S3_VARIABLES = [
  "AWS_REGION",
  "AWS_ACCESS_KEY_ID",
  "AWS_SECRET_ACCESS_KEY",
  "S3_STORAGE_EXPORTS_BUCKET",
  "S3_STORAGE_SNAPSHOT_IMPORTS_BUCKET",
  "S3_STORAGE_MODULES_BUCKET",
  "S3_STORAGE_FILES_BUCKET",
  "S3_STORAGE_SEARCH_BUCKET",
] as const;

/** Default ports, the same as the real image's. */
const DEFAULT_PORTS = { api: 3210, site: 3211 } as const;

/** Default data folder, the same as the real image's. */
const DATA_FOLDER = "/convex/data";

type Env = Readonly<Record<string, string | undefined>>;

function readS3Settings(env: Env, notes: string[]): ConvexDoubleSettings["s3"] {
  const missing = REQUIRED_S3_VARIABLES.filter((key) => !env[key]);
  if (missing.length > 0) {
    notes.push(`files on local disk, which is lost with the container: ${missing.join(", ")} not set`);
    return undefined;
  }
  if (env.AWS_S3_FORCE_PATH_STYLE !== "true")
    notes.push('AWS_S3_FORCE_PATH_STYLE is not "true": the double uses path style all the same');
  return {
    endpoint: env.S3_ENDPOINT_URL ?? `https://s3.${env.AWS_REGION}.amazonaws.com`,
    region: env.AWS_REGION!,
    accessKeyId: env.AWS_ACCESS_KEY_ID!,
    secretAccessKey: env.AWS_SECRET_ACCESS_KEY!,
    buckets: {
      files: env.S3_STORAGE_FILES_BUCKET!,
      exports: env.S3_STORAGE_EXPORTS_BUCKET!,
      imports: env.S3_STORAGE_SNAPSHOT_IMPORTS_BUCKET!,
    },
  };
}

function readPort(env: Env, key: string, defaultPort: number): number {
  const port = Number(env[key] || defaultPort);
  if (!Number.isInteger(port) || port < 1 || port > 65_535)
    throw new Error(`${key} is ${JSON.stringify(env[key])}: it must be a port, 1 to 65535`);
  return port;
}

/**
 * Reads the Postgres settings. POSTGRES_URL must have no path: the database name is the instance name with `-` replaced
 * by `_`.
 */
function readPostgresSettings(env: Env, instanceName: string, notes: string[]): ConvexDoubleSettings["postgres"] {
  if (!env.POSTGRES_URL) {
    notes.push("documents on local disk, which is lost with the container: POSTGRES_URL not set");
    return undefined;
  }
  const url = new URL(env.POSTGRES_URL);
  if (url.pathname !== "" && url.pathname !== "/")
    throw new Error(
      `POSTGRES_URL has the path ${url.pathname}: remove it, because the database name (${instanceName.replaceAll("-", "_")}) is derived from INSTANCE_NAME`,
    );
  url.pathname = `/${instanceName.replaceAll("-", "_")}`;
  const maxConnections = Number(env.POSTGRES_MAX_CONNECTIONS ?? 128);
  if (!Number.isInteger(maxConnections) || maxConnections < 1)
    throw new Error(
      `POSTGRES_MAX_CONNECTIONS is ${JSON.stringify(env.POSTGRES_MAX_CONNECTIONS)}: it must be a whole number from 1`,
    );
  // Any non-empty DO_NOT_REQUIRE_SSL disables TLS, even "false".
  return { url: url.href, maxConnections, tls: !env.DO_NOT_REQUIRE_SSL };
}

/** Reads the settings from the environment. @throws Error that names the invalid variable and its expected format */
export function readSettings(env: Env): ConvexDoubleSettings {
  const instanceName = env.INSTANCE_NAME || "convex-self-hosted";
  if (!/^[a-z0-9][a-z0-9-]*$/.test(instanceName))
    throw new Error(
      `INSTANCE_NAME is ${JSON.stringify(instanceName)}: only lower-case letters, digits and - can name a database and be part of admin keys`,
    );
  const secret = env.INSTANCE_SECRET ?? "";
  if (!/^[0-9a-f]{64}$/i.test(secret))
    throw new Error(
      `INSTANCE_SECRET has ${secret.length} characters${secret ? "" : " (it is not set)"}: it must be 32 bytes as 64 hexadecimal digits, because admin keys are derived from it`,
    );
  const notes: string[] = [];
  const summaries = env.DOUBLE_TABLE_SUMMARIES_AFTER || "0";
  if (!/^\d+$/.test(summaries))
    throw new Error(`DOUBLE_TABLE_SUMMARIES_AFTER is ${JSON.stringify(summaries)}: it must be whole seconds`);
  if (!["", "true", "false"].includes(env.DOUBLE_NEEDS_DEPLOY ?? ""))
    throw new Error(`DOUBLE_NEEDS_DEPLOY is ${JSON.stringify(env.DOUBLE_NEEDS_DEPLOY)}: it must be true or false`);
  return {
    instanceName,
    instanceSecret: Buffer.from(secret, "hex"),
    cloudOrigin: (env.CONVEX_CLOUD_ORIGIN || "http://127.0.0.1:3210").replace(/\/$/, ""),
    siteOrigin: (env.CONVEX_SITE_ORIGIN || "http://127.0.0.1:3211").replace(/\/$/, ""),
    ports: {
      api: readPort(env, "DOUBLE_API_PORT", DEFAULT_PORTS.api),
      site: readPort(env, "DOUBLE_SITE_PORT", DEFAULT_PORTS.site),
    },
    dataFolder: env.DOUBLE_DATA_FOLDER || DATA_FOLDER,
    needsDeploy: env.DOUBLE_NEEDS_DEPLOY === "true",
    tableSummariesAfter: Number(summaries),
    importFaults: parseImportFaults(env.DOUBLE_IMPORT_FAULTS ?? ""),
    postgres: readPostgresSettings(env, instanceName, notes),
    s3: readS3Settings(env, notes),
    notes,
  };
}

/**
 * Returns the key that signs upload URLs. It is derived from the instance secret, so URLs stay valid across restarts.
 */
export function deriveUploadSigningKey({ instanceSecret }: ConvexDoubleSettings): Buffer {
  return createHash("sha256").update(instanceSecret).update("upload url").digest();
}
