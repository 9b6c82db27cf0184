/** How Consul's leader reaches the keys that sign Nomad's workload identities. */
import { LOCAL_JWKS_URL, nomadJwksUrl } from "../../contracts/identity";
import type { Environment } from "../../environments/schema";

function allServersOnNodes({ consul, nodes, witness }: Environment): boolean {
  return consul.servers.every((server) => [...nodes, witness].some((node) => node.tailnetAddress === server));
}

/** A Consul server on one of our nodes asks the Nomad server beside it, so the loss of another node does not matter. */
export function consulJwksUrl(env: Environment): string {
  return allServersOnNodes(env) ? LOCAL_JWKS_URL : nomadJwksUrl(env.consul.domain);
}

/** All Consul servers share one URL. When that is a name, those on our nodes get it in /etc/hosts: their hosts may not resolve Consul's domain. */
export function needsJwksHostsEntry(env: Environment, address: string): boolean {
  return env.consul.servers.includes(address) && !allServersOnNodes(env);
}
