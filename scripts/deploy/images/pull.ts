/**
 * Pulls images onto the app nodes with a temporary Nomad job, so that no deployment waits for a registry.
 *
 * A job uses the nodes' own registry credentials, and needs no SSH.
 */
import type { ApiJob } from "../../../constructs/nomad/api";
import { ProblemError } from "../../../contracts/problem";
import { Duration } from "../../../contracts/units";
import { pollUntil, type PollOptions } from "../../command/poll";
import type { NomadApi } from "../../systems/nomad/api";
import { formatTaskEvent, type AllocationListEntry } from "../../systems/nomad/schemas";

/** Timeout for Nomad to place the image pull job, which normally takes seconds. */
const PLACEMENT_TIMEOUT = Duration.minutes(1);
const POLL_INTERVAL = Duration.seconds(1);

interface PullOptions extends Pick<PollOptions, "signal" | "clock"> {
  /** Names of the app nodes. */
  readonly nodes: readonly string[];
  readonly report: (line: string) => void;
}

/**
 * Runs the image pull job until every available node has its images. If this process dies, the job ends by itself.
 * @returns a warning for each node that is down or drained
 * @throws ProblemError if a pull fails
 */
export async function pullImages(
  nomad: Pick<NomadApi, "evaluation" | "allocations" | "registerJob" | "purgeJob">,
  job: ApiJob,
  { nodes, report, ...polling }: PullOptions,
): Promise<string[]> {
  const poll = <T>(read: () => Promise<T>, isDone: (result: T) => boolean, ms: number): Promise<T> =>
    pollUntil(read, isDone, { ...polling, ms, everyMs: POLL_INTERVAL.milliseconds });
  const isComplete = ({ ClientStatus }: AllocationListEntry): boolean => ClientStatus === "complete";
  const hasFailed = ({ ClientStatus }: AllocationListEntry): boolean =>
    !["pending", "running", "complete"].includes(ClientStatus);
  const readPulls = async (): Promise<AllocationListEntry[]> => {
    const pulls = await nomad.allocations(job.ID);
    const open = pulls.filter((pull) => !isComplete(pull));
    report([`${pulls.length - open.length} of ${pulls.length} pulled`, ...open.map(formatPull)].join("; "));
    return pulls;
  };
  try {
    const id = await nomad.registerJob(job);
    const evaluation = await poll(
      () => nomad.evaluation(id),
      ({ Status }) => Status !== "pending",
      PLACEMENT_TIMEOUT.milliseconds,
    );
    if (evaluation.Status !== "complete")
      throw createPullError(`Nomad's evaluation of ${job.ID} is ${evaluation.Status}`);
    if (Object.values(evaluation.FailedTGAllocs ?? {}).some(({ NodesExhausted }) => NodesExhausted > 0))
      throw createPullError("a node has no unreserved CPU or memory");
    // Nomad ends a pull that stalls for two minutes, or exceeds the job's timeout.
    const pulls = await poll(readPulls, (all) => all.every(isComplete) || all.some(hasFailed), Infinity);
    if (pulls.length === 0) throw createPullError("no app node is ready and eligible");
    if (pulls.some(hasFailed)) throw createPullError(pulls.filter(hasFailed).map(formatPull).join("; "));
    return nodes
      .filter((node) => !pulls.some(({ NodeName }) => NodeName === node))
      .map(
        (node) => `${node} is down or drained, so it has not pulled the images. It does within an hour of its return`,
      );
  } finally {
    // Ignore a failed purge: Nomad eventually garbage-collects the finished job.
    await nomad.purgeJob(job.ID).catch(() => undefined);
  }
}

function formatPull({ TaskGroup, NodeName, ClientStatus, TaskStates }: AllocationListEntry): string {
  const events = Object.values(TaskStates ?? {}).flatMap(({ Events }) => Events ?? []);
  const event = events.findLast(({ Type }) => Type.startsWith("Driver") || Type === "Terminated");
  return `${TaskGroup} on ${NodeName}: ${event && ClientStatus !== "lost" ? formatTaskEvent(event) : ClientStatus}`;
}

function createPullError(cause: string): ProblemError {
  return new ProblemError(
    "pull-failed",
    { cause },
    `the nodes could not pull the images: ${cause}\nThe deploy was not started.\n` +
      "Fix: check their disk space and access to the registry with gvfx doctor, and run the command again",
  );
}
