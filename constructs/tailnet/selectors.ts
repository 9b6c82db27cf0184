/**
 * How grants and tests name machines. A tag names a device only once foundation has tagged it, and devices are tagged
 * one at a time. So whatever already runs on existing machines is also granted by address, which holds throughout.
 */
import { isIPv4 } from "node:net";
import { CLUSTER_PORTS as P } from "../../contracts/services";
import { hasExistingConsul } from "../../environments/schema";
import { legacyIsTagged, tailnetTags, type TailnetEnvironment } from "./policy";

export const unique = <T>(values: readonly T[]): T[] => [...new Set(values)];
export const isAddress = (selector: string): boolean => isIPv4(selector);

/** Addresses of the three nodes; a witness that Vultr creates has none yet. */
export function nodeAddresses({ nodes, witness }: TailnetEnvironment): string[] {
  return [...nodes, witness].flatMap(({ tailnetAddress }) => tailnetAddress ?? []);
}

/** The nodes' addresses where the nodes are in use before the first deploy; empty for blank machines. */
function nodesInUse(environment: TailnetEnvironment): string[] {
  const { nodes, nomad, witness } = environment;
  const inUse =
    nomad.adopt !== undefined ||
    witness.tailnetName !== undefined ||
    [...nodes, witness].some(({ name }) => hasExistingConsul(environment, name));
  return inUse ? nodeAddresses(environment) : [];
}

export function nomadServers(environment: TailnetEnvironment): string[] {
  return [tailnetTags(environment).server, ...nodesInUse(environment)];
}

/** The adopted cluster's other clients. */
export function adoptedClients({ nomad }: TailnetEnvironment): string[] {
  return unique(nomad.adopt?.clients ?? []);
}

export function nomadClients(environment: TailnetEnvironment): string[] {
  const { app, client } = tailnetTags(environment);
  return unique([app, client, ...adoptedClients(environment)]);
}

/** Every machine of the Nomad cluster runs a Consul agent. */
export function consulAgents(environment: TailnetEnvironment): string[] {
  return unique([...nomadClients(environment), ...nomadServers(environment)]);
}

/** Addresses of the Consul servers that run on the nodes. */
export function consulServersOnNodes(environment: TailnetEnvironment): string[] {
  return environment.consul.servers.filter((address) => nodeAddresses(environment).includes(address));
}

export function consulServers(environment: TailnetEnvironment): string[] {
  const { consul, tailnet } = environment;
  return tailnet.consulTag ? [tailnet.consulTag, ...consulServersOnNodes(environment)] : unique(consul.servers);
}

/** Where operators and the legacy lease use Consul's HTTP API: the servers, and the node that `consul.address` names. */
export function consulApiHosts(environment: TailnetEnvironment): string[] {
  const { hostname } = new URL(environment.consul.address);
  return unique([...consulServers(environment), ...nodeAddresses(environment).filter((it) => it === hostname)]);
}

/** Consul's usual HTTP ports and that of `consul.address`, unless it is only forwarded from loopback. */
export function consulApiPorts({ consul }: TailnetEnvironment): number[] {
  const address = new URL(consul.address);
  const forwarded = ["127.0.0.1", "localhost"].includes(address.hostname);
  return unique([P.consulHttp, P.consulHttps, ...(forwarded ? [] : [portOfUrl(address)])]);
}

export function portOfUrl({ port, protocol }: URL): number {
  return Number(port || (protocol === "https:" ? 443 : 80));
}

/** Empty without Vault. */
export function vaultServers({ tailnet, vault }: TailnetEnvironment): string[] {
  if (!vault) return [];
  return tailnet.vaultTag ? [tailnet.vaultTag] : unique(vault.servers);
}

/** The legacy host, where it is none of the nodes. */
export function legacyHost(environment: TailnetEnvironment): string[] {
  return [legacyIsTagged(environment) ? tailnetTags(environment).legacy : environment.legacy.host.tailnetAddress];
}
