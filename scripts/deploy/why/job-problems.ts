/** Describes what keeps a job from running right now, for `gvfx why` and for a deploy that waits for the job. */
import { errorMessage } from "../../command/format";
import { createCommandHints } from "../../systems/connect";
import type { Connection } from "../../systems/connection";
import type { NomadApi } from "../../systems/nomad/api";
import { findFailingTasks, type FailingTask } from "../../systems/nomad/failing-tasks";
import { findPlacementFailures } from "../../systems/nomad/placement-failures";
import { redactRecognizedSecrets } from "../diff/secrets";
import { readCrashOutput } from "./crash-output";
import { quoteValue } from "../../command/plain-text";

interface JobProblem {
  /** Identifies the problem across polls, so that it is reported only once. */
  readonly id: string;
  /** Describes the job's problem for the operator. For a crash, reads the task's last log lines. */
  describe(): Promise<string>;
}

/**
 * Returns a job's crash loops, failed starts and failed placements.
 * @param nomad needs only `read-job`; `connection` provides the credentials for logs
 * @param since ignore task failures before this time, in epoch milliseconds
 */
export async function findJobProblems(
  nomad: NomadApi,
  connection: Connection,
  job: string,
  since?: number,
): Promise<JobProblem[]> {
  const allocations = await nomad.allocations(job);
  const tasks = findFailingTasks(allocations, Date.now(), since);
  const placements = await findPlacementFailures(nomad, job, allocations);
  const { status } = createCommandHints(connection.env);
  return [
    ...tasks.map((task) => ({
      id: `${job} ${task.version} ${task.task} ${task.kind}`,
      describe: () => describeTask(connection, job, task),
    })),
    ...placements.map(({ group, cause, isExhausted }) => ({
      id: `${job} ${group} ${cause}`,
      describe: async () =>
        `${job}: task group ${group} cannot be placed: ${quoteValue(cause)}\n` +
        (isExhausted
          ? "  Fix: free what is exhausted, or lower the job's resources"
          : `  Fix: restore the node that the job needs, or make it eligible. List the nodes: ${status}`),
    })),
  ];
}

async function describeTask(connection: Connection, id: string, failing: FailingTask): Promise<string> {
  const { kind, version, task, node, allocation } = failing;
  const hints = createCommandHints(connection.env);
  const cause = redactRecognizedSecrets(failing.cause);
  const what = kind === "crash" ? "crashes repeatedly" : "cannot start";
  const heading = `${id} version ${version}: task ${task} ${what} on ${node} (allocation ${allocation.slice(0, 8)})\n  ${quoteValue(cause)}`;
  if (/failed to pull/i.test(cause))
    return `${heading}\n  Fix: check that the registry has the image, and that ${node} can reach it and log in`;
  if (kind === "start")
    return `${heading}\n  Fix: correct that cause. The agent's log: ${hints.machine(node, "nomad")}`;
  // The id of a periodic job's run is <job>/periodic-<time>.
  const [job] = id.split("/");
  const output = await readCrashOutput(connection, job, failing).then(
    (lines) => lines.map((line) => `  | ${quoteValue(line)}`),
    (error: unknown) => [`  Its output is not shown: ${errorMessage(error).split("\n")[0]}`],
  );
  return [heading, ...output, `  Fix: correct that cause. The full log: ${hints.log(job)}`].join("\n");
}
