/** Restarts jobs through Nomad's API, and observes them through Consul's health checks and the worker lease. */
import { setTimeout as pause } from "node:timers/promises";
import { listJobConsulServices, SYSTEM_JOBS } from "../../../contracts/services";
import { Duration } from "../../../contracts/units";
import { pollUntil } from "../../command/poll";
import { createWorkerLeaseClients, buildLeaseCommandHints } from "../../worker/lease-access";
import { assessLease } from "../../worker/assess";
import { readLease } from "../../worker/read-lease";
import type { Connection } from "../../systems/connection";
import { createCommandHints } from "../../systems/connect";
import { NomadApi } from "../../systems/nomad/api";
import { forceJobEvaluation } from "../../systems/nomad/dead-allocations";
import { NomadOperatorClient } from "../../systems/nomad/operator";
import type { JobRestarter } from "./rotate";
import { ConsulCluster } from "../../systems/consul/cluster";

/** Timeout for a periodic job's run: long enough for a full backup and its repository check. */
const PERIODIC_RUN_TIMEOUT = Duration.minutes(30);
const STOP_TIMEOUT = Duration.seconds(30);
const POLL_INTERVAL = Duration.seconds(2);

/** Creates a job restarter that uses the operator's tokens. @throws MissingCredential */
export function createJobRestarter(connection: Connection): JobRestarter {
  const nomad = new NomadOperatorClient(connection.nomad("operator"));
  const { addresses, token, transport } = connection.consul();
  const consul = new ConsulCluster(addresses, token, transport);
  const lease = createWorkerLeaseClients(connection);
  const clock = { now: () => performance.now(), wait: async (ms: number) => void (await pause(ms)) };

  const passing = (service: string) =>
    consul.serviceInstances(service, `Consul's health of ${service}`, { passing: true });
  // Waits until Nomad has marked an allocation to be stopped, then forces a job evaluation. Without one, Nomad does not
  // replace a system job's stopped allocation.
  const replaceStopped = async (job: string, allocation: string): Promise<void> => {
    await pollUntil(
      () => nomad.desiredAllocations(job),
      (allocations) => allocations.every(({ id }) => id !== allocation),
      { ms: STOP_TIMEOUT.milliseconds, everyMs: POLL_INTERVAL.milliseconds, clock },
    );
    await forceJobEvaluation(new NomadApi(connection.nomad("operator")), job);
  };
  return {
    async listReplicas(job) {
      const [allocations, registered, ...services] = await Promise.all([
        nomad.desiredAllocations(job),
        nomad.job(job),
        ...listJobConsulServices(job, connection.env).map(passing),
      ]);
      if (!registered || registered.Stop) return [];
      // Match Consul service instances to allocations by id: Nomad includes the allocation's id in the service's id.
      const there = allocations.map(({ id, runs }) => ({
        id,
        healthy: runs && services.every((instances) => instances.some(({ Service }) => Service.ID.includes(id))),
      }));
      const count = SYSTEM_JOBS.includes(job)
        ? there.length
        : registered.TaskGroups.reduce((sum, { Count }) => sum + Count, 0);
      return [
        ...there,
        ...Array.from({ length: Math.max(0, count - there.length) }, () => ({ id: "", healthy: false })),
      ];
    },
    isRunInProgress: async (job) => (await nomad.running()).some((allocation) => allocation.job.startsWith(`${job}/`)),
    async stop(allocation) {
      const job = (await nomad.running()).find(({ id }) => id === allocation)?.job;
      await nomad.stopAllocation(allocation);
      if (SYSTEM_JOBS.some((system) => system === job)) await replaceStopped(job!, allocation);
    },
    leaseHolder: async () =>
      assessLease(await readLease(lease.sources), buildLeaseCommandHints(connection.env)).holder?.worker?.allocation,
    async runNow(job) {
      const run = await nomad.forcePeriodic(job);
      const status = await pollUntil(
        () => nomad.batchStatus(run),
        (now) => now === "complete" || now === "failed",
        { ms: PERIODIC_RUN_TIMEOUT.milliseconds, everyMs: POLL_INTERVAL.milliseconds, clock },
      );
      if (status !== "complete")
        throw new Error(
          `${job} ${status === "failed" ? "failed" : `did not finish within ${PERIODIC_RUN_TIMEOUT}`} (${run}). ` +
            `Its log: ${createCommandHints(connection.env).log(job)}; to run it again: nomad job periodic force ${job}`,
        );
    },
    clock,
  };
}
