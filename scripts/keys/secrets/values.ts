/** Generates random secrets in the formats that their consumers accept, and computes derived secrets. */
import { randomBytes } from "node:crypto";
import type { Secret } from "../../../contracts/secrets";
import { appDatabaseUrl } from "../../../constructs/jobs/postgres";
import type { Environment } from "../../../environments/schema";
import { computeAdminKey, decryptAdminKey, parseInstanceSecret } from "../../systems/convex/admin-key";

/** Generators for the secrets whose format another program dictates. */
const FORMAT_GENERATORS: Readonly<Record<string, () => string>> = {
  // The Convex backend requires 32 bytes, in hex.
  INSTANCE_SECRET: () => randomBytes(32).toString("hex"),
  MINIO_ROOT_USER: () => `gvfx-${randomBytes(6).toString("hex")}`,
  // MinIO requires an access key id of 3 to 20 characters.
  AWS_ACCESS_KEY_ID: () => randomBytes(10).toString("hex").toUpperCase(),
  BACKUP_STORE_KEY_ID: () => randomBytes(10).toString("hex").toUpperCase(),
};

/** Returns 192 random bits in hex, which needs no quoting in a shell, URL or connection string. */
const generateRandomSecret = (): string => randomBytes(24).toString("hex");

/** Generates a new value for a secret whose origin is "generated". */
export function generateSecretValue(field: string): string {
  return (FORMAT_GENERATORS[field] ?? generateRandomSecret)();
}

interface Derivation {
  /** The fields from which the secret is derived. */
  readonly of: readonly string[];
  readonly make: (env: Environment, from: Readonly<Record<string, string>>) => string;
  /** Returns whether a stored value still matches its source fields. */
  readonly fits: (value: string, env: Environment, from: Readonly<Record<string, string>>) => boolean;
}

const timescaleUrl = (env: Environment, { APP_DB_PASSWORD }: Readonly<Record<string, string>>): string =>
  appDatabaseUrl(env, encodeURIComponent(APP_DB_PASSWORD));

const DERIVATIONS: Readonly<Record<string, Derivation>> = {
  TIMESCALE_URL: {
    of: ["APP_DB_PASSWORD"],
    make: timescaleUrl,
    fits: (value, env, from) => value === timescaleUrl(env, from),
  },
  CONVEX_ADMIN_KEY: {
    of: ["INSTANCE_SECRET"],
    make: (env, { INSTANCE_SECRET }) =>
      computeAdminKey(env.dataPlane.convexInstance, parseInstanceSecret(INSTANCE_SECRET)),
    // Verify the stored admin key by decrypting it. A newly derived key would never be equal, because each key contains
    // its creation time.
    fits: (value, env, { INSTANCE_SECRET }) =>
      decryptAdminKey(value, parseInstanceSecret(INSTANCE_SECRET))?.instance === env.dataPlane.convexInstance,
  },
};

/** Returns the rule that computes a derived secret. @throws Error if none is defined */
export function requireSecretDerivationRule({ field }: Pick<Secret, "field">): Derivation {
  const derivation = DERIVATIONS[field];
  if (!derivation)
    throw new Error(
      `${field} is derived from other secrets, but has no derivation: add one to scripts/keys/secrets/values.ts`,
    );
  return derivation;
}
