/** The mutex that keeps two restores from changing a node at the same time. */
import { randomBytes } from "node:crypto";
import { hostname } from "node:os";
import type { HeldMutex } from "../../../procedure/lock-lifetime";
import { runScript } from "../../../systems/ssh";
import type { RestoreCommandContext } from "../context";
import {
  buildRestoreRunCleanupScript,
  LOCK_ACQUIRED_OUTPUT,
  restoreLockFolder,
  describeHeldRestoreLock,
  buildAcquireLockScript,
  parseLockOwner,
  buildReleaseLockScript,
  type RestoreRun,
} from "./owner";

const RUN_ID_PATTERN = /^[0-9a-f]{12}$/;

/**
 * Creates a restore run with a random id, and the mutex that locks the node for it. If the node is already locked, the
 * mutex throws an error that names the holder.
 * @param takeOver id of a crashed restore run whose lock is taken over (`--take-over`)
 */
export function createRestoreRunWithNodeLock(
  { env, access, now, logError }: Pick<RestoreCommandContext, "env" | "access" | "now" | "logError">,
  node: string,
  takeOver: string | undefined,
): { readonly run: RestoreRun; readonly mutex: () => Promise<HeldMutex> } {
  if (takeOver !== undefined && !RUN_ID_PATTERN.test(takeOver))
    throw new Error(
      `--take-over ${takeOver} is not a run id, so nothing was changed. Fix: give the twelve hex digits from the error that reported the restore lock`,
    );
  const on = async (name: string, text: string): Promise<string[]> =>
    runScript(access.machine(name), text, { variables: access.sshVariables });
  const run: RestoreRun = {
    id: randomBytes(6).toString("hex"),
    owner: restoreLockFolder(env.nodes.find(({ name }) => name === node)!.volumesRoot),
    takenOver: takeOver,
  };
  return { run, mutex };

  async function mutex(): Promise<HeldMutex> {
    const answer = await on(node, buildAcquireLockScript(run, `${hostname()} ${now().toISOString()}`));
    if (!answer.includes(LOCK_ACQUIRED_OUTPUT)) {
      const { what, fix } = describeHeldRestoreLock(node, run.owner, parseLockOwner(answer));
      throw new Error(`${what}; nothing was changed; ${fix}`);
    }
    // After taking over a dead run's lock, remove its containers and secrets from the other nodes too, because that run
    // may have read backups there.
    if (takeOver !== undefined)
      await Promise.all(
        env.nodes
          .filter(({ name }) => name !== node)
          .map(({ name }) => on(name, buildRestoreRunCleanupScript([takeOver])).catch(() => undefined)),
      );
    return { release };
  }

  async function release(): Promise<void> {
    await on(node, buildReleaseLockScript(run)).catch((error: unknown) =>
      logError(
        `the restore lock on ${node} could not be released (${error instanceof Error ? error.message : String(error)}), ` +
          `so the next restore will be refused. Fix: run the next restore with --take-over ${run.id}`,
      ),
    );
  }
}
