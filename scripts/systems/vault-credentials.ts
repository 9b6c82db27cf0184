/** Vault's token, namespace and CAs, found the way the vault CLI finds them. */
import { existsSync, readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import type { Variables } from "../command/io";
import { readCa } from "./credentials";

export interface VaultCredentials {
  readonly vaultToken?: string;
  readonly vaultNamespace?: string;
  /** PEM of the CAs of Vault's certificate. */
  readonly vaultCa?: string;
}

/** @throws Error when a variable names a file or folder that cannot be read */
export function readVaultCredentials(variables: Variables, readFile: (path: string) => string): VaultCredentials {
  const set = (name: string): string | undefined => variables[name]?.trim() || undefined;
  const home = set("HOME");
  const loginFile = home && join(home, ".vault-token");
  return {
    vaultToken: set("VAULT_TOKEN") ?? ((loginFile && existsSync(loginFile) && readFile(loginFile).trim()) || undefined),
    vaultNamespace: set("VAULT_NAMESPACE"),
    vaultCa:
      readCa(variables, "VAULT_CACERT", readFile) ??
      readCa(variables, "VAULT_CAPATH", (folder) => readCaFolder(folder, readFile)),
  };
}

/** The certificates of all files in a folder and below it. */
function readCaFolder(folder: string, readFile: (path: string) => string): string {
  const certificates = readdirSync(folder, { recursive: true, encoding: "utf8" })
    .map((name) => join(folder, name))
    .filter((path) => statSync(path, { throwIfNoEntry: false })?.isFile())
    .map((path) => readFile(path))
    .filter((text) => text.includes("-----BEGIN CERTIFICATE-----"));
  if (certificates.length === 0) throw new Error("it contains no PEM certificate");
  return certificates.join("\n");
}
