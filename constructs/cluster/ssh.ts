/** SSH connection settings for Terraform's provisioners. */
import type { SSHProvisionerConnection } from "cdktf";
import { Duration } from "../../contracts/units";
import type { ClusterNode } from "./node";

/**
 * SSH connection timeout. A new machine responds within a minute of joining the tailnet, and a machine that is down
 * should not block a deploy for long.
 */
const CONNECT_TIMEOUT = Duration.minutes(3);

export interface SshOptions {
  /**
   * Path on the node to which Terraform uploads its script. The script is briefly world-writable, so other users must
   * have no access to the directory.
   */
  readonly scriptPath: string;
  /** Private SSH key. @default the operator's SSH agent, which keeps the key out of the state */
  readonly privateKey?: string;
}

/**
 * Returns a provisioner's SSH connection to a node, with its host key pinned.
 * @throws Error if the node has no host key, because any machine at its address would receive the cluster's keys
 */
export function sshConnection(node: ClusterNode, options: SshOptions): SSHProvisionerConnection {
  const { user, host, port, hostKey } = node.ssh;
  if (!hostKey)
    throw new Error(
      `${node.name} has no SSH host key, so any machine that answers at ${host} would be given the cluster's keys; set ssh.hostKey to the node's /etc/ssh/ssh_host_ecdsa_key.pub`,
    );
  return {
    type: "ssh",
    user,
    host,
    port,
    hostKey,
    scriptPath: options.scriptPath,
    timeout: `${CONNECT_TIMEOUT}`,
    ...(options.privateKey === undefined ? { agent: "true" } : { agent: "false", privateKey: options.privateKey }),
  };
}
