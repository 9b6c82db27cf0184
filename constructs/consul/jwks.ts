/** Chooses the URL from which Consul's leader fetches Nomad's workload identity signing keys (JWKS). */
import { LOCAL_JWKS_URL, nomadJwksUrl } from "../../contracts/identity";
import type { Environment } from "../../environments/schema";

function areAllConsulServersOnNodes({ consul, nodes, witness }: Environment): boolean {
  return consul.servers.every((server) => [...nodes, witness].some((node) => node.tailnetAddress === server));
}

/**
 * Returns the JWKS URL for Consul's auth method. If all Consul servers run on the platform's nodes, each uses its local
 * Nomad server, so losing another node has no effect.
 */
export function consulJwksUrl(env: Environment): string {
  return areAllConsulServersOnNodes(env) ? LOCAL_JWKS_URL : nomadJwksUrl(env.consul.domain);
}

/**
 * Returns whether the node at `address` needs the JWKS host name in /etc/hosts. All Consul servers share one JWKS URL,
 * and when that is a Consul DNS name, the node's own resolver may be unable to resolve it.
 */
export function needsJwksHostsEntry(env: Environment, address: string): boolean {
  return env.consul.servers.includes(address) && !areAllConsulServersOnNodes(env);
}
