/**
 * Determines which secrets the store has, and which jobs are affected by the missing ones. The resulting state holds no
 * secret values.
 */
import {
  isOptionalAppSecret,
  type Secret,
  type SecretDeclarations,
  buildSecretCatalog,
} from "../../../contracts/secrets";
import { listDeployedJobNames, type JobName } from "../../../contracts/services";
import type { Environment } from "../../../environments/schema";
import { needsAlertToken } from "../../../runtime/shared/alert-destination";
import { SecretAccessDenied, type SecretStore, type StoredSecret } from "../../systems/secret-store";
import { findStoredCookiesProblem } from "./cookies";
import { requireSecretDerivationRule } from "./values";

/**
 * Status of a secret in the store. "stale": it was derived from a secret that has since changed. "unreadable": the
 * token lacks read access.
 */
type SecretFieldStatus = "present" | "missing" | "stale" | "unreadable";

export interface SecretFieldState {
  readonly secret: Secret;
  readonly state: SecretFieldStatus;
  /** Whether a job or an operator's command needs this secret in this environment. */
  readonly required: boolean;
}

export interface SecretStoreState {
  readonly secrets: readonly SecretFieldState[];
  /** The jobs that the environment deploys. */
  readonly jobs: readonly JobName[];
  /** Secret paths that do not exist. A job template that reads one blocks indefinitely. */
  readonly missingPaths: readonly string[];
  /** Soft-deleted paths, each with the command that restores it. Their secrets count as missing. */
  readonly deletedPaths: ReadonlyMap<string, string>;
  /** Why the app cannot log in to TradingView with the stored cookies; undefined if no problem was found. */
  readonly cookiesProblem?: string;
}

/** Returns the secrets that are optional in the catalog, but required by features that the environment enables. */
function secretsRequiredByFeatures(env: Environment): ReadonlySet<string> {
  const { s3, clusterSnapshots, deadManUrl } = env.dataPlane.backup;
  const urls = [env.alerts.destination, env.alerts.deadManUrl, deadManUrl];
  return new Set([
    ...urls.flatMap((url) => (typeof url === "object" ? [url.secret] : [])),
    ...(needsAlertToken(env.alerts) ? ["ALERT_TOKEN"] : []),
    ...(s3 ? ["BACKUP_S3_KEY_ID", "BACKUP_S3_SECRET_KEY"] : []),
    ...(clusterSnapshots.consul.permitted ? ["CONSUL_SNAPSHOT_TOKEN"] : []),
  ]);
}

/**
 * Result of reading a secret path: its contents, undefined if it does not exist, or "unreadable" if the token lacks
 * access.
 */
export type SecretPathReadResult = StoredSecret | undefined | "unreadable";

/**
 * Returns whether the jobs that read this secret cannot start, because their templates wait for its missing path. A
 * soft-deleted Vault path has that effect even for an optional secret.
 */
const blocksReaders = (secret: Secret, at: SecretPathReadResult): boolean =>
  secret.readers.length > 0 &&
  (at === undefined ? !isOptionalAppSecret(secret) : at !== "unreadable" && at.deleted === true);

/** Reads every path in the secret catalog from the store. */
export async function readSecretPaths(
  store: SecretStore,
  env: SecretDeclarations,
): Promise<ReadonlyMap<string, SecretPathReadResult>> {
  const paths = [...new Set(buildSecretCatalog(env).map(({ path }) => path))].sort();
  const read = await Promise.all(
    paths.map(async (path): Promise<readonly [string, SecretPathReadResult]> => {
      try {
        return [path, await store.read(path)];
      } catch (error) {
        if (error instanceof SecretAccessDenied) return [path, "unreadable"];
        throw error;
      }
    }),
  );
  return new Map(read);
}

export function computeSecretsState(
  env: Environment,
  paths: ReadonlyMap<string, SecretPathReadResult>,
): SecretStoreState {
  const needed = secretsRequiredByFeatures(env);
  const values = secretValuesByField(paths, env);
  const fieldState = (secret: Secret): SecretFieldStatus => {
    const at = paths.get(secret.path);
    if (at === "unreadable") return "unreadable";
    const value = at?.fields[secret.field];
    if (value === undefined || value === "") return "missing";
    if (secret.origin !== "derived") return "present";
    const { of, fits } = requireSecretDerivationRule(secret);
    return of.some((field) => values[field] === undefined) || fits(value, env, values) ? "present" : "stale";
  };
  return {
    secrets: buildSecretCatalog(env).map((secret) => ({
      secret,
      state: fieldState(secret),
      required: secret.required || needed.has(secret.field),
    })),
    jobs: listDeployedJobNames(env),
    cookiesProblem: findStoredCookiesProblem(values.TRADINGVIEW_COOKIES),
    deletedPaths: new Map(
      [...paths].flatMap(([path, at]) => {
        const undelete = at !== "unreadable" && at?.undelete;
        return undelete ? [[path, undelete] as const] : [];
      }),
    ),
    missingPaths: [
      ...new Set(
        buildSecretCatalog(env)
          .filter((secret) => blocksReaders(secret, paths.get(secret.path)))
          .map(({ path }) => path),
      ),
    ],
  };
}

/** Returns the readable, non-empty secret values by field. */
export function secretValuesByField(
  paths: ReadonlyMap<string, SecretPathReadResult>,
  env: SecretDeclarations,
): Readonly<Record<string, string>> {
  return Object.fromEntries(
    buildSecretCatalog(env).flatMap(({ path, field }) => {
      const at = paths.get(path);
      const value = at === undefined || at === "unreadable" ? undefined : at.fields[field];
      return value === undefined || value === "" ? [] : [[field, value] as const];
    }),
  );
}

interface JobMissingSecrets {
  readonly job: JobName | "operator";
  /** Unavailable secrets that the job needs in order to start or work. */
  readonly lacks: readonly SecretFieldState[];
  /** Unavailable optional secrets, without which the job has fewer features. */
  readonly without: readonly SecretFieldState[];
}

/**
 * Groups the unavailable secrets by the job that reads them, or under "operator" if no job does. Jobs that lack nothing
 * are omitted.
 */
export function missingSecretsByJob({ secrets, jobs: deployed }: SecretStoreState): JobMissingSecrets[] {
  const absent = secrets.filter(({ state }) => state !== "present");
  const jobs = [
    ...new Set(
      absent.flatMap(({ secret: { readers } }): readonly (JobName | "operator")[] =>
        readers.length > 0 ? readers.filter((job) => deployed.includes(job)) : ["operator"],
      ),
    ),
  ].sort();
  return jobs.map((job) => {
    const own = absent.filter(({ secret }) =>
      job === "operator" ? secret.readers.length === 0 : secret.readers.includes(job),
    );
    return { job, lacks: own.filter(({ required }) => required), without: own.filter(({ required }) => !required) };
  });
}
