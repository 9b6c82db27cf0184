/** The troubleshooting commands that messages suggest to the operator of a lab. */
import { quoteShellWord } from "../../contracts/shell";
import { jobEvalCommand, allocStopCommand } from "../../scripts/systems/nomad/dead-allocations";
import type { SuggestedCommandLines } from "../../scripts/systems/connection";

const LAB_UP_COMMAND = "npm run lab";
const GVFX_COMMAND = "npm run gvfx --";

export function createLabCommandHints(namespace: string): SuggestedCommandLines {
  return {
    deploy: LAB_UP_COMMAND,
    deployStack: () => LAB_UP_COMMAND,
    diffStack: () => LAB_UP_COMMAND,
    status: `${GVFX_COMMAND} lab status`,
    lease: `GVFX_ENV=lab ${GVFX_COMMAND} lease status`,
    job: (id) => `${GVFX_COMMAND} lab logs ${id}`,
    log: (job) => `${GVFX_COMMAND} lab logs ${job}`,
    allocation: (job) => `${GVFX_COMMAND} lab logs ${job}`,
    evaluation: (job) => `eval "$(npm run -s gvfx -- lab open --env)" && ${jobEvalCommand(namespace, job)}`,
    reschedule: (allocation) =>
      `eval "$(npm run -s gvfx -- lab open --env)" && ${allocStopCommand(namespace, allocation)}`,
    machine: (name, unit) => `${GVFX_COMMAND} lab logs ${name}${unit ? ` --unit ${unit}` : ""}`,
    consul: (name = "consul-1") => `${GVFX_COMMAND} lab logs ${name}`,
    vault: `${GVFX_COMMAND} lab logs openbao`,
    sealed: "docker restart gvfx-lab-openbao",
    configuration: (node) => `${GVFX_COMMAND} lab exec ${node} -- ls -l /etc/nomad.d`,
    onLegacy: (words) => `${GVFX_COMMAND} lab exec legacy -- sh -c ${quoteShellWord(words)}`,
    vaultName: "OpenBao",
  };
}
