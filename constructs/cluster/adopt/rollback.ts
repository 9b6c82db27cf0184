/**
 * The rollback script that adoption installs on each node, and the shell function with which both adoption and rollback
 * stop a Nomad agent.
 */
import { CLUSTER_PORTS } from "../../../contracts/services";
import { shellCode } from "../../../contracts/shell";
import { loadShellScript } from "../../shell-script";

/**
 * Comment that marks the /etc/hosts entry for Nomad's JWKS host name, so that the entry can be found and removed.
 * Nomad's systemd unit adds the entry where `needsJwksHostsEntry` is true.
 */
export const JWKS_HOSTS_ENTRY_COMMENT = "# gvfx-jwks";

/**
 * Defines the shell function `kill_agent UNIT`, which stops a Nomad agent with SIGKILL. A normal stop could also kill
 * the tasks (systemd's default KillMode), or drain the node and leave the cluster (leave_on_interrupt). Nomad's state
 * survives SIGKILL, and the next agent reattaches to the tasks.
 */
export const KILL_AGENT = loadShellScript("constructs/cluster/adopt/kill-agent.sh");

/**
 * Body of the idempotent script that restores the Nomad agent that a node ran before adoption. The script's variables
 * are prepended when it is installed on the node.
 */
export const ROLLBACK = loadShellScript("constructs/cluster/adopt/rollback.sh", {
  KILL_AGENT: shellCode(KILL_AGENT),
  HOSTS_MARK: JWKS_HOSTS_ENTRY_COMMENT,
  HTTP_PORT: CLUSTER_PORTS.nomadHttp,
});
