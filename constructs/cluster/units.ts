/**
 * systemd units of the Nomad and Consul agents. Any change to their text, including a comment, restarts the agent at
 * the next deploy.
 */
import { nomadApiName } from "../../contracts/identity";
import { CLUSTER_PORTS } from "../../contracts/services";
import { Duration } from "../../contracts/units";
import { hasExistingConsul, type Environment } from "../../environments/schema";
import { needsJwksHostsEntry } from "../consul/jwks";
import { JWKS_HOSTS_ENTRY_COMMENT } from "./adopt/rollback";
import type { ClusterNode } from "./node";
import { adoptedConfigDir, consulPaths, nomadPaths, NODE_BIN_DIR } from "./paths";

/** User that runs the Consul agent. It is not root, because the agent serves DNS to the entire tailnet. */
export const CONSUL_USER = "consul";

/**
 * How long a unit waits for the node's tailnet address, which can take a while after a cold start. On timeout, systemd
 * restarts the unit.
 */
const TAILNET_ADDRESS_TIMEOUT = Duration.minutes(5);
/**
 * Delay before systemd restarts an agent: long enough for the kernel to release its ports, and short compared with the
 * five-second heartbeat.
 */
const RESTART_DELAY = Duration.seconds(2);

/**
 * Shell command that removes the exited containers of Nomad tasks before the agent starts. After a power failure, the
 * agent reattaches to an exited container and requests the task's token from Vault, which may not be up yet. It then
 * spends six minutes trying to kill the exited task (seen in a test; killTask in Nomad's task runner). Without the
 * container, the task fails immediately and is rescheduled.
 */
const REMOVE_EXITED_CONTAINERS =
  "docker ps --all --quiet --filter label=com.hashicorp.nomad.alloc_id --filter status=exited | xargs --no-run-if-empty docker rm";

interface AgentUnitOptions {
  readonly description: string;
  readonly documentation: string;
  readonly after: readonly string[];
  /** systemd units that the operator manages. The agent's unit is ordered after them, but never starts them. */
  readonly foreign?: readonly string[];
  readonly address: string;
  readonly service: readonly string[];
}

/**
 * Renders an agent's systemd unit. Dependencies use `Wants`, not `Requires`, so that restarting or upgrading Docker or
 * tailscaled does not stop a voter.
 */
function renderAgentUnit(u: AgentUnitOptions): string {
  return `[Unit]
Description=${u.description}
Documentation=${u.documentation}
Wants=network-online.target ${u.after.join(" ")}
After=network-online.target ${[...u.after, ...(u.foreign ?? [])].join(" ")}
# An agent that cannot start is tried for ever: nobody is awake to start it after a cold start.
StartLimitIntervalSec=0

[Service]
# Addresses are literal: started before the tailnet has its address, an agent could not bind.
ExecStartPre=/bin/sh -c 'until grep -qwF ${u.address} /proc/net/fib_trie; do sleep 1; done'
TimeoutStartSec=${TAILNET_ADDRESS_TIMEOUT.seconds}
${u.service.join("\n")}
Restart=on-failure
RestartSec=${RESTART_DELAY.seconds}
LimitNOFILE=65536
TasksMax=infinity

[Install]
WantedBy=multi-user.target
`;
}

export function nomadUnit(env: Environment, node: ClusterNode): string {
  const paths = nomadPaths(env);
  const isClient = node.role === "app";
  const consul = ["consul.service"];
  const existingConsul = hasExistingConsul(env, node.name);
  const configs = [...(env.nomad.adopt ? [adoptedConfigDir(env)] : []), paths.config, paths.secrets];
  // The unit adds this /etc/hosts entry at every start, because cloud-init may rewrite the file at boot.
  const hostsEntry = `127.0.0.1 ${nomadApiName(env.consul.domain)} ${JWKS_HOSTS_ENTRY_COMMENT}`;
  return renderAgentUnit({
    description: isClient ? "Nomad agent (server and client)" : "Nomad agent (server)",
    documentation: "https://developer.hashicorp.com/nomad/docs",
    after: ["tailscaled.service", ...(existingConsul ? [] : consul), ...(isClient ? ["docker.service"] : [])],
    // In a pre-existing (adopted) cluster, the witness (the third Nomad server) may also run a Nomad client, which
    // needs Docker.
    foreign: [...(existingConsul ? consul : []), ...(env.nomad.adopt && !isClient ? ["docker.service"] : [])],
    address: node.address,
    service: [
      ...(isClient ? [`ExecStartPre=-/bin/sh -c '${REMOVE_EXITED_CONTAINERS}'`] : []),
      ...(needsJwksHostsEntry(env, node.address)
        ? [`ExecStartPre=-/bin/sh -c 'grep -qxF "${hostsEntry}" /etc/hosts || echo "${hostsEntry}" >>/etc/hosts'`]
        : []),
      // Pass each configuration file by name. Given a directory, Nomad would load every file in it, including a
      // package's example configuration or the registry credentials.
      `ExecStart=${NODE_BIN_DIR}/nomad agent ${configs.map((path) => `-config=${path}`).join(" ")}`,
      "ExecReload=/bin/kill -HUP $MAINPID",
      // SIGINT stops the agent immediately without leaving the cluster (leave_on_interrupt = false). Containers and
      // their log collectors keep running.
      "KillSignal=SIGINT",
      "KillMode=process",
      // Under memory pressure, the kernel should kill a task before the Nomad server that would reschedule it.
      "OOMScoreAdjust=-900",
      "LimitNPROC=infinity",
      "Delegate=yes",
    ],
  });
}

export function consulUnit(env: Environment, node: ClusterNode): string {
  const paths = consulPaths(env);
  return renderAgentUnit({
    description: "Consul agent (client)",
    documentation: "https://developer.hashicorp.com/consul/docs",
    after: ["tailscaled.service"],
    address: node.address,
    service: [
      `User=${CONSUL_USER}`,
      `Group=${CONSUL_USER}`,
      `ExecStart=${NODE_BIN_DIR}/consul agent -config-file=${paths.config} -config-file=${paths.secrets} -config-file=${paths.gossip}`,
      "ExecReload=/bin/kill -HUP $MAINPID",
      "KillSignal=SIGINT",
      // Protect the Consul agent from the OOM killer: the worker's lock (lease) and every DNS lookup depend on it.
      "OOMScoreAdjust=-800",
      `# Port ${CLUSTER_PORTS.dns}, the only one that split DNS speaks.`,
      "AmbientCapabilities=CAP_NET_BIND_SERVICE",
      "CapabilityBoundingSet=CAP_NET_BIND_SERVICE",
      "NoNewPrivileges=yes",
      "ProtectSystem=full",
      "ProtectHome=yes",
    ],
  });
}
