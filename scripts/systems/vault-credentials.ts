/** Vault's token, namespace and CAs, found the way the vault CLI finds them. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import type { ProcessEnvVariables } from "../command/io";
import { readTlsAndAuthSettings, readCaFromVariables, type ClientTlsAndAuthSettings } from "./client-variables";

export interface VaultCredentials {
  readonly vaultToken?: string;
  readonly vaultNamespace?: string;
  /** The CAs that signed Vault's certificate, in PEM. */
  readonly vaultCa?: string;
  readonly vaultClient?: ClientTlsAndAuthSettings;
}

/**
 * Reads Vault's credentials from the VAULT_ variables and ~/.vault-token.
 * @throws Error when a variable names a file or folder that cannot be read
 */
export function readVaultCredentials(
  variables: ProcessEnvVariables,
  readFile: (path: string) => string,
): VaultCredentials {
  const set = (name: string): string | undefined => variables[name]?.trim() || undefined;
  const home = set("HOME");
  const loginFile = home && join(home, ".vault-token");
  return {
    vaultToken: set("VAULT_TOKEN") ?? ((loginFile && existsSync(loginFile) && readFile(loginFile).trim()) || undefined),
    vaultNamespace: set("VAULT_NAMESPACE"),
    vaultCa: readCaFromVariables("VAULT", variables, readFile),
    vaultClient: readTlsAndAuthSettings("VAULT", variables, readFile),
  };
}
