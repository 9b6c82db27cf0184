/** Configuration of a node's Nomad agent, as the JSON that `nomad agent -config` reads. */
import {
  APP_NODE_META,
  consulAuthMethod,
  CONSUL_AUDIENCE,
  NOMAD_SERVER_SERVICE,
  NOMAD_CLIENT_SERVICE,
  VAULT_AUDIENCE,
} from "../../contracts/identity";
import { MAX_KILL_TIMEOUT } from "../../contracts/singleton";
import { CLUSTER_PORTS, HOST_NETWORK, NODE_CLASS, TAILNET_CIDR } from "../../contracts/services";
import { Duration } from "../../contracts/units";
import { listHostVolumes, volumeFolder } from "../../contracts/volumes";
import { allowsPlaintextRpc } from "../../environments/safeguards";
import type { Environment } from "../../environments/schema";
import { nomadPaths } from "./paths";
import type { AppClusterNode, ClusterNode } from "./node";

/** A block of a Nomad or Consul agent's JSON configuration. */
export type AgentConfigBlock = Readonly<Record<string, unknown>>;

/**
 * How long the Nomad client of a pre-existing (adopted) cluster keeps unused Docker images. Nomad's default is three
 * minutes, but a failover must not depend on the registry, which may also be down.
 */
export const IMAGE_GC_DELAY = Duration.days(30);
/** How long Nomad keeps finished allocations, deployments and evaluations. */
const GC_THRESHOLD = Duration.days(3);
/**
 * How long Nomad keeps stopped jobs, and the finished runs of periodic jobs. It is short, because each run keeps three
 * copies of the job specification in the servers' memory and in every Raft snapshot.
 *
 * A job that purged old runs would need that right for the whole namespace, Postgres included.
 */
export const JOB_GC_THRESHOLD = Duration.hours(4);
/**
 * Lifetime of a workload identity. Identities are exchanged for a token immediately and renewed by Nomad; one hour
 * limits the use of a leaked one.
 */
const IDENTITY_TTL = Duration.hours(1);
/**
 * Interval between join attempts, short enough for three servers started by one deploy to find each other during that
 * deploy.
 */
const RETRY_JOIN_INTERVAL = Duration.seconds(5);
/**
 * Number of failed health checks, ten seconds apart, after which Consul's DNS drops a Nomad server. It must outlast a
 * leader election, during which every server fails its check. The new leader places allocations before the next check
 * passes, and their logins fail if Consul or Vault cannot resolve `nomadApiName` to fetch the signing keys.
 */
const SERVER_FAILURES_BEFORE_CRITICAL = 7;
/**
 * Interval at which Nomad samples container and host resource use. Prometheus scrapes no more often, and Nomad's
 * default of one second keeps Docker and its shims busy. Autopilot's metrics do not depend on this interval.
 */
const METRICS_INTERVAL = Duration.seconds(15);

/**
 * Returns the Nomad agent's configuration without its secrets (see `nomadAgentSecrets`). Nomad's JSON parser expects a
 * labelled block as a list of single-key objects, and also rejects a plugin's nested blocks unless they are lists.
 * @param nodes all nodes of the cluster. Their addresses are listed literally, so joining needs neither DNS nor Consul
 */
export function nomadAgentConfig(env: Environment, node: ClusterNode, nodes: readonly ClusterNode[]): AgentConfigBlock {
  const { nomad } = env;
  const paths = nomadPaths(env);
  const hasPlainClients = allowsPlaintextRpc(env);
  return {
    name: node.name,
    region: nomad.region,
    datacenter: nomad.datacenter,
    data_dir: nomad.dataDir,
    log_level: "INFO",
    // Disable the update check, so that the agent makes no requests outside the tailnet.
    disable_update_check: true,
    bind_addr: node.address,
    // HTTP also listens on loopback, so that an operator on the node can use the certificate's `localhost` name.
    addresses: { http: `${node.address} 127.0.0.1`, ...(nomad.adopt && { rpc: node.address, serf: node.address }) },
    advertise: { http: node.address, rpc: node.address, serf: node.address },
    // Stay in the cluster when the agent stops. Leaving would remove a Raft voter at every restart.
    leave_on_interrupt: false,
    leave_on_terminate: false,
    acl: { enabled: true },
    tls: {
      http: true,
      rpc: true,
      ca_file: paths.ca,
      cert_file: paths.certificate,
      key_file: paths.key,
      // If the cluster has Nomad clients without a TLS certificate, enable `rpc_upgrade_mode` and disable hostname
      // verification. With verification on, Nomad accepts those clients' connections but denies their requests.
      verify_server_hostname: !hasPlainClients,
      ...(hasPlainClients && { rpc_upgrade_mode: true }),
      // Require no client certificate, because Vault and Consul fetch JWKS without one. ACL tokens protect the HTTP
      // API.
      verify_https_client: false,
    },
    // A client detects an unresponsive server within the RPC keep-alive interval plus the write timeout, 40 s by
    // default. That is too slow to reach another server within the heartbeat grace, so healthy nodes would be marked
    // down (`silent-server` in runtime/worker-lease/README.md). HashiCorp advises keeping the defaults, but Raft's
    // 0.5 s leader lease is already stricter.
    rpc: {
      keep_alive_interval: `${nomad.rpcKeepAliveInterval}`,
      connection_write_timeout: `${nomad.rpcConnectionWriteTimeout}`,
    },
    server: serverBlock(env, nodes),
    // Keeps all three voters in the Raft configuration while one is down, so that a restart never shrinks the cluster
    // to two. Nomad reads this setting only when the cluster is first formed.
    autopilot: { min_quorum: nodes.length },
    // Only app nodes get a Nomad client. If the witness (the third server) ran a client before adoption, it keeps it,
    // because `enabled: false` does not override its earlier configuration file.
    client: node.role === "app" ? clientBlock(env, node) : { enabled: false },
    ...(node.role === "app" && !nomad.adopt ? { plugin: [{ docker: [{ config: [dockerPlugin(env)] }] }] } : {}),
    consul: consulBlock(env),
    ...(env.vault && { vault: vaultBlock(env.vault, node) }),
    // Before it restarts a server, the rolling restart reads autopilot's failure tolerance from Nomad's metrics.
    telemetry: {
      collection_interval: `${METRICS_INTERVAL}`,
      prometheus_metrics: true,
      publish_allocation_metrics: true,
      publish_node_metrics: true,
      disable_hostname: true,
    },
  };
}

/**
 * Returns the part of the Nomad agent's configuration that must not be world-readable: the token with which it
 * registers in Consul.
 */
export function nomadAgentSecrets(secrets: { readonly consulToken: string }): AgentConfigBlock {
  return { consul: { token: secrets.consulToken } };
}

/**
 * Returns the content of Serf's keyring file, which an agent reads at startup (command/agent/keyring.go). The agent
 * encrypts with the first key and decrypts with any. `server.encrypt` is not used: it is read only while the file does
 * not exist, and would interfere afterwards.
 */
export function serfKeyring(keys: readonly string[]): string {
  return `${JSON.stringify(keys)}\n`;
}

function serverBlock({ nomad }: Environment, nodes: readonly ClusterNode[]): AgentConfigBlock {
  return {
    enabled: true,
    bootstrap_expect: nodes.length,
    server_join: { retry_join: nodes.map((n) => n.address), retry_interval: `${RETRY_JOIN_INTERVAL}` },
    // Nomad marks a node down after it has sent no heartbeat for heartbeatGrace plus one to two times minHeartbeatTtl
    // (see `detection` in runtime/worker-lease/README.md).
    min_heartbeat_ttl: `${nomad.minHeartbeatTtl}`,
    heartbeat_grace: `${nomad.heartbeatGrace}`,
    // How long a new leader waits for each node's heartbeat. The default of five minutes would delay replacing a worker
    // whose node is down. 15 s is too short: after a ten-minute loss of quorum in a test, a healthy node had not
    // retried its heartbeat in time, and its worker was restarted. See `detection-leader` and `failover-retry` in
    // runtime/worker-lease/README.md.
    failover_heartbeat_ttl: `${nomad.failoverHeartbeatTtl}`,
    // Keep finished evaluations and deployments, so that a failure can be diagnosed after a night or a weekend.
    // By default they are garbage-collected after an hour.
    eval_gc_threshold: `${GC_THRESHOLD}`,
    batch_eval_gc_threshold: `${GC_THRESHOLD}`,
    deployment_gc_threshold: `${GC_THRESHOLD}`,
    job_gc_threshold: `${JOB_GC_THRESHOLD}`,
    // Keep few Raft log entries: the log is mapped into memory, and holds the job specification twice per periodic run.
    // A server that falls further behind receives a snapshot, which is smaller than the 10,240 entries kept by default.
    raft_trailing_logs: 1024,
    // Keep more job versions than Nomad's default: during an outage, the guardian (monitoring service) reverts a failed
    // job every minute, and each revert adds a version.
    job_tracked_versions: 50,
  };
}

/**
 * Returns an app node's `client` block. An adopted client keeps its node class, default network and task drivers,
 * because the operator's own jobs depend on them.
 */
function clientBlock(env: Environment, node: AppClusterNode): AgentConfigBlock {
  const { reserved, volumesRoot } = node.spec;
  const { adopt } = env.nomad;
  return {
    enabled: true,
    ...(!adopt && {
      node_class: NODE_CLASS.app,
      // Use the tailnet interface for job ports that name no `host_network`. By default, Nomad would publish them on
      // the interface of the default route.
      network_interface: `{{ GetAllInterfaces | include "network" "${TAILNET_CIDR}" | attr "name" }}`,
    }),
    host_network: [{ [HOST_NETWORK]: { cidr: TAILNET_CIDR } }],
    meta: {
      tailnet_address: node.address,
      ...(adopt ? { [APP_NODE_META.key]: APP_NODE_META.value } : { node: node.name }),
    },
    reserved: { cpu: reserved.cpuMhz, memory: reserved.memory.mib, disk: reserved.disk.mib },
    // Raise the GC limits: above either one, a Nomad client deletes all finished allocations and their logs. Periodic
    // jobs leave about 80 allocations, or 400 with the Binance backfill. The disk alert fires earlier, at 85 %.
    gc_max_allocs: 1000,
    ...(!adopt && { gc_disk_usage_threshold: 90 }),
    max_kill_timeout: `${MAX_KILL_TIMEOUT}`,
    options: {
      // The nodes have no cloud metadata service. Probing for one would send requests outside the tailnet and delay
      // every start.
      "fingerprint.denylist": "env_aws,env_azure,env_digitalocean,env_gce",
      // Allow only the Docker driver: exec tasks would run on the host, next to its private keys, and inherit the Nomad
      // agent's protection from the OOM killer.
      ...(adopt ? dockerOptions(env) : { "driver.allowlist": "docker" }),
    },
    // Retry without limit. By default a template gives up about five minutes into an outage of Consul, Vault or Nomad,
    // and its task is killed.
    template: { consul_retry: { attempts: 0 }, vault_retry: { attempts: 0 }, nomad_retry: { attempts: 0 } },
    host_volume: listHostVolumes(env).map((volume) => ({ [volume]: { path: volumeFolder(volumesRoot, volume) } })),
  };
}

function dockerPlugin(env: Environment): AgentConfigBlock {
  // Jobs may mount only named host volumes, not arbitrary host paths.
  // gvfx-image-gc replaces Nomad's image GC, which loses its timers on restart and would remove the images that a
  // rollback needs.
  return { volumes: { enabled: false }, ...dockerSettings(env), gc: { image: false } };
}

/**
 * Returns the Docker plugin settings that the platform's jobs require on every node, including nodes with a
 * pre-existing Nomad agent.
 */
export function dockerSettings({ images }: Environment): {
  readonly gc: AgentConfigBlock;
  readonly auth?: AgentConfigBlock;
} {
  const { credentials } = images.registry;
  return {
    gc: { image_delay: `${IMAGE_GC_DELAY}` },
    ...(credentials.delivery === "node-file" ? { auth: { config: credentials.path } } : {}),
    ...(credentials.delivery === "credential-helper" ? { auth: { helper: credentials.helper } } : {}),
  };
}

/**
 * Returns `dockerSettings` in the form of Nomad's `client.options`. Nomad merges that map with the operator's, but
 * ignores all Docker options in it if the configuration has a Docker plugin block.
 */
function dockerOptions(env: Environment): AgentConfigBlock {
  const { gc, auth } = dockerSettings(env);
  return {
    "docker.cleanup.image.delay": gc.image_delay,
    "docker.auth.config": auth?.config,
    "docker.auth.helper": auth?.helper,
  };
}

function consulBlock({ nomad }: Environment): AgentConfigBlock {
  const identity = { aud: [CONSUL_AUDIENCE], ttl: `${IDENTITY_TTL}` };
  return {
    address: `127.0.0.1:${CLUSTER_PORTS.consulHttp}`,
    // Set Nomad's default Consul settings explicitly, because an adopted agent's own files may have changed them.
    ...(nomad.adopt && {
      ssl: false,
      server_service_name: NOMAD_SERVER_SERVICE,
      client_service_name: NOMAD_CLIENT_SERVICE,
    }),
    auto_advertise: true,
    // Point Consul's health checks at Nomad's advertised address. HTTP also listens on loopback, which JWKS clients on
    // other machines cannot reach.
    checks_use_advertise: true,
    // One failed check puts a Nomad server in Consul's warning state: it stays in DNS, but a rolling restart treats it
    // as unhealthy.
    server_failures_before_warning: 1,
    server_failures_before_critical: SERVER_FAILURES_BEFORE_CRITICAL,
    // The servers are listed explicitly. Discovery by service name could join another Nomad cluster that uses the same
    // Consul.
    server_auto_join: false,
    client_auto_join: false,
    service_auth_method: consulAuthMethod(nomad.namespace),
    task_auth_method: consulAuthMethod(nomad.namespace),
    service_identity: identity,
    task_identity: identity,
  };
}

function vaultBlock(vault: NonNullable<Environment["vault"]>, node: ClusterNode): AgentConfigBlock {
  return {
    enabled: true,
    jwt_auth_backend_path: vault.authPath,
    default_identity: { aud: [VAULT_AUDIENCE], ttl: `${IDENTITY_TTL}` },
    address: vault.address,
    ...(vault.namespace !== undefined && { namespace: vault.namespace }),
    // Only clients log in to Vault, so a server-only node does not need Vault's CA file.
    ...(node.role === "app" && vault.caFile !== undefined ? { ca_file: vault.caFile } : {}),
  };
}
