/** Shortens the deployments of a rollback, whose images need not prove themselves for Nomad's `min_healthy_time`. */
import { JOBS } from "../../contracts/services";
import { Duration } from "../../contracts/units";
import { errorMessage } from "../command/format";
import { pollUntil, type PollOptions } from "../command/poll";
import type { ConsulCluster } from "../systems/consul/cluster";
import { selectHealthyAllocations } from "../systems/consul/healthy-allocations";
import type { NomadApi } from "../systems/nomad/api";

/** The jobs whose old replicas serve until the new ones are healthy. */
const CANARY_JOBS = [JOBS.api, JOBS.frontend, JOBS.rlService];
/** Time for the gateways to discover a replica: they query Consul every second, and keep the answer for one more. */
const GATEWAY_DISCOVERY = Duration.seconds(2);
const POLL_INTERVAL = Duration.ms(250);

export interface PromotionClients {
  readonly nomad: Pick<NomadApi, "latestDeployment" | "allocations" | "markHealthy">;
  readonly consul: Pick<ConsulCluster, "serviceInstances">;
}

interface PromotionOptions extends Pick<PollOptions, "clock"> {
  readonly connect: () => PromotionClients;
  /** Receives the first error. No error fails the apply, which then takes its usual time. */
  readonly warn: (text: string) => void;
}

/**
 * Runs an apply, and marks each replica that it starts as healthy once its check has passed and the gateways know it.
 * Nomad then promotes the deployment. The jobs are not edited, so they stay as Terraform planned them.
 */
export async function withEarlyPromotion(options: PromotionOptions, apply: () => Promise<void>): Promise<void> {
  const stopping = new AbortController();
  const { signal } = stopping;
  let warned = false;
  const warnOnce = (error: unknown): void => {
    if (warned || signal.aborted) return;
    warned = true;
    options.warn(`Warning: the rollback may take as long as a release: ${errorMessage(error).split("\n")[0]}`);
  };
  const startPromoting = async (job: string): Promise<void> => {
    const clients = options.connect();
    const promote = createPromoter(clients, job, (await clients.nomad.latestDeployment(job))?.ID, options.clock);
    const polling = { ms: Infinity, everyMs: POLL_INTERVAL.milliseconds, signal, clock: options.clock };
    void pollUntil(
      () => promote().catch(warnOnce),
      () => signal.aborted,
      polling,
    ).catch(warnOnce);
  };
  await Promise.all(CANARY_JOBS.map((job) => startPromoting(job).catch(warnOnce)));
  await apply().finally(() => stopping.abort());
}

/** @param earlier the job's deployment from before the apply, which may be the faulty release's and still running */
function createPromoter(
  { nomad, consul }: PromotionClients,
  job: string,
  earlier: string | undefined,
  clock: PollOptions["clock"],
): () => Promise<void> {
  let passingSince = new Map<string, number>();
  return async () => {
    const deployment = await nomad.latestDeployment(job);
    if (deployment?.Status !== "running" || deployment.ID === earlier) return;
    const starting = (await nomad.allocations(job)).filter(
      (it) =>
        it.JobVersion === deployment.JobVersion &&
        it.DesiredStatus === "run" &&
        it.ClientStatus === "running" &&
        typeof it.DeploymentStatus?.Healthy !== "boolean",
    );
    const passing = await selectHealthyAllocations(
      starting.map(({ ID }) => ({ id: ID, job })),
      consul,
    );
    const now = Number(clock?.now() ?? performance.now());
    passingSince = new Map(passing.map(({ id }) => [id, passingSince.get(id) ?? now]));
    const ready = [...passingSince].filter(([, since]) => now - since >= GATEWAY_DISCOVERY.milliseconds);
    if (ready.length > 0)
      await nomad.markHealthy(
        deployment.ID,
        ready.map(([id]) => id),
      );
  };
}
