/** Suggested commands for a lab. */
import { evaluationCommand, stopCommand } from "../nomad/dead-allocations";
import type { CommandHints } from "../connection";

const UP = "npm run lab";
const GVFX = "npm run gvfx --";

export function labHints(namespace: string): CommandHints {
  return {
    deploy: UP,
    deployStack: () => UP,
    diffStack: () => UP,
    status: `${GVFX} lab status`,
    lease: `GVFX_ENV=lab ${GVFX} lease status`,
    job: (id) => `${GVFX} lab logs ${id}`,
    log: (job) => `${GVFX} lab logs ${job}`,
    allocation: (job) => `${GVFX} lab logs ${job}`,
    evaluation: (job) => `eval "$(npm run -s gvfx -- lab open --env)" && ${evaluationCommand(namespace, job)}`,
    reschedule: (allocation) => `eval "$(npm run -s gvfx -- lab open --env)" && ${stopCommand(namespace, allocation)}`,
    machine: (name, unit) => `${GVFX} lab logs ${name}${unit ? ` --unit ${unit}` : ""}`,
    consul: (name = "consul-1") => `${GVFX} lab logs ${name}`,
    vault: `${GVFX} lab logs openbao`,
    sealed: "docker restart gvfx-lab-openbao",
    configuration: (node) => `${GVFX} lab exec ${node} -- ls -l /etc/nomad.d`,
    onLegacy: (words) => `${GVFX} lab exec legacy -- sh -c '${words}'`,
    vaultName: "OpenBao",
  };
}
