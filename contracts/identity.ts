/**
 * Identities: the names under which jobs, nodes and people log in to Nomad, Vault
 * and Consul. Job specifications, agent configuration and policies agree on them
 * here, so no stack asks another one for a name.
 */
import { CLUSTER_PORTS, type JobName } from "./services";

/** Role of the Vault JWT auth method, and Vault policy; each belongs to one job. */
export function vaultRole(namespace: string, job: JobName): string {
  return `${namespace}-${job}`;
}

/** Vault policy that may write every secret of the catalog; given to people by hand. */
export function vaultOperatorPolicy(namespace: string): string {
  return `${namespace}-secrets-operator`;
}

/** Consul ACL role (and policy) of a job. */
export function consulRole(namespace: string, job: JobName): string {
  return `nomad-${namespace}-${job}`;
}

/** Consul auth method with which Nomad logs its workloads in. `nomad-workloads` is the default of Nomad's agents. */
export function consulAuthMethod(namespace: string): string {
  return namespace === "gvfx" ? "nomad-workloads" : `nomad-workloads-${namespace}`;
}

/** Consul ACL policy of a holder that is not a job: "cutover-operator", "legacy-lease". */
export function consulPolicy(namespace: string, holder: string): string {
  return `${namespace}-${holder}`;
}

/** Audiences of the workload identities, as the agents' configuration asks for them. */
export const VAULT_AUDIENCE = "vault.io";
export const CONSUL_AUDIENCE = "consul.io";

/** Who may do what in Nomad, each with an ACL policy, role and token. */
export const NOMAD_ROLES = ["deployer", "operator", "reader", "guardian"] as const;
export type NomadRole = (typeof NOMAD_ROLES)[number];

/** Nomad ACL policy, role and token of a holder. */
export function nomadRole(namespace: string, holder: NomadRole | "cutover-operator"): string {
  return `${namespace}-${holder}`;
}

/** Services under which Nomad's agents register themselves in Consul. */
export const NOMAD_SERVER_SERVICE = "nomad";
export const NOMAD_CLIENT_SERVICE = "nomad-client";

/**
 * Name of Nomad's HTTP API that resolves to every healthy server, so it
 * outlives any one of them. The servers' certificates carry it.
 * @param domain DNS domain of Consul
 */
export function nomadApiName(domain: string): string {
  return `http.${NOMAD_SERVER_SERVICE}.service.${domain}`;
}

/** Where Vault and Consul fetch the keys that sign workload identities. */
export function nomadJwksUrl(domain: string): string {
  return `https://${nomadApiName(domain)}:${CLUSTER_PORTS.nomadHttp}/.well-known/jwks.json`;
}

/** The same keys on the reader's own node, without DNS. A stale read answers while Nomad elects a leader. */
export const LOCAL_JWKS_URL = `https://127.0.0.1:${CLUSTER_PORTS.nomadHttp}/.well-known/jwks.json?stale`;

/** Node metadata of the two app nodes in an adopted cluster, whose node classes and other clients are the operator's. */
export const APP_NODE_META = { key: "gvfx_role", value: "app" } as const;

export { PLATFORM_SERVICES, servicesOf } from "./services";
