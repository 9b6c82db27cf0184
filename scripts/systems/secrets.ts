/** Secrets of the catalog, one at a time. */
import { SECRETS } from "../../contracts/secrets";
import { MissingCredential } from "./credentials";
import { ifCredentialed, type Connection } from "./connection";
import { UnexpectedResponse, Unreachable } from "./http";
import { undeleteCommand } from "./vault";

/**
 * Reads a secret from the variable of the same name, which works while Vault is down, or else from Vault.
 * @throws Error that says where it belongs
 */
export async function readSecretValue(connection: Connection, field: string): Promise<string> {
  const given = connection.variables[field]?.trim();
  if (given) return given;
  const home = SECRETS.find((candidate) => candidate.field === field);
  if (!home) throw new Error(`there is no secret ${field}: add it to contracts/secrets.ts`);
  const { kvMount } = connection.env.vault;
  const place = `${kvMount}/${home.path}`;
  const otherwise = `or export ${field} from your own copy`;
  const vault = ifCredentialed(() => connection.vault(`read ${place}`));
  if (!vault)
    throw new MissingCredential(
      `neither ${field} nor VAULT_TOKEN is set; export one of them: ${field}="$(vault kv get -mount=${kvMount} -field=${field} ${home.path})", or a token that may read ${place}`,
    );
  try {
    const secret = await vault.readSecret(kvMount, home.path);
    if (secret?.fields[field]) return secret.fields[field];
    const undelete = undeleteCommand(kvMount, home.path, secret);
    if (undelete) throw new Error(`${place}, which holds ${field}, is deleted in Vault.\nFix: ${undelete}`);
  } catch (error) {
    if (error instanceof UnexpectedResponse && error.status === 403)
      throw new Error(
        `the token in VAULT_TOKEN may not read ${place}, where ${field} is (${home.purpose}); use one that may, ${otherwise}`,
      );
    if (error instanceof Unreachable)
      throw new Error(
        `Vault does not answer (${error.message}), and has ${field} (${home.purpose}); mend Vault, ${otherwise}`,
      );
    throw error;
  }
  throw new Error(`Vault has no ${field} in ${place} (${home.purpose}); write it there, ${otherwise}`);
}
