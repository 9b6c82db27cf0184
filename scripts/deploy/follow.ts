/** How a job's deployment goes, as Nomad sees it, while Terraform waits for its end. */
import type { NomadApi } from "../systems/nomad/api";
import type { Deployment } from "../systems/nomad/schemas";

/** Long enough that three servers are not asked without end, short enough that a person sees it move. */
const LOOK_EVERY_MS = 2_000;

export interface Following {
  /** Ends the looks. */
  stop(): void;
}

/**
 * Says each job's deployment when it has changed. What cannot be read is not said: Terraform tells the end.
 * @param began milliseconds since 1970; an older deployment is another deploy's
 */
export function followDeployments(
  nomad: NomadApi,
  jobs: readonly string[],
  began: number,
  say: (line: string) => void,
  every = LOOK_EVERY_MS,
): Following {
  const last = new Map<string, string>();
  const look = async (job: string): Promise<void> => {
    const deployment = await nomad.latestDeployment(job);
    if (!deployment || (deployment.CreateTime ?? Infinity) / 1e6 < began) return;
    const words = formatProgress(deployment);
    if (last.get(job) !== words) say(`${job}: ${words}`);
    last.set(job, words);
  };
  const timer = setInterval(() => void Promise.allSettled(jobs.map(look)), every);
  return { stop: () => clearInterval(timer) };
}

/** "1 of 2 healthy, a canary first: Deployment is running". */
function formatProgress({ StatusDescription, TaskGroups }: Deployment): string {
  const groups = Object.values(TaskGroups ?? {}).map(
    ({ DesiredCanaries, Promoted, DesiredTotal, HealthyAllocs, UnhealthyAllocs }) => {
      const canary = DesiredCanaries > 0 && !Promoted;
      return `${canary ? `canary ${HealthyAllocs} of ${DesiredCanaries}` : `${HealthyAllocs} of ${DesiredTotal}`} healthy${UnhealthyAllocs > 0 ? `, ${UnhealthyAllocs} unhealthy` : ""}`;
    },
  );
  return `${groups.join("; ")} (${StatusDescription})`;
}
