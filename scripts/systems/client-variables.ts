/**
 * Reads connection settings from the environment variables of the Consul, Nomad and Vault CLIs, and interprets them as
 * those CLIs do.
 */
import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { ProblemError } from "../../contracts/problem";
import type { ProcessEnvVariables } from "../command/io";
import type { TransportOptions } from "./http";

type ReadFile = (path: string) => string;
type Product = "CONSUL" | "NOMAD" | "VAULT";

/** TLS and basic auth settings of a client. Excludes the CA, which each product looks up differently. */
export type ClientTlsAndAuthSettings = Pick<TransportOptions, "serverName" | "cert" | "key" | "skipVerify" | "auth">;

export function readTrimmedEnvVariable(variables: ProcessEnvVariables, name: string): string | undefined {
  return variables[name]?.trim() || undefined;
}

/**
 * Throws an error that rejects an environment variable.
 * @param problem text that follows the variable's name; must not quote a value that may be secret
 */
export function throwInvalidVariableError(name: string, problem: string, fix: string = `unset ${name}`): never {
  throw new ProblemError("unsupported-variable", { name }, `${name} ${problem}, so nothing was sent.\nFix: ${fix}`);
}

/** Parses a boolean environment variable, accepting the spellings of Go's ParseBool. */
export function readBooleanVariable(variables: ProcessEnvVariables, name: string): boolean | undefined {
  const value = readTrimmedEnvVariable(variables, name);
  if (value === undefined) return undefined;
  if (/^(1|t|true|0|f|false)$/i.test(value)) return /^[1t]/i.test(value);
  return throwInvalidVariableError(
    name,
    `is "${value}", which is not a boolean`,
    "set it to true or false, or unset it",
  );
}

/** Reads the file that a variable names; undefined when it is not set. */
export function readFileFromVariable(variables: ProcessEnvVariables, name: string, read: ReadFile): string | undefined {
  const path = readTrimmedEnvVariable(variables, name);
  try {
    return path && read(path);
  } catch (error) {
    return throwInvalidVariableError(
      name,
      `names ${path}, which cannot be read (${(error as Error).message})`,
      "correct it or unset it",
    );
  }
}

/**
 * Reads the CA of Consul, Nomad or Vault from the file in `<PRODUCT>_CACERT`, or else from the folder in
 * `<PRODUCT>_CAPATH`.
 */
export function readCaFromVariables(
  product: Product,
  variables: ProcessEnvVariables,
  readFile: ReadFile,
): string | undefined {
  return (
    readFileFromVariable(variables, `${product}_CACERT`, readFile) ??
    (product === "VAULT" ? readTrimmedEnvVariable(variables, "VAULT_CACERT_BYTES") : undefined) ??
    readFileFromVariable(variables, `${product}_CAPATH`, (folder) => readCaFolder(folder, readFile))
  );
}

/**
 * Returns the environment variables that give Nomad's CA file to the Nomad CLI without breaking Terraform. The Nomad
 * provider rejects NOMAD_CACERT if a stack also sets `ca_pem`, so that variable is emptied, and the file is passed in
 * NOMAD_CAPATH, which also accepts a file.
 */
export function buildNomadCaEnvVariables(file: string): Record<string, string> {
  return { NOMAD_CACERT: "", NOMAD_CAPATH: file };
}

/** Concatenates all PEM certificate files in a folder, recursively. As in the CLIs, the path may also name one file. */
function readCaFolder(folder: string, readFile: ReadFile): string {
  if (statSync(folder).isFile()) return readFile(folder);
  const certificates = readdirSync(folder, { recursive: true, encoding: "utf8" })
    .map((name) => join(folder, name))
    .filter((path) => statSync(path, { throwIfNoEntry: false })?.isFile())
    .map((path) => readFile(path))
    .filter((text) => text.includes("-----BEGIN CERTIFICATE-----"));
  if (certificates.length === 0) throw new Error("the CA path contains no PEM certificate");
  return certificates.join("\n");
}

/**
 * Reads the TLS and basic auth settings for Consul, Nomad or Vault from environment variables.
 * @returns undefined when none is set
 */
export function readTlsAndAuthSettings(
  product: Product,
  variables: ProcessEnvVariables,
  readFile: ReadFile,
): ClientTlsAndAuthSettings | undefined {
  const names = [`${product}_CLIENT_CERT`, `${product}_CLIENT_KEY`];
  const [cert, key] = names.map((name) => readFileFromVariable(variables, name, readFile));
  if ((cert === undefined) !== (key === undefined)) {
    const [set, missing] = cert === undefined ? names.toReversed() : names;
    throwInvalidVariableError(set, `is set without ${missing}`, "set both, or neither");
  }
  const skipVerify =
    product === "CONSUL"
      ? readBooleanVariable(variables, "CONSUL_HTTP_SSL_VERIFY") === false
      : readBooleanVariable(variables, `${product}_SKIP_VERIFY`);
  const login = product === "VAULT" ? undefined : readTrimmedEnvVariable(variables, `${product}_HTTP_AUTH`);
  const settings = Object.entries({
    cert,
    key,
    skipVerify,
    serverName: readTrimmedEnvVariable(variables, `${product}_TLS_SERVER_NAME`),
    auth: login && (login.includes(":") ? login : `${login}:`),
  }).filter(([, value]) => value);
  return settings.length > 0 ? Object.fromEntries(settings) : undefined;
}

/** Reads the Consul token. As in Consul's CLI, a non-empty CONSUL_HTTP_TOKEN_FILE overrides CONSUL_HTTP_TOKEN. */
export function readConsulToken(variables: ProcessEnvVariables, readFile: ReadFile): string | undefined {
  return (
    readFileFromVariable(variables, "CONSUL_HTTP_TOKEN_FILE", readFile)?.trim() ||
    readTrimmedEnvVariable(variables, "CONSUL_HTTP_TOKEN")
  );
}
