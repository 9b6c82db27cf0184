/** State shared by all `gvfx doctor` checks: one client per service, and the cached facts about each node. */
import { listServiceJobs } from "../../../contracts/services";
import type { OperatorCredentials } from "../../systems/credentials";
import { ConsulClient } from "../../systems/consul/client";
import { readDockerLogin } from "../../systems/docker-config";
import { RegistryClient, canonicalRegistryName, type RegistryCredentials } from "../../systems/registry";
import { openRegistry } from "../../systems/registry-access";
import { runScript, type SshTarget } from "../../systems/ssh";
import { TAILSCALE_API, TailscaleClient, type TailnetDevice } from "../../systems/tailscale";
import { VaultClient } from "../../systems/vault";
import { VULTR_API, VultrClient } from "../../systems/vultr";
import type { Environment } from "../../../environments/schema";
import type { ProcessEnvVariables } from "../../command/io";
import { readConsulAgent, type ConsulAgentInspectionResult } from "./existing-consul/agent";
import type { NodeFacts } from "./probe/facts";
import { buildProbePlan, type ProbedNode } from "./probe/plan";
import { probeNode } from "./probe/probe";

/** URLs of the Tailscale and Vultr APIs. Tests override them. */
export interface ExternalApiUrls {
  readonly tailscale: string;
  readonly vultr: string;
}

export const EXTERNAL_API_URLS: ExternalApiUrls = { tailscale: TAILSCALE_API, vultr: VULTR_API };

export interface DoctorContext {
  readonly env: Environment;
  readonly credentials: OperatorCredentials;
  readonly consul: ConsulClient;
  /** Returns a client for one of `vault.servers`, or by default for `vault.address`. */
  vault(server?: string): VaultClient;
  readonly registry: RegistryClient;
  /** Whether the operator has credentials for the environment's image registry. */
  hasRegistryLogin(): Promise<boolean>;
  /** Returns a client for the image registry at `host`, using the operator's credentials for that host. */
  registryAt(host: string): RegistryClient;
  readonly vultr: VultrClient;
  /** The Tailscale API client; undefined without credentials. */
  readonly tailscale: TailscaleClient | undefined;
  devices(tailscale: TailscaleClient): Promise<TailnetDevice[]>;
  facts(node: ProbedNode): Promise<NodeFacts>;
  consulAgent(node: ProbedNode): Promise<ConsulAgentInspectionResult>;
  sshTarget(node: ProbedNode): SshTarget;
  /** Options for the child processes that checks start. */
  readonly programOptions: { readonly signal: AbortSignal; readonly variables?: ProcessEnvVariables };
}

export interface DoctorContextOptions {
  /** Aborts every request and SSH session. */
  readonly signal: AbortSignal;
  /** URLs of the Tailscale and Vultr APIs. @default their public URLs */
  readonly apis?: ExternalApiUrls;
  /** Environment variables for ssh, Terraform and credential helpers. @default this process's */
  readonly sshVariables?: Readonly<Record<string, string | undefined>>;
  /** The only private key file to try for SSH logins. @default the keys that the operator's ssh finds */
  readonly identityFile?: string;
  /** Translates a `host:port` to the address at which this machine reaches it. @default no translation */
  readonly reach?: (address: string) => string;
}

export function createDoctorContext(
  env: Environment,
  credentials: OperatorCredentials,
  { signal, apis = EXTERNAL_API_URLS, sshVariables, identityFile, reach = (address) => address }: DoctorContextOptions,
): DoctorContext {
  const programOptions = { signal, ...(sshVariables ? { variables: sshVariables } : {}) };
  const sshTarget = (node: ProbedNode): SshTarget => ({
    ...node,
    ...(identityFile === undefined ? {} : { identityFile }),
  });
  const facts = oncePerNode((node) => probeNode(sshTarget(node), buildProbePlan(env, node), programOptions));
  let login: Promise<RegistryCredentials | undefined> | undefined;
  const registryLogin = async (): Promise<RegistryCredentials | undefined> =>
    credentials.registry ?? (await (login ??= readDockerLogin(env.images.registry.host, sshVariables ?? {})));
  let devices: Promise<TailnetDevice[]> | undefined;
  const { tailnet } = env;
  const registry = new RegistryClient(
    reach(env.images.registry.host),
    { signal, ca: credentials.registryCa },
    credentials.registry ?? registryLogin,
  );
  return {
    env,
    credentials,
    consul: new ConsulClient(
      env.consul.address,
      { signal, ca: credentials.consulCa, ...credentials.consulClient },
      credentials.consulToken,
    ),
    vault: (server) => createVaultClient(env, credentials, { signal, reach }, server),
    registry,
    hasRegistryLogin: async () => (await registryLogin()) !== undefined,
    registryAt: (host) =>
      host === canonicalRegistryName(env.images.registry.host)
        ? registry
        : openRegistry(env, credentials, sshVariables ?? {}, host, { signal }),
    vultr: new VultrClient(credentials.vultrKey, { signal }, apis.vultr),
    tailscale:
      tailnet.enabled && credentials.tailscale
        ? new TailscaleClient(tailnet.name, credentials.tailscale, { signal }, tailnet.controlServer ?? apis.tailscale)
        : undefined,
    devices: (tailscale) => (devices ??= tailscale.devices()),
    facts,
    consulAgent: oncePerNode(async (node) =>
      readConsulAgent((script) => runScript(sshTarget(node), script, programOptions), {
        node,
        domain: env.consul.domain,
        services: listServiceJobs(env).flatMap(({ registers }) => registers),
        listeners: (await facts(node)).listeners ?? [],
        token: credentials.consulToken,
      }),
    ),
    sshTarget,
    programOptions,
  };
}

function oncePerNode<Result>(read: (node: ProbedNode) => Promise<Result>): (node: ProbedNode) => Promise<Result> {
  const results = new Map<string, Promise<Result>>();
  return (node) => {
    const result = results.get(node.name) ?? read(node);
    results.set(node.name, result);
    return result;
  };
}

function createVaultClient(
  env: Environment,
  credentials: OperatorCredentials,
  { signal, reach }: Required<Pick<DoctorContextOptions, "signal" | "reach">>,
  server?: string,
): VaultClient {
  if (!env.vault) throw new Error(`${env.name} has no Vault`);
  const address = new URL(env.vault.address);
  const named = /[a-z]/i.test(address.hostname);
  const serverName = server !== undefined && named ? address.hostname : undefined;
  if (server !== undefined) address.hostname = server;
  address.host = reach(address.host);
  return new VaultClient(
    address.href,
    { signal, ca: credentials.vaultCa, ...(serverName ? { serverName } : {}), ...credentials.vaultClient },
    credentials.vaultToken,
    env.vault.namespace ?? credentials.vaultNamespace,
  );
}
