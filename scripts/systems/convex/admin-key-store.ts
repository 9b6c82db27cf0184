/** The Nomad side's admin key: made from the instance secret in Vault, and kept there beside it. */
import { ProblemError } from "../../../contracts/problem";
import type { Connection } from "../connection";
import { UnexpectedResponse } from "../http";
import type { VaultClient } from "../vault";
import { computeAdminKey, decryptAdminKey, parseInstanceSecret } from "./admin-key";

const SECRET_PATH = "data/convex";
const KEY_PATH = "data/convex-admin";
const KEY_FIELD = "CONVEX_ADMIN_KEY";

/** Reads the Nomad side's key, says where it came from, and stores it in Vault. */
export interface AdminKeyStore {
  /** Computed from the secret, unless the stored key was made from the same secret. */
  read(): Promise<{ readonly key: string; readonly stored: boolean; readonly issued: Date | undefined }>;
  /** Writes the key, and keeps the other fields at its path. */
  store(key: string): Promise<void>;
  /** Its path in Vault, for messages. */
  readonly path: string;
}

/** The Nomad side's key in Vault, by the operator's token (the lab's own in a lab). */
export function adminKeyStore({ env, vault: open }: Connection): AdminKeyStore {
  const vault = open(`read ${env.vault.kvMount}/${SECRET_PATH}, which makes Convex's admin key`);
  const { kvMount } = env.vault;
  const instance = env.dataPlane.convexInstance;
  return {
    path: `${kvMount}/${KEY_PATH}`,
    async read() {
      const [secretText, storedKey] = await Promise.all([
        readField(vault, kvMount, SECRET_PATH, "INSTANCE_SECRET"),
        readField(vault, kvMount, KEY_PATH, KEY_FIELD),
      ]);
      if (secretText === DENIED || secretText === undefined) {
        // A token that may read only the key uses it unchecked.
        if (typeof storedKey === "string") return { key: storedKey, stored: true, issued: undefined };
        throw new ProblemError(
          secretText === DENIED ? "secret-denied" : "no-secret",
          { path: `${kvMount}/${SECRET_PATH}` },
          secretText === DENIED
            ? `the token in VAULT_TOKEN may read neither ${kvMount}/${SECRET_PATH} (INSTANCE_SECRET) nor a key in ${kvMount}/${KEY_PATH}; use a token that may read one of them`
            : `Vault has no INSTANCE_SECRET in ${kvMount}/${SECRET_PATH}, from which the admin key is made; write it, 32 bytes of hex, and deploy Convex with it`,
        );
      }
      const secret = parseInstanceSecret(secretText);
      const opened = typeof storedKey === "string" ? decryptAdminKey(storedKey, secret) : undefined;
      if (typeof storedKey === "string" && opened?.instance === instance)
        return { key: storedKey, stored: true, issued: opened.issued };
      const key = computeAdminKey(instance, secret);
      return { key, stored: false, issued: decryptAdminKey(key, secret)!.issued };
    },
    async store(key) {
      try {
        await vault.writeSecret(kvMount, KEY_PATH, { [KEY_FIELD]: key }, await vault.readSecret(kvMount, KEY_PATH));
      } catch (error) {
        if (error instanceof UnexpectedResponse && error.status === 403)
          throw new ProblemError(
            "secret-denied",
            { path: `${kvMount}/${KEY_PATH}` },
            `the token in VAULT_TOKEN may not read and write ${kvMount}/${KEY_PATH}; use one that may read, create and update it`,
          );
        if (error instanceof UnexpectedResponse && error.status === 400)
          throw new Error(
            `${kvMount}/${KEY_PATH} was changed by another client at the same time, so nothing was written; run the command again`,
          );
        throw error;
      }
    },
  };
}

const DENIED = Symbol("denied");

async function readField(
  vault: VaultClient,
  mount: string,
  path: string,
  name: string,
): Promise<string | undefined | typeof DENIED> {
  try {
    return (await vault.readSecret(mount, path))?.fields[name];
  } catch (error) {
    if (error instanceof UnexpectedResponse && error.status === 403) return DENIED;
    throw error;
  }
}
