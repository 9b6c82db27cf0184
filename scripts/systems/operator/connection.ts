/** Connects over the tailnet, with credentials from environment variables, or else from local Terraform states. */
import { Duration } from "../../../contracts/units";
import { readCaFile } from "../../../environments/files";
import { outputFolder } from "../../../environments/output";
import type { Environment } from "../../../environments/schema";
import { gvfxInvocation } from "../../command/invocation";
import { readTlsAndAuthSettings, readCaFromVariables } from "../client-variables";
import { MissingCredential, readCredentials, type OperatorCredentials } from "../credentials";
import type { ProcessEnvVariables } from "../../command/io";
import {
  extendTransport,
  NOMAD_TOKEN_OUTPUTS,
  type ConsulEndpoint,
  type Connection,
  type NomadTokenAccessLevel,
} from "../connection";
import { request, requireJson } from "../http";
import { findMachineSshTarget } from "../machines";
import { listOperatorProbeHosts } from "./probe-hosts";
import { NomadSecretStore } from "../nomad/secret-store";
import { terraformBinary } from "../terraform/binary";
import { VaultClient } from "../vault";
import { readVaultCredentials } from "../vault-credentials";
import { VaultSecretStore } from "../vault-secret-store";
import {
  requireUsableConsulAddress,
  resolveConsulConnectionTarget,
  resolveNomadAddresses,
  resolveVaultAddress,
} from "./addresses";
import { readLocalStackOutput } from "./local-state";

/**
 * Timeout for reading a worker's lease state. Short, because the state is served from memory, and an unreachable worker
 * must not delay the others.
 */
const STATE_TIMEOUT = Duration.seconds(3);

export function connectAsOperator(
  env: Environment,
  variables: ProcessEnvVariables,
  readFile: (path: string) => string,
): Connection {
  const credentials = (): OperatorCredentials => {
    requireUsableConsulAddress(env, variables);
    return { ...readCredentials(variables, readFile), ...(env.vault && readVaultCredentials(variables, readFile)) };
  };
  const connection: Connection = {
    env,
    variables,
    credentials,
    identityFile: () => undefined,
    nomad: (role) => ({
      addresses: resolveNomadAddresses(env, variables),
      namespace: env.nomad.namespace,
      token: nomadToken(env, role, variables),
      transport: { ca: readNomadCa(env, variables, readFile), ...readTlsAndAuthSettings("NOMAD", variables, readFile) },
    }),
    consul: ((who) => {
      const { consulToken, consulCa: ca, consulClient } = readCredentials(variables, readFile);
      const token = consulToken ?? readLocalStackOutput(env, "cutover", "operator-consul-token");
      if (!token && who !== "anybody")
        throw new MissingCredential(
          "CONSUL_HTTP_TOKEN is not set; use the cutover operator's: " +
            `export CONSUL_HTTP_TOKEN="$(${output(env, "cutover", "operator-consul-token")})", ` +
            "and CONSUL_CACERT (PEM file) if Consul's certificate is from a private CA",
        );
      const { addresses, ...socket } = resolveConsulConnectionTarget(env, variables);
      return {
        addresses,
        token,
        transport: { ca, ...consulClient, ...socket },
        caVariable: "CONSUL_CACERT",
      } as ConsulEndpoint;
    }) as Connection["consul"],
    secrets: (purpose, transport) =>
      env.vault
        ? new VaultSecretStore(connection.vault(purpose, transport), env.vault.kvMount)
        : new NomadSecretStore(extendTransport(connection.nomad("operator"), transport)),
    vault(purpose, transport) {
      if (!env.vault) throw new Error(`"${env.name}" has no Vault`);
      const { vaultToken, vaultCa, vaultClient, vaultNamespace } = readVaultCredentials(variables, readFile);
      if (!vaultToken)
        throw new MissingCredential(
          `VAULT_TOKEN is not set: export a token that may ${purpose}, and VAULT_CACERT (PEM file) if Vault's certificate is from a private CA`,
        );
      return new VaultClient(
        resolveVaultAddress(env.vault, variables),
        { ca: vaultCa, ...vaultClient, ...transport },
        vaultToken,
        env.vault.namespace ?? vaultNamespace,
      );
    },
    machine: (name) => findMachineSshTarget(env, name),
    urls: (_what, services) => services.map(({ url, address, port }) => url ?? `http://${address}:${port}`),
    translateAddress: (address) => address,
    probeHosts: () => listOperatorProbeHosts(env),
    async readAllocation({ address, port }, path, signal) {
      const response = await request(`http://${address}:${port}${path}`, {
        signal,
        connectTimeout: STATE_TIMEOUT,
        responseTimeout: STATE_TIMEOUT,
      });
      return requireJson(response, `the allocation's ${path}`);
    },
  };
  return connection;
}

/** The command that prints a stack's output. */
function output({ name }: Environment, stack: string, of: string): string {
  return `${terraformBinary()} -chdir=${outputFolder(name)}/stacks/${stack} output -raw ${of}`;
}

function nomadToken(env: Environment, role: NomadTokenAccessLevel, variables: ProcessEnvVariables): string {
  const { stack, output: name } = NOMAD_TOKEN_OUTPUTS[role];
  const token = variables.NOMAD_TOKEN?.trim() || readLocalStackOutput(env, stack, name);
  if (token) return token;
  throw new MissingCredential(
    `NOMAD_TOKEN is not set; the ${role.replace("-", " ")}'s suffices: export NOMAD_TOKEN="$(${output(env, stack, name)})"`,
  );
}

/**
 * Returns Nomad's CA certificate. Prefers the environment's CA file, which is committed and therefore the same for
 * every operator.
 */
function readNomadCa(env: Environment, variables: ProcessEnvVariables, readFile: (path: string) => string): string {
  const fromState = (): string | undefined => readLocalStackOutput(env, "foundation", "nomad-ca");
  let committed: string | undefined;
  try {
    committed = readCaFile(env);
  } catch (error) {
    // If the CA file is invalid, for example after a merge conflict, read the CA from the foundation stack's state.
    committed = fromState();
    if (!committed) throw error;
  }
  const ca = committed ?? readCaFromVariables("NOMAD", variables, readFile) ?? fromState();
  if (ca) return ca;
  throw new MissingCredential(
    `Nomad's CA certificate was not found: ` +
      `write ${env.nomad.caFile} with ${gvfxInvocation(env.name)} ca, ` +
      `or set NOMAD_CACERT to a file that contains it (${output(env, "foundation", "nomad-ca")})`,
  );
}
