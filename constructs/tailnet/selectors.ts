/**
 * The selectors (tags and addresses) by which tailnet grants and tests name machines. A tag matches a device only after
 * the foundation stack has tagged it, and devices are tagged one at a time. Grants for services that already run on
 * existing machines therefore also name their addresses, which match throughout.
 */
import { isIPv4 } from "node:net";
import { CLUSTER_PORTS as P } from "../../contracts/services";
import { hasExistingConsul } from "../../environments/schema";
import type { TailnetEnvironment } from "./policy-types";
import { isLegacyHostTagged, tailnetTags } from "./tags";

export const unique = <T>(values: readonly T[]): T[] => [...new Set(values)];
export const isAddress = (selector: string): boolean => isIPv4(selector);

/**
 * Returns the nodes' tailnet addresses. The witness (the third Nomad server) is omitted if Vultr creates it, because
 * its address is not known yet.
 */
export function nodeAddresses({ nodes, witness }: TailnetEnvironment): string[] {
  return [...nodes, witness].flatMap(({ tailnetAddress }) => tailnetAddress ?? []);
}

/** Returns the nodes' addresses if they already run services before the first deploy, otherwise an empty list. */
function nodesInUse(environment: TailnetEnvironment): string[] {
  const { nodes, nomad, witness } = environment;
  const inUse =
    nomad.adopt !== undefined ||
    witness.tailnetName !== undefined ||
    [...nodes, witness].some(({ name }) => hasExistingConsul(environment, name));
  return inUse ? nodeAddresses(environment) : [];
}

/** Returns the policy selectors of the Nomad servers: their tag, and the addresses of nodes that are already in use. */
export function nomadServers(environment: TailnetEnvironment): string[] {
  return [tailnetTags(environment).server, ...nodesInUse(environment)];
}

/** Returns the addresses of a pre-existing Nomad cluster's other clients, which are not nodes of the platform. */
export function adoptedClients({ nomad }: TailnetEnvironment): string[] {
  return unique(nomad.adopt?.clients ?? []);
}

/**
 * Returns the policy selectors of the Nomad clients: their tags, and the addresses of an adopted cluster's other
 * clients.
 */
export function nomadClients(environment: TailnetEnvironment): string[] {
  const { app, client } = tailnetTags(environment);
  return unique([app, client, ...adoptedClients(environment)]);
}

/** Returns the selectors of the Consul agents: every Nomad server and client runs one. */
export function consulAgents(environment: TailnetEnvironment): string[] {
  return unique([...nomadClients(environment), ...nomadServers(environment)]);
}

/** Addresses of the Consul servers that run on the nodes. */
export function consulServersOnNodes(environment: TailnetEnvironment): string[] {
  return environment.consul.servers.filter((address) => nodeAddresses(environment).includes(address));
}

/**
 * Returns the policy selectors of the Consul servers: their tag and the addresses of those on the nodes, or all their
 * addresses if they have no tag.
 */
export function consulServers(environment: TailnetEnvironment): string[] {
  const { consul, tailnet } = environment;
  return tailnet.consulTag ? [tailnet.consulTag, ...consulServersOnNodes(environment)] : unique(consul.servers);
}

/**
 * Returns the policy selectors of the hosts that serve Consul's HTTP API to operators and to the legacy host's worker:
 * the Consul servers, and the node in `consul.address`.
 */
export function consulApiHosts(environment: TailnetEnvironment): string[] {
  const { hostname } = new URL(environment.consul.address);
  return unique([...consulServers(environment), ...nodeAddresses(environment).filter((it) => it === hostname)]);
}

/**
 * Returns Consul's standard HTTP and HTTPS ports, plus the port of `consul.address` unless that is a forwarded port on
 * loopback.
 */
export function consulApiPorts({ consul }: TailnetEnvironment): number[] {
  const address = new URL(consul.address);
  const forwarded = ["127.0.0.1", "localhost"].includes(address.hostname);
  return unique([P.consulHttp, P.consulHttps, ...(forwarded ? [] : [portOfUrl(address)])]);
}

export function portOfUrl({ port, protocol }: URL): number {
  return Number(port || (protocol === "https:" ? 443 : 80));
}

/** Returns the selectors of the Vault servers, or an empty list if the environment has no Vault. */
export function vaultServers({ tailnet, vault }: TailnetEnvironment): string[] {
  if (!vault) return [];
  return tailnet.vaultTag ? [tailnet.vaultTag] : unique(vault.servers);
}

/** Returns the selector of a legacy host that is not one of the nodes: its tag, or else its address. */
export function legacyHost(environment: TailnetEnvironment): string[] {
  return [isLegacyHostTagged(environment) ? tailnetTags(environment).legacy : environment.legacy.host.tailnetAddress];
}
