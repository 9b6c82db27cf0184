/** Collects facts from the nodes and, if needed, from Nomad before a restore is planned. */
import pRetry from "p-retry";
import { DATA_PLANE_JOBS } from "../../../../contracts/services";
import { Duration } from "../../../../contracts/units";
import type { Environment } from "../../../../environments/schema";
import { runScript } from "../../../systems/ssh";
import { isLeaderUnreachable } from "../../../systems/nomad/api";
import type { RestoreClients } from "../restore-access";
import { buildInspectNodeScript, parseNodeFacts } from "./node-facts";
import type { NodeFacts, RestoreFacts, UnreachableNode } from "../types";
import { allowInDryRun } from "../../../command/write-guard";

/**
 * Maximum number of queries while Nomad has no leader. An election takes a few seconds, and starts only once the
 * leader's loss is detected.
 */
const ELECTION_MAX_ATTEMPTS = 10;
const ELECTION_RETRY_DELAY = Duration.seconds(2);

/** Inspects every app node over SSH. A node whose inspection fails is returned as unreachable. */
export function inspectNodes(
  env: Environment,
  access: RestoreClients,
  signal?: AbortSignal,
): Promise<(NodeFacts | UnreachableNode)[]> {
  return Promise.all(
    env.nodes.map(async ({ name, volumesRoot }): Promise<NodeFacts | UnreachableNode> => {
      try {
        return parseNodeFacts(
          name,
          volumesRoot,
          await allowInDryRun("read", () =>
            runScript(access.machine(name), buildInspectNodeScript(volumesRoot, access.references), {
              variables: access.sshVariables,
              signal,
            }),
          ),
        );
      } catch (error) {
        if (signal?.aborted) throw error;
        return { name, silent: error instanceof Error ? error.message : String(error) };
      }
    }),
  );
}

/**
 * Returns the state of the data-plane and app jobs in Nomad, or the reason why it is unknown. Retries during a leader
 * election: just after a node is lost, the servers still forward requests to the lost leader.
 * @param signal aborts the retries with an AbortError
 * @param every delay between attempts.
 * @default 2 s
 */
export async function inspectJobs(
  access: Pick<RestoreClients, "jobs">,
  signal?: AbortSignal,
  every = ELECTION_RETRY_DELAY,
): Promise<NonNullable<RestoreFacts["jobs"]>> {
  return pRetry(() => access.jobs().facts(), {
    retries: ELECTION_MAX_ATTEMPTS - 1,
    shouldRetry: ({ error }) => isLeaderUnreachable(error),
    minTimeout: every.milliseconds,
    factor: 1,
    signal,
  }).catch((error: Error) => {
    signal?.throwIfAborted();
    return { unknown: `${DATA_PLANE_JOBS.length} jobs could not be queried: ${error.message}` };
  });
}
