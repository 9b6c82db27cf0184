/**
 * Names under which jobs, nodes and operators authenticate to Nomad, Vault and Consul. Job specifications, agent
 * configuration and policies all take them from here, so they need no cross-stack references.
 */
import { CLUSTER_PORTS, type JobName } from "./services";

/** Returns the name of a job's role in Vault's JWT auth method, which is also the name of its Vault policy. */
export function vaultRole(namespace: string, job: JobName): string {
  return `${namespace}-${job}`;
}

/**
 * Returns the name of the Vault policy that can write every secret in the catalog. It is assigned to operators
 * manually.
 */
export function vaultOperatorPolicy(namespace: string): string {
  return `${namespace}-secrets-operator`;
}

/** Returns the name of a job's Consul ACL role and policy. */
export function consulRole(namespace: string, job: JobName): string {
  return `nomad-${namespace}-${job}`;
}

/** Returns the name of the Consul auth method for Nomad workloads. `nomad-workloads` is the Nomad agent's default. */
export function consulAuthMethod(namespace: string): string {
  return namespace === "gvfx" ? "nomad-workloads" : `nomad-workloads-${namespace}`;
}

/**
 * Returns the name of the Consul ACL policy for a token holder that is not a job, such as "cutover-operator" or
 * "legacy-lease".
 */
export function consulPolicy(namespace: string, holder: string): string {
  return `${namespace}-${holder}`;
}

/** Audiences of the workload identities for Vault and Consul. They must match the Nomad agents' configuration. */
export const VAULT_AUDIENCE = "vault.io";
export const CONSUL_AUDIENCE = "consul.io";

/** Access levels in Nomad. Each has an ACL policy, a role and a token. */
export const NOMAD_ACL_ROLE_KINDS = ["deployer", "operator", "reader", "guardian"] as const;
export type NomadAclRoleKind = (typeof NOMAD_ACL_ROLE_KINDS)[number];

/** Returns the name shared by the Nomad ACL policy, role and token of one access level, such as "deployer". */
export function formatNomadAclRoleName(namespace: string, holder: NomadAclRoleKind | "cutover-operator"): string {
  return `${namespace}-${holder}`;
}

/** Services under which Nomad's agents register themselves in Consul. */
export const NOMAD_SERVER_SERVICE = "nomad";
export const NOMAD_CLIENT_SERVICE = "nomad-client";

/**
 * Returns the DNS name of Nomad's HTTP API. It resolves to every recently healthy server, so it survives the loss of
 * one, and a leader election. The servers' certificates include this name.
 * @param domain Consul's DNS domain
 */
export function nomadApiName(domain: string): string {
  return `http.${NOMAD_SERVER_SERVICE}.service.${domain}`;
}

/** Returns the JWKS URL from which Vault and Consul fetch the keys that verify workload identities. */
export function nomadJwksUrl(domain: string): string {
  return `https://${nomadApiName(domain)}:${CLUSTER_PORTS.nomadHttp}/.well-known/jwks.json`;
}

/**
 * JWKS URL of the local Nomad agent, which needs no DNS. The stale read succeeds even during a Nomad leader election.
 */
export const LOCAL_JWKS_URL = `https://127.0.0.1:${CLUSTER_PORTS.nomadHttp}/.well-known/jwks.json?stale`;

/**
 * Node metadata that marks the two app nodes in a pre-existing (adopted) Nomad cluster. Node classes cannot mark them
 * there, because the operator controls the classes and may have other clients.
 */
export const APP_NODE_META = { key: "gvfx_role", value: "app" } as const;
