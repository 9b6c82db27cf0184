/** The troubleshooting commands that messages suggest to the operator of real machines. */
import { quoteIfNeeded, sh } from "../../../contracts/shell";
import type { Environment } from "../../../environments/schema";
import { gvfxInvocation } from "../../command/invocation";
import { jobEvalCommand, allocStopCommand } from "../nomad/dead-allocations";
import type { SuggestedCommandLines } from "../connection";

export function createOperatorCommandHints(env: Environment): SuggestedCommandLines {
  const gvfx = gvfxInvocation(env.name);
  const { namespace, configDir } = env.nomad;
  // The command is quoted twice, because the node's shell parses it again.
  const on = (name: string, ...command: readonly string[]): string => {
    const node = env.nodes.find((one) => one.name === name);
    if (!node) return `${gvfx} doctor`;
    const { user, host = node.tailnetAddress, port } = node.ssh;
    return sh`ssh -p ${port} ${user}@${host} ${command.map(quoteIfNeeded)}`;
  };
  const { ssh, tailnetAddress } = env.legacy.host;
  return {
    deploy: `${gvfx} deploy`,
    deployStack: (stack) => `${gvfx} deploy ${stack}`,
    diffStack: (stack) => `${gvfx} diff ${stack}`,
    status: `${gvfx} status`,
    lease: `${gvfx} lease status`,
    job: (id) => `${gvfx} why ${id}`,
    log: (job) => `${gvfx} logs ${job}`,
    allocation: (_job, id, task) =>
      sh`nomad alloc logs -stderr -namespace ${namespace} ${task ? [id.slice(0, 8), task] : id.slice(0, 8)}`,
    evaluation: (job) => jobEvalCommand(namespace, job),
    reschedule: (allocation) => allocStopCommand(namespace, allocation),
    machine: (name, unit = "nomad") => on(name, "sudo", "journalctl", "--unit", unit, "--lines", "100"),
    consul: () => `${gvfx} doctor`,
    vault: `${gvfx} doctor`,
    sealed: "docs/runbooks/vault-sealed.md",
    configuration: (node) => on(node, "ls", "-l", configDir),
    onLegacy: (words) => sh`ssh -p ${ssh.port} ${ssh.user}@${ssh.host ?? tailnetAddress} '${words}'`,
    vaultName: "Vault",
  };
}
