/** Asks the nodes and, where it is needed, Nomad, before a restore is planned. */
import { setTimeout as sleep } from "node:timers/promises";
import { Duration } from "../../../contracts/units";
import type { Environment } from "../../../environments/schema";
import { runScript } from "../../systems/ssh";
import type { RestoreAccess } from "./restore-access";
import { DATA_JOBS } from "./jobs";
import { inspectScript, parseNodeFacts } from "./node-facts";
import { type NodeFacts, type RestoreFacts, type UnreachableNode } from "./types";

/** How a Nomad server passes on that a question to its leader came to nothing. What the leader itself refuses is in other words. */
const LEADER_GONE = /^rpc error(?!.*(?:permission denied|acl token))/is;
/** So often and so far apart: an election takes a few seconds, and begins when the last leader is missed. */
const ELECTION_TRIES = 10;
const ELECTION_LOOK = Duration.seconds(2);

/** Every app node, as far as it answers. */
export function inspectNodes(
  env: Environment,
  access: RestoreAccess,
  signal?: AbortSignal,
): Promise<(NodeFacts | UnreachableNode)[]> {
  return Promise.all(
    env.nodes.map(async ({ name, volumesRoot }): Promise<NodeFacts | UnreachableNode> => {
      try {
        return parseNodeFacts(
          name,
          volumesRoot,
          await runScript(access.machine(name), inspectScript(volumesRoot, access.references), {
            variables: access.sshVariables,
            signal,
          }),
        );
      } catch (error) {
        if (signal?.aborted) throw error;
        return { name, silent: error instanceof Error ? error.message : String(error) };
      }
    }),
  );
}

/**
 * What Nomad says of the data plane's jobs, or why it says nothing. Right after the loss of a node its servers turn to a
 * leader that is gone, until they have elected another: so long they are asked again.
 * @param signal ends the asking, with an AbortError
 * @param every between two questions. @default 2 s
 */
export async function inspectJobs(
  access: Pick<RestoreAccess, "jobs">,
  signal?: AbortSignal,
  every = ELECTION_LOOK,
): Promise<NonNullable<RestoreFacts["jobs"]>> {
  for (let tries = 1; ; tries++) {
    try {
      return await access.jobs().facts();
    } catch (error) {
      const message = error instanceof Error ? error.message : String(error);
      if (tries >= ELECTION_TRIES || !LEADER_GONE.test(message))
        return { unknown: `${DATA_JOBS.length} jobs could not be queried: ${message}` };
    }
    await sleep(every.milliseconds, undefined, { signal });
  }
}
