/** The operator's credentials, from environment variables. */
import type { RegistryCredentials } from "./registry";
import type { TailscaleCredentials } from "./tailscale";
import type { ProcessEnvVariables } from "../command/io";
import {
  readTlsAndAuthSettings,
  readConsulToken,
  readFileFromVariable,
  readCaFromVariables,
  type ClientTlsAndAuthSettings,
} from "./client-variables";
import type { VaultCredentials } from "./vault-credentials";

/** The operator's credentials; each may be missing. */
export interface OperatorCredentials extends VaultCredentials {
  readonly consulToken?: string;
  /** The CA that signed Consul's certificates, in PEM. */
  readonly consulCa?: string;
  readonly consulClient?: ClientTlsAndAuthSettings;
  readonly registryCa?: string;
  readonly tailscale?: TailscaleCredentials;
  readonly vultrKey?: string;
  readonly registry?: RegistryCredentials;
}

/** A request was not sent because a credential is missing. The message names it and its source. */
export class MissingCredential extends Error {}

/** Thrown when a server rejects a token as invalid. Extends MissingCredential, so that callers handle both alike. */
export class RejectedToken extends MissingCredential {}

const SECRET_VARIABLES = [
  "CONSUL_HTTP_TOKEN",
  "CONSUL_HTTP_AUTH",
  "NOMAD_TOKEN",
  "NOMAD_HTTP_AUTH",
  "VAULT_TOKEN",
  "TAILSCALE_API_KEY",
  "TAILSCALE_OAUTH_CLIENT_SECRET",
  "VULTR_API_KEY",
  "REGISTRY_PASSWORD",
  "LEGACY_CONVEX_ADMIN_KEY",
  "CONVEX_SELF_HOSTED_ADMIN_KEY",
  "CONVEX_DEPLOY_KEY",
];

/**
 * Returns the environment variables without those that hold credentials, for child processes that need none. ssh would
 * forward any that the operator's SendEnv setting matches.
 */
export function omitCredentialVariables(variables: ProcessEnvVariables): ProcessEnvVariables {
  return Object.fromEntries(Object.entries(variables).filter(([name]) => !SECRET_VARIABLES.includes(name)));
}

/**
 * Reads all credentials except Vault's, which are read only if the environment has a Vault.
 * @param readFile reads a PEM file by its path
 * @throws Error when a variable names a file that cannot be read
 */
export function readCredentials(
  variables: ProcessEnvVariables,
  readFile: (path: string) => string,
): OperatorCredentials {
  const set = (name: string): string | undefined => variables[name]?.trim() || undefined;
  const clientId = set("TAILSCALE_OAUTH_CLIENT_ID");
  const clientSecret = set("TAILSCALE_OAUTH_CLIENT_SECRET");
  const apiKey = set("TAILSCALE_API_KEY");
  const username = set("REGISTRY_USERNAME");
  const password = set("REGISTRY_PASSWORD");
  return {
    consulToken: readConsulToken(variables, readFile),
    consulCa: readCaFromVariables("CONSUL", variables, readFile),
    consulClient: readTlsAndAuthSettings("CONSUL", variables, readFile),
    registryCa: readFileFromVariable(variables, "REGISTRY_CACERT", readFile),
    vultrKey: set("VULTR_API_KEY"),
    ...(apiKey ? { tailscale: { apiKey } } : clientId && clientSecret ? { tailscale: { clientId, clientSecret } } : {}),
    ...(username && password ? { registry: { username, password } } : {}),
  };
}

/** Returns the credential values that must be redacted from output. */
export function listSecretValues({
  consulToken,
  vaultToken,
  vultrKey,
  tailscale,
  registry,
}: OperatorCredentials): string[] {
  const ofTailscale =
    tailscale === undefined ? undefined : "apiKey" in tailscale ? tailscale.apiKey : tailscale.clientSecret;
  return [consulToken, vaultToken, vultrKey, ofTailscale, registry?.password].filter((secret) => secret !== undefined);
}
