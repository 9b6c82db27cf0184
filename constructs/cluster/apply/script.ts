/** Assembles the apply script, which installs one node's configuration files. It runs there as root, under /bin/sh. */
import { posix } from "node:path";
import { hereDocument, quoteShellWord } from "../../../contracts/shell";
import { NOMAD_SERVER_SERVICE } from "../../../contracts/identity";
import { NOT_RESTORED_FILE, SERVICE_VOLUMES_FOLDER } from "../../../contracts/service-volumes";
import { CLUSTER_PORTS, JOBS, PLATFORM_SERVICES } from "../../../contracts/services";
import { Duration } from "../../../contracts/units";
import { hostVolume, listServiceVolumeFolders, VOLUME_JOBS, volumeFolder } from "../../../contracts/volumes";
import type { Environment } from "../../../environments/schema";
import { loadShellScript } from "../../shell-script";
import { adoptionSettings, ADOPTION_CHECK_FUNCTION, ADOPTION_SURVEY_SCRIPT } from "../adopt/survey";
import { WATCHDOG_UNIT } from "../adopt/switch";
import { AGENT_TAKEOVER_FUNCTIONS } from "../adopt/takeover";
import { EGRESS_PROGRAM, EGRESS_UNIT } from "../egress";
import { dockerSettings } from "../nomad-agent";
import type { ClusterNode } from "../node";
import { consulPaths, nomadPaths, PROGRAM_CACHE, NODE_BIN_DIR, BUNDLE_UPLOAD_DIR, SYSTEMD_UNIT_DIR } from "../paths";
import { CONSUL_USER } from "../units";
import { CONSUL_APPLY_FUNCTIONS, formatGossipKeyCopyCommand } from "./consul";
import { BUNDLE_INSTALL_FUNCTIONS } from "./files";
import { INSTALL_PROGRAMS } from "./install";
import { buildOwnerSettings, OWNER_FUNCTIONS } from "./owner";
import { buildForeignAgentCheckSettings, FOREIGN_AGENT_CHECK_SCRIPT } from "./ownership";
import { QUORUM_CHECK_FUNCTIONS } from "./quorum";

/**
 * Rollout phase that the apply script runs: prepare an adoption, start a stopped server, or update one node in the
 * rolling restart.
 */
export type ApplyMode = "prepare" | "start" | "turn";

/** Timeouts and intervals of the apply script. */
export interface ApplyTimings {
  /**
   * How long to wait for the other servers to become healthy before refusing a restart.
   * @default 3 min: a server that has just joined becomes a voter after about 1 min
   */
  readonly peerWait: Duration;
  /**
   * How long to wait for the cluster to become healthy after a restart.
   * @default 6 min: a replacement machine waits more than 2 min for gossip to release its predecessor's name
   */
  readonly settleWait: Duration;
  /**
   * How long to wait for a started agent's first response.
   * @default 90 s: the agent first runs its fingerprinters, including Docker's
   */
  readonly answerWait: Duration;
  /**
   * How long the cluster must stay healthy after a restart.
   * @default 10 s: autopilot's server_stabilization_time, after which a server becomes a voter again
   */
  readonly stable: Duration;
  /**
   * How long to wait for the Consul agent to find a leader, and for Nomad's health check in Consul to pass.
   * @default 1 min: six join attempts, or six check intervals
   */
  readonly consulWait: Duration;
  /** Interval between health checks. @default 2 s: each check makes three requests, a negligible load for a server */
  readonly poll: Duration;
  /**
   * How long an adopted cluster has to become healthy under the platform's Nomad agents before the adoption is rolled
   * back.
   * @default 60 s, so that the original agents run again within 90 s
   */
  readonly switchWait?: Duration;
  /**
   * During adoption, how long a server waits for the other servers to stop their original Nomad agents before it
   * restores its own.
   * @default 15 s, because the original cluster's leader marks a client down after 20 s without a heartbeat
   */
  readonly switchGrace?: Duration;
}

export const APPLY_TIMINGS: ApplyTimings = {
  peerWait: Duration.minutes(3),
  settleWait: Duration.minutes(6),
  answerWait: Duration.seconds(90),
  stable: Duration.seconds(10),
  consulWait: Duration.minutes(1),
  poll: Duration.seconds(2),
};

function formatListFunction(name: string, lines: readonly string[]): string {
  return lines.length === 0 ? `${name}() { :; }` : `${name}() {\n  cat ${hereDocument("END", lines.join("\n"))}\n}`;
}

/** Formats each setting as a quoted shell assignment. */
export function formatSettings(settings: Readonly<Record<string, string>>): string[] {
  return Object.entries(settings).map(([name, value]) => `${name}=${quoteShellWord(value)}`);
}

/** Returns the first lines of the apply script. Terraform appends the node's settings and APPLY_SCRIPT_BODY. */
export function renderApplyScriptHeader(mode: ApplyMode): string {
  return `#!/bin/sh\nset -eu\nmode=${mode}`;
}

/**
 * Returns the node-specific part of the apply script: its variables, and the shell functions `others` (lists the other
 * servers) and `volumes` (lists the host volume directories).
 * @param nodes all nodes of the cluster
 * @param root prefix of every path on the node, for tests.
 * @default ""
 */
export function renderApplyScriptVariables(
  env: Environment,
  node: ClusterNode,
  nodes: readonly ClusterNode[],
  timings: ApplyTimings = APPLY_TIMINGS,
  root = "",
): string {
  const nomad = nomadPaths(env);
  const consul = consulPaths(env);
  const { credentials } = env.images.registry;
  const settings: Readonly<Record<string, string>> = {
    node: node.name,
    address: node.address,
    servers: `${nodes.length}`,
    staging: `${root ? `${root}/` : ""}${BUNDLE_UPLOAD_DIR}`,
    programs: root + NODE_BIN_DIR,
    cache: root + PROGRAM_CACHE,
    ...buildOwnerSettings(env, root),
    ...buildForeignAgentCheckSettings(env, root, node.name),
    ...adoptionSettings(env, node.name, root),
    ...(env.nomad.adopt && {
      watchdog_unit: `${root}${SYSTEMD_UNIT_DIR}/${WATCHDOG_UNIT}`,
      switch_wait: `${timings.switchWait?.seconds ?? 60}`,
      switch_grace: `${timings.switchGrace?.seconds ?? 15}`,
      stray_config:
        credentials.delivery === "node-file" && posix.dirname(credentials.path) === env.nomad.configDir
          ? root + credentials.path
          : "",
      drop_ins: `${root}${nomad.unit}.d`,
      docker_settings: Object.entries(dockerSettings(env))
        .map(([key, block]) => `${key} ${JSON.stringify([block])}`)
        .join("\n"),
    }),
    ca_file: root + nomad.ca,
    nomad_certificate: root + nomad.certificate,
    nomad_key: root + nomad.key,
    nomad_config: root + nomad.config,
    nomad_data: root + env.nomad.dataDir,
    nomad_version: env.versions.nomad.version,
    nomad_url: env.versions.nomad.url,
    nomad_sha256: env.versions.nomad.sha256,
    consul_user: CONSUL_USER,
    consul_data: root + env.consul.dataDir,
    consul_version: env.versions.consul.version,
    consul_url: env.versions.consul.url,
    consul_sha256: env.versions.consul.sha256,
    gossip_key_file: root + env.consul.gossipKeyFile,
    gossip_key_copy_command: formatGossipKeyCopyCommand(root + env.consul.gossipKeyFile),
    gossip_config: root + consul.gossip,
    consul_ca_file: env.consul.address.startsWith("https:") ? root + env.consul.caFile : "",
    consul_ca_copy: root + consul.ca,
    egress_program: root + EGRESS_PROGRAM,
    egress_unit: root + EGRESS_UNIT,
    tailscaled_drop_in: `${root}${SYSTEMD_UNIT_DIR}/tailscaled.service.d/10-gvfx-priority.conf`,
    tailscale_version: node.role === "witness" && env.vultr.enabled ? env.versions.tailscale : "",
    platform_services: PLATFORM_SERVICES.join(" "),
    http_port: `${CLUSTER_PORTS.nomadHttp}`,
    rpc_port: `${CLUSTER_PORTS.nomadRpc}`,
    nomad_service: NOMAD_SERVER_SERVICE,
    nomad_secrets: root + nomad.secrets,
    consul_http_port: `${CLUSTER_PORTS.consulHttp}`,
    peer_wait: `${timings.peerWait.seconds}`,
    settle_wait: `${timings.settleWait.seconds}`,
    answer_wait: `${timings.answerWait.seconds}`,
    consul_wait: `${timings.consulWait.seconds}`,
    stable: `${timings.stable.seconds}`,
    poll: `${timings.poll.seconds}`,
  };
  return [
    ...formatSettings(settings),
    formatListFunction(
      "others",
      nodes.filter((n) => n.name !== node.name).map((n) => `${n.name} ${n.address}`),
    ),
    node.role === "app" ? formatVolumesFunction(env, root + node.spec.volumesRoot) : formatListFunction("volumes", []),
  ].join("\n");
}

/** Defines `volumes`, which lists the platform's volume directories. It first creates those of the services. */
function formatVolumesFunction(env: Environment, volumesRoot: string): string {
  const platform = VOLUME_JOBS.map((job) => volumeFolder(volumesRoot, hostVolume(job)));
  const services = listServiceVolumeFolders(env, volumesRoot);
  if (services.length === 0) return formatListFunction("volumes", platform);
  const create = loadShellScript("constructs/cluster/apply/service-volumes.sh", {
    PARENT: volumeFolder(volumesRoot, SERVICE_VOLUMES_FOLDER),
    FOLDERS: services,
    POSTGRES_VOLUME: volumeFolder(volumesRoot, hostVolume(JOBS.postgres)),
    NOT_RESTORED_FILE,
  });
  return create + formatListFunction("platform_volumes", platform);
}

/** Shell fragment that defines `say` and `fail`, and re-executes the script as root. Requires `$node`. */
export const RUN_AS_ROOT_SCRIPT = loadShellScript("constructs/cluster/apply/as-root.sh");

const TEMP_DIRECTORY_SETUP = String.raw`
work=$(mktemp -d)
bundle=$staging/bundle
trap 'rm -rf "$work" "$bundle" "$staging"-folder-*.sh' EXIT
trap 'exit 1' HUP INT TERM
`;

/**
 * Last part of the script that installs a node's configuration. It runs in one of three modes:
 * - `prepare` (adoption only) does all the work that is possible while the existing Nomad agent runs, so that all three
 *   agents can then be replaced within seconds.
 * - `start` replaces an adopted node's agent, and immediately starts a server that is down or has never joined a
 *   cluster. Starting a server cannot break quorum, and the first start of all three would otherwise wait forever.
 * - `turn` applies every other change, one node at a time, and requires a healthy cluster before and after.
 */
const APPLY_MAIN_SCRIPT = loadShellScript("constructs/cluster/apply/main.sh");

/** The part of the apply script that is the same on every node. */
export const APPLY_SCRIPT_BODY = [
  RUN_AS_ROOT_SCRIPT,
  TEMP_DIRECTORY_SETUP,
  FOREIGN_AGENT_CHECK_SCRIPT,
  OWNER_FUNCTIONS,
  INSTALL_PROGRAMS,
  BUNDLE_INSTALL_FUNCTIONS,
  QUORUM_CHECK_FUNCTIONS,
  loadShellScript("constructs/cluster/apply/jobs.sh"),
  loadShellScript("constructs/cluster/apply/tailscale.sh"),
  CONSUL_APPLY_FUNCTIONS,
  ADOPTION_SURVEY_SCRIPT,
  ADOPTION_CHECK_FUNCTION,
  AGENT_TAKEOVER_FUNCTIONS,
  APPLY_MAIN_SCRIPT,
].join("");
