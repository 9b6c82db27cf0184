/** Resolves command-line names to fault targets: a machine, a group of machines, the Nomad quorum, or a job. */
import type { JobName } from "../../../contracts/services";
import type { LabMachineDefinition } from "../../systems/machines";
import { listKnownJobs, resolveJobName, type JobSections } from "../../../scripts/systems/nomad/job-names";

export type FaultTarget =
  | { readonly kind: "machine"; readonly name: string; readonly machine: LabMachineDefinition }
  | { readonly kind: "nomad-servers"; readonly name: string }
  | { readonly kind: "job"; readonly name: JobName };

/** Target name for all three Consul servers. */
export const CONSUL_SERVERS_TARGET = "consul";
/** Target name for the traffic between the Nomad servers. Their machines and clients keep running. */
export const NOMAD_SERVERS_TARGET = "nomad-servers";

/** Resolves names to fault targets. @throws Error that lists the valid names, when a name is unknown */
export function resolveFaultTargets(
  names: readonly string[],
  machines: readonly LabMachineDefinition[],
  env: JobSections = {},
): FaultTarget[] {
  const unknown: string[] = [];
  const targets = names.flatMap((name): FaultTarget[] => {
    const machine = machines.find((candidate) => candidate.name === name);
    if (machine) return [{ kind: "machine", name, machine }];
    if (name === CONSUL_SERVERS_TARGET)
      return machines
        .filter(({ role }) => role === "consul")
        .map((server) => ({ kind: "machine", name: server.name, machine: server }));
    if (name === NOMAD_SERVERS_TARGET) return [{ kind: "nomad-servers", name }];
    const job = resolveJobName(name, env);
    if (job) return [{ kind: "job", name: job }];
    unknown.push(name);
    return [];
  });
  if (unknown.length > 0)
    throw new Error(
      `nothing in the lab is named ${unknown.join(", ")}, and nothing was done. ` +
        `Machines: ${machines.map(({ name }) => name).join(", ")}. ` +
        `Groups: ${CONSUL_SERVERS_TARGET}, ${NOMAD_SERVERS_TARGET}. ` +
        `Jobs: ${listKnownJobs(env).join(", ")}`,
    );
  return targets.filter((target, index) => targets.findIndex(({ name }) => name === target.name) === index);
}
