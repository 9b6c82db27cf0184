/** Resolves the addresses of Consul, Nomad and Vault from the environment file and the CLIs' standard variables. */
import { CLUSTER_PORTS } from "../../../contracts/services";
import { quoteIfNeeded } from "../../../contracts/shell";
import type { Environment } from "../../../environments/schema";
import type { ProcessEnvVariables } from "../../command/io";
import { readBooleanVariable, readTrimmedEnvVariable, throwInvalidVariableError } from "../client-variables";

const UNIX_SOCKET_SCHEME = "unix://";
/** Vault CLI variables that are rejected, because they would reroute or alter requests. */
const UNSUPPORTED_VAULT_VARIABLES: readonly string[] = [
  "VAULT_AGENT_ADDR",
  "VAULT_HTTP_PROXY",
  "VAULT_PROXY_ADDR",
  "VAULT_HEADERS",
  "VAULT_MFA",
  "VAULT_WRAP_TTL",
];

interface ConsulConnectionTarget {
  readonly addresses: readonly string[];
  /** Path of Consul's Unix socket, if its address starts with `unix://`. */
  readonly socketPath?: string;
}

/** Returns Consul's addresses. CONSUL_HTTP_ADDR, which may point to a tunnel, overrides the environment file. */
export function resolveConsulConnectionTarget(
  env: Environment,
  variables: ProcessEnvVariables,
): ConsulConnectionTarget {
  const { consul } = env;
  refuseConsulTenancy(variables);
  const given = readTrimmedEnvVariable(variables, "CONSUL_HTTP_ADDR");
  if (!given) {
    refusePlainConsul(env, variables);
    const each = consul.servers.map((server) => {
      const url = new URL(consul.address);
      url.hostname = server;
      return url.origin;
    });
    return { addresses: [...new Set([new URL(consul.address).origin, ...each])] };
  }
  // Like Consul's CLI, use HTTPS if CONSUL_HTTP_SSL is true, even for an http:// address.
  const scheme = readBooleanVariable(variables, "CONSUL_HTTP_SSL") || given.startsWith("https://") ? "https" : "http";
  if (given.startsWith(UNIX_SOCKET_SCHEME) && given !== UNIX_SOCKET_SCHEME)
    return { addresses: [`${scheme}://localhost`], socketPath: given.slice(UNIX_SOCKET_SCHEME.length) };
  const rest = given.replace(/^https?:\/\//, "");
  if (!rest.includes("://") && URL.canParse(`${scheme}://${rest}`)) return { addresses: [`${scheme}://${rest}`] };
  throw new Error(
    `CONSUL_HTTP_ADDR is "${given}", which is not a valid address, so Consul cannot be queried; correct it, or unset it to use ${consul.address} of the environment`,
  );
}

/**
 * Rejects CONSUL_ environment variables (a namespace, a partition or forced TLS) that conflict with `consul.address`,
 * which `gvfx doctor` and Terraform use directly.
 */
export function requireUsableConsulAddress(env: Environment, variables: ProcessEnvVariables): void {
  refuseConsulTenancy(variables);
  refusePlainConsul(env, variables);
}

function refuseConsulTenancy(variables: ProcessEnvVariables): void {
  for (const name of ["CONSUL_NAMESPACE", "CONSUL_PARTITION"])
    if ((readTrimmedEnvVariable(variables, name) ?? "default") !== "default")
      throwInvalidVariableError(name, "is set, but the platform's keys and services are in Consul's default one");
}

function refusePlainConsul({ consul }: Environment, variables: ProcessEnvVariables): void {
  if (readBooleanVariable(variables, "CONSUL_HTTP_SSL") && !consul.address.startsWith("https:"))
    throwInvalidVariableError(
      "CONSUL_HTTP_SSL",
      `is true, but consul.address is ${consul.address}, where the token would travel without TLS`,
      "set consul.address to the HTTPS port, or unset CONSUL_HTTP_SSL",
    );
}

/**
 * Returns the Nomad addresses to try: NOMAD_ADDR, `nomad.address`, then every app node. A NOMAD_ADDR of another cluster
 * is harmless, because that cluster's certificate fails verification against the environment's CA.
 */
export function resolveNomadAddresses({ nomad, nodes }: Environment, variables: ProcessEnvVariables): string[] {
  const given = readTrimmedEnvVariable(variables, "NOMAD_ADDR");
  if (given && !(given.startsWith("https://") && URL.canParse(given)))
    throwInvalidVariableError(
      "NOMAD_ADDR",
      "is not an https:// address, and the platform's Nomad accepts only TLS",
      `unset it, or export NOMAD_ADDR=${quoteIfNeeded(nomad.address)}`,
    );
  const region = readTrimmedEnvVariable(variables, "NOMAD_REGION");
  if (region && region !== nomad.region)
    throwInvalidVariableError("NOMAD_REGION", `is ${region}, but the platform is in ${nomad.region}`);
  const each = nodes.map(({ tailnetAddress }) => `https://${tailnetAddress}:${CLUSTER_PORTS.nomadHttp}`);
  return [
    ...new Set([...(given ? [given] : []), nomad.address, ...each].map((address) => address.replace(/\/+$/, ""))),
  ];
}

/**
 * Returns Vault's address. VAULT_ADDR must refer to the environment's Vault, because jobs would never see a secret
 * written elsewhere.
 */
export function resolveVaultAddress(vault: NonNullable<Environment["vault"]>, variables: ProcessEnvVariables): string {
  for (const name of UNSUPPORTED_VAULT_VARIABLES)
    if (readTrimmedEnvVariable(variables, name)) throwInvalidVariableError(name, "is not supported");
  if (readBooleanVariable(variables, "VAULT_SRV_LOOKUP"))
    throwInvalidVariableError("VAULT_SRV_LOOKUP", "is not supported");
  const { address, operatorAddress = address, servers } = vault;
  const given = readTrimmedEnvVariable(variables, "VAULT_ADDR");
  if (!given) return operatorAddress;
  const { protocol, port } = new URL(address);
  const known = [address, operatorAddress, ...servers.map((server) => `${protocol}//${server}:${port}`)];
  const normalize = (url: string): string => (URL.canParse(url) ? new URL(url).href.replace(/\/+$/, "") : url);
  const match = known.find((one) => normalize(one) === normalize(given));
  return (
    match ??
    throwInvalidVariableError(
      "VAULT_ADDR",
      `names another address than the environment's Vault (${operatorAddress})`,
      "unset it, or make it vault.operatorAddress in the environment file",
    )
  );
}
