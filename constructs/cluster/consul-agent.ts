/**
 * Configuration of a node's Consul agent, which is a client of the existing Consul servers and serves the node's DNS.
 */
import { CLUSTER_PORTS } from "../../contracts/services";
import type { Environment } from "../../environments/schema";
import type { NodeTokens } from "../consul/consul-agent-tokens";
import type { AgentConfigBlock } from "./nomad-agent";
import type { ClusterNode } from "./node";
import { consulPaths } from "./paths";

/**
 * Returns the Consul agent's configuration without its secrets. The gossip key is added on the node, from a local file.
 */
export function consulAgentConfig(env: Environment, node: ClusterNode): AgentConfigBlock {
  const { consul } = env;
  return {
    node_name: node.name,
    datacenter: consul.datacenter,
    domain: consul.domain,
    data_dir: consul.dataDir,
    server: false,
    log_level: "INFO",
    disable_update_check: true,
    disable_anonymous_signature: true,
    bind_addr: node.address,
    advertise_addr: node.address,
    retry_join: consul.servers,
    // Retry after 10 s, so that a node that starts before its network is ready does not wait 30 s to join.
    retry_interval: "10s",
    // Leaving the Consul cluster invalidates the node's sessions, including the one that holds the worker's lock
    // (measured). A restart without leaving keeps them.
    leave_on_terminate: false,
    // Stay in the Consul cluster on SIGINT too. By default a client agent leaves, which invalidates its sessions.
    skip_leave_on_interrupt: true,
    addresses: {
      // Listen on the node's tailnet address too, because containers cannot reach the host's loopback. Plain HTTP
      // suffices: the tailnet encrypts traffic, and Consul's ACLs deny by default.
      http: `127.0.0.1 ${node.address}`,
      dns: `127.0.0.1 ${node.address}`,
    },
    // Serve DNS on port 53 instead of Consul's default, because Tailscale's split DNS supports no other port.
    ports: {
      http: CLUSTER_PORTS.consulHttp,
      https: -1,
      dns: CLUSTER_PORTS.dns,
      grpc: -1,
      grpc_tls: -1,
      serf_lan: CLUSTER_PORTS.consulSerfLan,
    },
    recursors: consul.recursors,
    ...consulTlsConfig(env),
    acl: {
      enabled: true,
      default_policy: "deny",
      // Keep using cached ACL results while the servers are unreachable, so that DNS survives an outage.
      down_policy: "extend-cache",
    },
    telemetry: { prometheus_retention_time: "1m", disable_hostname: true },
  };
}

/** Returns the agent's TLS settings. If the Consul servers' API uses TLS, agent RPC is assumed to use it too. */
function consulTlsConfig(env: Environment): AgentConfigBlock {
  if (!env.consul.address.startsWith("https:")) return {};
  return {
    tls: {
      defaults: { ca_file: consulPaths(env).ca, verify_outgoing: true },
      internal_rpc: { verify_server_hostname: true },
    },
    ...(env.consul.autoEncrypt ? { auto_encrypt: { tls: true } } : {}),
  };
}

/**
 * Returns the Consul agent's own token and its DNS token. No default token is set, because it would apply to every
 * request without a token.
 */
export function consulAgentSecrets(tokens: Pick<NodeTokens, "agent" | "dns">): AgentConfigBlock {
  return { acl: { tokens: { agent: tokens.agent, dns: tokens.dns } } };
}
