/**
 * File system paths on a node, shared by the code that generates and installs its systemd units and agent
 * configuration.
 */
import type { Environment } from "../../environments/schema";

/** Directory of the executables that the platform installs on a node. */
export const NODE_BIN_DIR = "/usr/local/bin";
/** Directory of the systemd unit files. */
export const SYSTEMD_UNIT_DIR = "/etc/systemd/system";
/** Directory in which the script that configures a node records its last run. Readable only by root. */
export const ROLLOUT_STATE_DIR = "/var/lib/gvfx-rollout";
/** Directory in which adoption stores the former Nomad agent's files and the rollback script. Readable only by root. */
export const ADOPTION_STATE_DIR = "/var/lib/gvfx-adoption";
/**
 * Directory of downloaded Nomad and Consul archives. An operator can place an archive here if the node has no internet
 * access.
 */
export const PROGRAM_CACHE = "/var/cache/gvfx-rollout";
/**
 * Directory to which a node's configuration bundle is uploaded. It is relative to the SSH user's home, so that other
 * users cannot access it.
 */
export const BUNDLE_UPLOAD_DIR = ".gvfx-rollout";

/**
 * Returns the paths of the Nomad agent's files. Its command line names each configuration file, so other files in the
 * directory are never read.
 */
export function nomadPaths({ nomad: { configDir, dataDir } }: Pick<Environment, "nomad">) {
  return {
    config: `${configDir}/agent.json`,
    secrets: `${configDir}/agent-secrets.json`,
    ca: `${configDir}/tls/ca.pem`,
    certificate: `${configDir}/tls/agent.pem`,
    key: `${configDir}/tls/agent-key.pem`,
    /** Nomad's own location for the gossip keyring, which is not configurable. */
    keyring: `${dataDir}/server/serf.keyring`,
    unit: `${SYSTEMD_UNIT_DIR}/nomad.service`,
  };
}

/**
 * Returns the directory for copies of an adopted agent's configuration files. The agent reads them before the
 * platform's files.
 */
export function adoptedConfigDir({ nomad }: Pick<Environment, "nomad">): string {
  return `${nomad.configDir}/adopted`;
}

/** Returns the paths of the Consul agent's files. Its command line names each configuration file. */
export function consulPaths({ consul: { configDir } }: Pick<Environment, "consul">) {
  return {
    config: `${configDir}/agent.json`,
    secrets: `${configDir}/agent-secrets.json`,
    /** Configuration file that the apply script generates on the node from `consul.gossipKeyFile`. */
    gossip: `${configDir}/agent-gossip.json`,
    /** Copy of Consul's CA certificate that the agent's user can read. */
    ca: `${configDir}/agent-ca.pem`,
    unit: `${SYSTEMD_UNIT_DIR}/consul.service`,
  };
}
