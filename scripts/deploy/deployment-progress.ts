/** Prints the progress of Nomad deployments while Terraform waits for them to finish. */
import type { NomadApi } from "../systems/nomad/api";
import type { NomadDeploymentResponse } from "../systems/nomad/schemas";

/**
 * Interval between deployment status requests: long enough to keep the load on the three Nomad servers low, and short
 * enough for the operator to see progress.
 */
const POLL_INTERVAL_MS = 2_000;

export interface DeploymentWatcher {
  /** Stops polling. */
  stop(): void;
}

/**
 * Polls each job's latest deployment, and prints its progress when it changes. Read errors are ignored, because
 * Terraform reports the final result.
 * @param began start of this deploy, in Unix milliseconds. Older deployments are ignored.
 */
export function followDeployments(
  nomad: NomadApi,
  jobs: readonly string[],
  began: number,
  say: (line: string) => void,
  every = POLL_INTERVAL_MS,
): DeploymentWatcher {
  const last = new Map<string, string>();
  const poll = async (job: string): Promise<void> => {
    const deployment = await nomad.latestDeployment(job);
    if (!deployment || (deployment.CreateTime ?? Infinity) / 1e6 < began) return;
    const words = formatProgress(deployment);
    if (last.get(job) !== words) say(`${job}: ${words}`);
    last.set(job, words);
  };
  const timer = setInterval(() => void Promise.allSettled(jobs.map(poll)), every);
  return { stop: () => clearInterval(timer) };
}

/** Formats a deployment's progress, such as "1 of 2 healthy (Deployment is running)". */
function formatProgress({ StatusDescription, TaskGroups }: NomadDeploymentResponse): string {
  const groups = Object.values(TaskGroups ?? {}).map(
    ({ DesiredCanaries, Promoted, DesiredTotal, HealthyAllocs, UnhealthyAllocs }) => {
      const canary = DesiredCanaries > 0 && !Promoted;
      return (
        `${canary ? `canary ${HealthyAllocs} of ${DesiredCanaries}` : `${HealthyAllocs} of ${DesiredTotal}`} ` +
        `healthy${UnhealthyAllocs > 0 ? `, ${UnhealthyAllocs} unhealthy` : ""}`
      );
    },
  );
  return `${groups.join("; ")} (${StatusDescription})`;
}
