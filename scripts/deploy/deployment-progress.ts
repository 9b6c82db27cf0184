/** Prints the progress and the problems of Nomad deployments while Terraform waits for them to finish. */
import { setMaxListeners } from "node:events";
import { setTimeout as pause } from "node:timers/promises";
import type { Connection } from "../systems/connection";
import type { NomadApi } from "../systems/nomad/api";
import type { NomadDeploymentResponse } from "../systems/nomad/schemas";
import { findJobProblems } from "./why/job-problems";

/**
 * Interval between deployment status requests: long enough to keep the load on the three Nomad servers low, and short
 * enough for the operator to see progress.
 */
const POLL_INTERVAL_MS = 2_000;
/** Interval between checks for failing tasks and placements, whose responses are larger. */
const PROBLEM_INTERVAL_MS = 5_000;

interface DeploymentOutput {
  /** Receives progress messages, which a live display may overwrite or skip. */
  readonly say: (line: string) => void;
  /** Receives each problem once. It must be shown immediately. */
  readonly warn: (text: string) => void;
}

interface DeploymentWatcher {
  /** Stops polling. */
  stop(): void;
}

/**
 * Polls each job, and prints the changes of its deployment and the problems of its tasks. Ignores what happened before
 * the call. Read errors are ignored, because Terraform reports the final result.
 */
export function followDeployments(
  nomad: NomadApi,
  connection: Connection,
  jobs: readonly string[],
  { say, warn }: DeploymentOutput,
): DeploymentWatcher {
  const began = Date.now();
  const stopping = new AbortController();
  const { signal } = stopping;
  // Lift Node's limit of ten listeners before a warning: each job adds two abort listeners.
  setMaxListeners(0, signal);
  const progress = new Map<string, string>();
  const reported = new Set<string>();

  const reportProgress = async (job: string): Promise<void> => {
    const deployment = await nomad.latestDeployment(job);
    if (signal.aborted || !deployment || (deployment.CreateTime ?? Infinity) / 1e6 < began) return;
    const words = formatProgress(deployment);
    if (progress.get(job) !== words) say(`${job}: ${words}`);
    progress.set(job, words);
  };
  const reportProblems = async (job: string): Promise<void> => {
    for (const { id, describe } of await findJobProblems(nomad, connection, job, began)) {
      if (!reported.has(id)) warn(await describe());
      reported.add(id);
    }
  };
  // Each poll waits for the previous one, so that requests to a slow server do not pile up.
  const poll = async (everyMs: number, report: () => Promise<void>): Promise<void> => {
    while (await pause(everyMs, true, { signal }).catch(() => false)) await report().catch(() => undefined);
  };
  for (const job of jobs) {
    void poll(POLL_INTERVAL_MS, () => reportProgress(job));
    void poll(PROBLEM_INTERVAL_MS, () => reportProblems(job));
  }
  return { stop: () => stopping.abort() };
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
