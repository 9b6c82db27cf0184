/** The guardrails for static ports. Nomad would accept a job that nobody can reach, or that it can never place. */
import { listFixedPorts } from "../../contracts/fixed-ports";
import { mapNodePorts } from "../../environments/schema/service-ports";
import type { JobRule, UnvalidatedGroup, UnvalidatedJob } from "./rule";

function listStaticPorts({ TaskGroups = [] }: UnvalidatedJob): number[] {
  type WithNetworks = Pick<UnvalidatedGroup, "Networks">;
  return TaskGroups.flatMap((group) => [group, ...(group.Tasks ?? []).map((task) => task.Resources as WithNetworks)])
    .flatMap((owner) => owner?.Networks ?? [])
    .flatMap(({ ReservedPorts = [] }) => ReservedPorts.flatMap(({ Value }) => Value ?? []));
}

export const providedPortsRule: JobRule = {
  id: "provided-ports",
  rule: "A static port is one that the environment grants on the tailnet and guards against the LAN",
  waivable: true,
  defects: ["a static port that the environment lacks", "a static port in a task's resources"],
  check(job, _secrets, environment) {
    if (!environment) return [];
    const provided: readonly number[] = listFixedPorts(environment).map(({ port }) => port);
    return listStaticPorts(job)
      .filter((port) => !provided.includes(port))
      .map(
        (port) =>
          `nothing in the environment provides the static port ${port}, so no tailnet grant says who reaches it. ` +
          "Fix: use a dynamic port, or set the port in the environment file, as a block of services does",
      );
  },
};

export const distinctPortsRule: JobRule = {
  id: "distinct-ports",
  rule: "A static port is used by one job, and by nothing else on the nodes",
  waivable: true,
  defects: ["the port of another job of the platform", "the port of a node's agent", "one static port twice"],
  check(job, _secrets, environment, others = []) {
    const users = environment ? mapNodePorts(environment) : new Map<number, string>();
    const fixed = environment ? listFixedPorts(environment) : [];
    return listStaticPorts(job).flatMap((port, at, all) => {
      const owner =
        fixed.find((it) => it.port === port)?.job ??
        users.get(port) ??
        others.find((other) => other.ID !== job.ID && listStaticPorts(other).includes(port))?.ID;
      const rival = all.indexOf(port) < at ? "another of its own ports" : owner === job.ID ? undefined : owner;
      return rival
        ? `the static port ${port} is also used by ${rival}: on one node, only one of them could start. Fix: use another port`
        : [];
    });
  },
};
