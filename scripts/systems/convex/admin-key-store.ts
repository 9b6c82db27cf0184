/** Derives the admin key of the platform's Convex from its instance secret, and keeps the key in the secret store. */
import { ProblemError } from "../../../contracts/problem";
import type { Connection } from "../connection";
import {
  SecretAccessDenied,
  secretDisplayPath,
  secretStoreName,
  secretStoreTokenEnvVarName,
  type SecretStore,
} from "../secret-store";
import { computeAdminKey, decryptAdminKey, parseInstanceSecret } from "./admin-key";

const SECRET_PATH = "data/convex";
const KEY_PATH = "data/convex-admin";
const KEY_FIELD = "CONVEX_ADMIN_KEY";

/** Reads and stores the admin key of the platform's Convex. */
export interface AdminKeyStore {
  /** Returns the stored key if it matches the current instance secret, otherwise a newly derived key. */
  read(): Promise<{ readonly key: string; readonly stored: boolean; readonly issued: Date | undefined }>;
  /** Saves the admin key in the secret store, preserving the other fields of that secret. */
  store(key: string): Promise<void>;
  /** The key's path in the secret store, for messages. */
  readonly path: string;
}

/** Opens the admin key's entry in the environment's secret store. @throws MissingCredential */
export function openAdminKeyStore(connection: Connection): AdminKeyStore {
  const { env } = connection;
  const [secretPath, keyPath] = [secretDisplayPath(env, SECRET_PATH), secretDisplayPath(env, KEY_PATH)];
  const secrets = connection.secrets(`read ${secretPath}, from which Convex's admin key is derived`);
  const instance = env.dataPlane.convexInstance;
  return {
    path: keyPath,
    async read() {
      const [secretText, storedKey] = await Promise.all([
        readField(secrets, SECRET_PATH, "INSTANCE_SECRET"),
        readField(secrets, KEY_PATH, KEY_FIELD),
      ]);
      if (secretText === DENIED || secretText === undefined) {
        // If the instance secret cannot be read, return the stored admin key without verifying it against that secret.
        if (typeof storedKey === "string") return { key: storedKey, stored: true, issued: undefined };
        throw new ProblemError(
          secretText === DENIED ? "secret-denied" : "no-secret",
          { path: secretPath },
          secretText !== DENIED
            ? `INSTANCE_SECRET, from which the admin key is derived, is not in ${secretStoreName(env)} at ${secretPath}.\nFix: gvfx secrets init`
            : storedKey === DENIED
              ? `the token in ${secretStoreTokenEnvVarName(env)} may read neither ${secretPath} (INSTANCE_SECRET) nor a key in ${keyPath}; use a token that may read one of them`
              : `${keyPath} has no admin key, and this token may not read ${secretPath} to derive one.\nFix: with the operator's token, gvfx secrets init`,
        );
      }
      const secret = parseInstanceSecret(secretText);
      const opened = typeof storedKey === "string" ? decryptAdminKey(storedKey, secret) : undefined;
      if (typeof storedKey === "string" && opened?.instance === instance)
        return { key: storedKey, stored: true, issued: opened.issued };
      const key = computeAdminKey(instance, secret);
      return { key, stored: false, issued: decryptAdminKey(key, secret)!.issued };
    },
    store: async (key) => secrets.write(KEY_PATH, { [KEY_FIELD]: key }, await secrets.read(KEY_PATH)),
  };
}

const DENIED = Symbol("denied");

async function readField(store: SecretStore, path: string, name: string): Promise<string | undefined | typeof DENIED> {
  try {
    return (await store.read(path))?.fields[name];
  } catch (error) {
    if (error instanceof SecretAccessDenied) return DENIED;
    throw error;
  }
}
