/** Suggested commands for a real environment. */
import { quoted } from "../../../contracts/shell";
import type { Environment } from "../../../environments/schema";
import { gvfxFor } from "../../command/invocation";
import { evaluationCommand, stopCommand } from "../nomad/dead-allocations";
import type { CommandHints } from "../connection";

export function operatorHints(env: Environment): CommandHints {
  const gvfx = gvfxFor(env.name);
  const { namespace, configDir } = env.nomad;
  const on = (name: string, command: string): string => {
    const node = env.nodes.find((one) => one.name === name);
    if (!node) return `${gvfx} doctor`;
    const { user, host = node.tailnetAddress, port } = node.ssh;
    return `ssh -p ${port} ${user}@${host} ${command}`;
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
    allocation: (_job, id) => `nomad alloc logs -stderr -namespace ${namespace} ${id.slice(0, 8)}`,
    evaluation: (job) => evaluationCommand(namespace, job),
    reschedule: (allocation) => stopCommand(namespace, allocation),
    machine: (name, unit = "nomad") => on(name, `sudo journalctl --unit ${unit} --lines 100`),
    consul: () => `${gvfx} doctor`,
    vault: `${gvfx} doctor`,
    sealed: "docs/runbooks/vault-sealed.md",
    configuration: (node) => on(node, `ls -l ${configDir}`),
    onLegacy: (words) => `ssh -p ${ssh.port} ${ssh.user}@${ssh.host ?? tailnetAddress} ${quoted(words)}`,
    vaultName: "Vault",
  };
}
