/** systemd units of the two agents. */
import { nomadApiName } from "../../contracts/identity";
import { CLUSTER_PORTS } from "../../contracts/services";
import { Duration } from "../../contracts/units";
import { hasExistingConsul, type Environment } from "../../environments/schema";
import { needsJwksHostsEntry } from "../consul/jwks";
import { HOSTS_MARK } from "./adopt/rollback";
import type { ClusterNode } from "./node";
import { adoptedConfigDir, consulPaths, nomadPaths, PROGRAMS } from "./paths";

/** User that the Consul agent runs as; it answers DNS to the whole tailnet, so it is not root. */
export const CONSUL_USER = "consul";

/** The tailnet may take a while after a cold start; a unit that has waited this long is started again by systemd. */
const ADDRESS_WAIT = Duration.minutes(5);
/** Long enough for the kernel to free ports, short against the heartbeat of five seconds. */
const RESTART_DELAY = Duration.seconds(2);

/**
 * After a power cut the agent takes a task's ended container for the task, asks Vault for the task's token, which may not be
 * there yet, and then tries for six minutes to end what has ended (lab; killTask of its task runner). Without the container
 * the task fails at once, and is placed anew.
 */
const REMOVE_ENDED =
  "docker ps --all --quiet --filter label=com.hashicorp.nomad.alloc_id --filter status=exited | xargs --no-run-if-empty docker rm";

interface UnitText {
  readonly description: string;
  readonly documentation: string;
  readonly after: readonly string[];
  /** The operator's units: ordered before this one when they start, and never started by it. */
  readonly foreign?: readonly string[];
  readonly address: string;
  readonly service: readonly string[];
}

/**
 * Units want what they come after, and do not require it: a restart of Docker or
 * of tailscaled (an upgrade of either) must not take a voter down with it.
 */
function unit(u: UnitText): string {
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
TimeoutStartSec=${ADDRESS_WAIT.seconds}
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
  // At every start, because cloud-init may rewrite the file at boot.
  const hostsEntry = `127.0.0.1 ${nomadApiName(env.consul.domain)} ${HOSTS_MARK}`;
  return unit({
    description: isClient ? "Nomad agent (server and client)" : "Nomad agent (server)",
    documentation: "https://developer.hashicorp.com/nomad/docs",
    after: ["tailscaled.service", ...(existingConsul ? [] : consul), ...(isClient ? ["docker.service"] : [])],
    // An adopted witness may be a client too.
    foreign: [...(existingConsul ? consul : []), ...(env.nomad.adopt && !isClient ? ["docker.service"] : [])],
    address: node.address,
    service: [
      ...(isClient ? [`ExecStartPre=-/bin/sh -c '${REMOVE_ENDED}'`] : []),
      ...(needsJwksHostsEntry(env, node.address)
        ? [`ExecStartPre=-/bin/sh -c 'grep -qxF "${hostsEntry}" /etc/hosts || echo "${hostsEntry}" >>/etc/hosts'`]
        : []),
      // Files by name: a folder would be read whole, and a package's example or the registry's credentials lie there too.
      `ExecStart=${PROGRAMS}/nomad agent ${configs.map((path) => `-config=${path}`).join(" ")}`,
      "ExecReload=/bin/kill -HUP $MAINPID",
      // SIGINT stops at once and leaves nothing (leave_on_interrupt = false); containers and their log collectors live on.
      "KillSignal=SIGINT",
      "KillMode=process",
      // When memory is short, a task goes before the voter that would replace it.
      "OOMScoreAdjust=-900",
      "LimitNPROC=infinity",
      "Delegate=yes",
    ],
  });
}

export function consulUnit(env: Environment, node: ClusterNode): string {
  const paths = consulPaths(env);
  return unit({
    description: "Consul agent (client)",
    documentation: "https://developer.hashicorp.com/consul/docs",
    after: ["tailscaled.service"],
    address: node.address,
    service: [
      `User=${CONSUL_USER}`,
      `Group=${CONSUL_USER}`,
      `ExecStart=${PROGRAMS}/consul agent -config-file=${paths.config} -config-file=${paths.secrets} -config-file=${paths.gossip}`,
      "ExecReload=/bin/kill -HUP $MAINPID",
      "KillSignal=SIGINT",
      // The worker's lease and every lookup go through it.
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
