/** Connects over the tailnet, with credentials from environment variables, or else from local Terraform states. */
import { CLUSTER_PORTS } from "../../../contracts/services";
import { Duration } from "../../../contracts/units";
import { authorityOf } from "../../../environments/files";
import { outputFolder } from "../../../environments/output";
import type { Environment } from "../../../environments/schema";
import { gvfxFor } from "../../command/invocation";
import { MissingCredential, readCredentials, type Credentials } from "../credentials";
import type { Variables } from "../../command/io";
import { NOMAD_TOKENS, type ConsulEndpoint, type Connection, type NomadRole } from "../connection";
import { request, requireJson } from "../http";
import { findMachine } from "../machines";
import { operatorProbeHosts } from "./probe-hosts";
import { NomadSecretStore } from "../nomad/secret-store";
import { terraformBinary } from "../terraform/binary";
import { VaultClient } from "../vault";
import { readVaultCredentials } from "../vault-credentials";
import { VaultSecretStore } from "../vault-secret-store";
import { localOutput } from "./local-state";

/** A worker answers from memory; one that is cut off must not hold up the rest. */
const STATE_TIMEOUT = Duration.seconds(3);

export function connectAsOperator(
  env: Environment,
  variables: Variables,
  readFile: (path: string) => string,
): Connection {
  const credentials = (): Credentials => ({
    ...readCredentials(variables, readFile),
    ...(env.vault && readVaultCredentials(variables, readFile)),
  });
  const connection: Connection = {
    env,
    variables,
    credentials,
    identityFile: () => undefined,
    nomad: (role) => ({
      addresses: nomadAddresses(env),
      namespace: env.nomad.namespace,
      token: nomadToken(env, role, variables),
      transport: { ca: readNomadCa(env, variables, readFile) },
    }),
    consul: ((who) => {
      const { consulToken, consulCa: ca } = readCredentials(variables, readFile);
      const token = consulToken ?? localOutput(env, "cutover", "operator-consul-token");
      if (!token && who !== "anybody")
        throw new MissingCredential(
          `CONSUL_HTTP_TOKEN is not set; use the cutover operator's: export CONSUL_HTTP_TOKEN="$(${output(env, "cutover", "operator-consul-token")})", and CONSUL_CACERT (PEM file) if Consul's certificate is from a private CA`,
        );
      return {
        addresses: consulAddresses(env, variables),
        token,
        transport: { ca },
        caVariable: "CONSUL_CACERT",
      } as ConsulEndpoint;
    }) as Connection["consul"],
    secrets: (purpose) =>
      env.vault
        ? new VaultSecretStore(connection.vault(purpose), env.vault.kvMount)
        : new NomadSecretStore(connection.nomad("operator")),
    vault(purpose, transport) {
      if (!env.vault) throw new Error(`"${env.name}" has no Vault`);
      const { address, operatorAddress = address, namespace } = env.vault;
      const { vaultToken, vaultCa, vaultNamespace } = readVaultCredentials(variables, readFile);
      if (!vaultToken)
        throw new MissingCredential(
          `VAULT_TOKEN is not set: export a token that may ${purpose}, and VAULT_CACERT (PEM file) if Vault's certificate is from a private CA`,
        );
      return new VaultClient(operatorAddress, { ca: vaultCa, ...transport }, vaultToken, namespace ?? vaultNamespace);
    },
    machine: (name) => findMachine(env, name),
    urls: (_what, services) => services.map(({ url, address, port }) => url ?? `http://${address}:${port}`),
    translateAddress: (address) => address,
    probeHosts: () => operatorProbeHosts(env),
    async workerState({ address, port }) {
      const response = await request(`http://${address}:${port}/state`, {
        connectTimeout: STATE_TIMEOUT,
        responseTimeout: STATE_TIMEOUT,
      });
      return requireJson(response, "the worker's /state");
    },
  };
  return connection;
}

/** The command that prints a stack's output. */
function output({ name }: Environment, stack: string, of: string): string {
  return `${terraformBinary()} -chdir=${outputFolder(name)}/stacks/${stack} output -raw ${of}`;
}

/** The API of each app node: any of them answers for all. */
function nomadAddresses({ nomad, nodes }: Environment): string[] {
  const each = nodes.map(({ tailnetAddress }) => `https://${tailnetAddress}:${CLUSTER_PORTS.nomadHttp}`);
  return [...new Set([nomad.address.replace(/\/$/, ""), ...each])];
}

function nomadToken(env: Environment, role: NomadRole, variables: Variables): string {
  const { stack, output: name } = NOMAD_TOKENS[role];
  const token = variables.NOMAD_TOKEN?.trim() || localOutput(env, stack, name);
  if (token) return token;
  throw new MissingCredential(
    `NOMAD_TOKEN is not set; the ${role.replace("-", " ")}'s suffices: export NOMAD_TOKEN="$(${output(env, stack, name)})"`,
  );
}

/** The environment's own file comes first: it is committed, and says the same to everybody. */
function readNomadCa(env: Environment, variables: Variables, readFile: (path: string) => string): string {
  const file = variables.NOMAD_CACERT?.trim();
  const ca = authorityOf(env) ?? (file ? readFile(file) : localOutput(env, "foundation", "nomad-ca"));
  if (ca) return ca;
  throw new MissingCredential(
    `Nomad's CA certificate was not found: ` +
      `write ${env.nomad.authorityFile} with ${gvfxFor(env.name)} authority, ` +
      `or set NOMAD_CACERT to a file that contains it (${output(env, "foundation", "nomad-ca")})`,
  );
}

/** CONSUL_HTTP_ADDR, for example a tunnel, replaces all other addresses. As in Consul's CLI, the scheme is optional. */
function consulAddresses({ consul }: Environment, variables: Variables): string[] {
  const given = variables.CONSUL_HTTP_ADDR?.trim();
  if (given) {
    const address = /^https?:\/\//.test(given) ? given : `http://${given}`;
    if (URL.canParse(address)) return [address];
    throw new Error(
      `CONSUL_HTTP_ADDR is "${given}", which is not a valid address, so Consul cannot be queried; correct it, or unset it to use ${consul.address} of the environment`,
    );
  }
  const each = consul.servers.map((server) => {
    const url = new URL(consul.address);
    url.hostname = server;
    return url.origin;
  });
  return [...new Set([new URL(consul.address).origin, ...each])];
}
