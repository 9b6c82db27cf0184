/** Reads individual secrets of contracts/secrets.ts by field name. */
import { SECRETS, type Secret } from "../../contracts/secrets";
import { MissingCredential } from "./credentials";
import { openClientIfCredentialsSet, type Connection } from "./connection";
import { Unreachable } from "./http";
import {
  buildReadSecretCommand,
  SecretAccessDenied,
  secretDisplayPath,
  secretStoreName,
  secretStoreTokenEnvVarName,
} from "./secret-store";

/**
 * Reads a secret from the environment variable of the same name, which works while the secret store is down, or else
 * from the store.
 * @throws Error that says where to set the secret
 */
export async function readSecretValue(connection: Connection, field: string): Promise<string> {
  const { env, variables } = connection;
  const given = variables[field]?.trim();
  if (given) return given;
  const { path, purpose } = findSecret(field);
  const [name, location, token] = [secretStoreName(env), secretDisplayPath(env, path), secretStoreTokenEnvVarName(env)];
  const otherwise = `or export ${field} from your own copy`;
  const store = openClientIfCredentialsSet(() => connection.secrets(`read ${location}`));
  // If the secret store could not be opened although its token is set, another credential, such as the CA, is missing.
  // Open the store again to throw the error that names it.
  if (!store && variables[token]?.trim()) connection.secrets(`read ${location}`);
  if (!store)
    throw new MissingCredential(
      `neither ${field} nor ${token} is set; export one of them: ${field}="$(${buildReadSecretCommand(env, path, field)})", or a token that may read ${location}`,
    );
  try {
    const secret = await store.read(path);
    if (secret?.fields[field]) return secret.fields[field];
    if (secret?.undelete)
      throw new Error(`${location}, which holds ${field}, is deleted in ${name}.\nFix: ${secret.undelete}`);
  } catch (error) {
    if (error instanceof SecretAccessDenied)
      throw new Error(
        `the token in ${token} may not read ${location}, which holds ${field} (${purpose}); use a token with read access, ${otherwise}`,
      );
    if (error instanceof Unreachable)
      throw new Error(
        `${field} (${purpose}) cannot be read from ${name}: ${error.message}.\nFix: restore access to it, ${otherwise}`,
      );
    throw error;
  }
  throw new Error(`${field} (${purpose}) is not in ${name} at ${location}; write it there, ${otherwise}`);
}

/**
 * Reads a secret from the store only; undefined if it is missing, or there is no token for the store.
 * @throws SecretAccessDenied
 */
export async function findStoredSecret(connection: Connection, field: string): Promise<string | undefined> {
  const { path } = findSecret(field);
  const store = openClientIfCredentialsSet(() => connection.secrets(`read ${secretDisplayPath(connection.env, path)}`));
  return (await store?.read(path))?.fields[field];
}

function findSecret(field: string): Secret {
  const secret = SECRETS.find((candidate) => candidate.field === field);
  if (!secret) throw new Error(`there is no secret ${field}: add it to contracts/secrets.ts`);
  return secret;
}
