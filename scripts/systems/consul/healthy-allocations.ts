/** Tells healthy allocations from starting ones. Nomad reports both as running, so Consul's health checks decide. */
import { listJobConsulServices } from "../../../contracts/services";
import type { ConsulCluster } from "./cluster";

/** Returns the allocations that have a passing instance of each of their job's Consul services. */
export async function selectHealthyAllocations<Allocation extends { readonly id: string; readonly job: string }>(
  allocations: readonly Allocation[],
  consul: Pick<ConsulCluster, "serviceInstances">,
): Promise<Allocation[]> {
  const services = new Set(allocations.flatMap(({ job }) => listJobConsulServices(job)));
  const readPassing = async (name: string) =>
    [name, await consul.serviceInstances(name, `Consul's health of ${name}`, { passing: true })] as const;
  const passing = new Map(await Promise.all([...services].map(readPassing)));
  // Nomad includes the allocation's id in the service's id.
  return allocations.filter(({ id, job }) =>
    listJobConsulServices(job).every((name) => passing.get(name)!.some(({ Service }) => Service.ID.includes(id))),
  );
}
