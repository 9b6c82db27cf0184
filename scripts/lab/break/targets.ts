/** Resolves command-line names to fault targets: a machine, a group of machines, the Nomad quorum, or a job. */
import { JOBS, type JobName } from "../../../contracts/services";
import type { Machine } from "../../systems/lab/machines";
import { jobNamed } from "../../health/inside/tasks";

export type Target =
  | { readonly kind: "machine"; readonly name: string; readonly machine: Machine }
  | { readonly kind: "nomad-servers"; readonly name: string }
  | { readonly kind: "job"; readonly name: JobName };

/** Target name for all three Consul servers. */
export const CONSUL = "consul";
/** Target name for the traffic between the Nomad servers. Their machines and clients keep running. */
export const NOMAD_SERVERS = "nomad-servers";

/** Resolves names to fault targets. @throws Error that lists the valid names, when a name is unknown */
export function targetsOf(names: readonly string[], machines: readonly Machine[]): Target[] {
  const unknown: string[] = [];
  const targets = names.flatMap((name): Target[] => {
    const machine = machines.find((candidate) => candidate.name === name);
    if (machine) return [{ kind: "machine", name, machine }];
    if (name === CONSUL)
      return machines
        .filter(({ role }) => role === "consul")
        .map((server) => ({ kind: "machine", name: server.name, machine: server }));
    if (name === NOMAD_SERVERS) return [{ kind: "nomad-servers", name }];
    const job = jobNamed(name);
    if (job) return [{ kind: "job", name: job }];
    unknown.push(name);
    return [];
  });
  if (unknown.length > 0)
    throw new Error(
      `nothing in the lab is named ${unknown.join(", ")}, and nothing was done. ` +
        `Machines: ${machines.map(({ name }) => name).join(", ")}. ` +
        `Groups: ${CONSUL}, ${NOMAD_SERVERS}. ` +
        `Jobs: ${Object.values(JOBS).join(", ")}`,
    );
  return targets.filter((target, index) => targets.findIndex(({ name }) => name === target.name) === index);
}
