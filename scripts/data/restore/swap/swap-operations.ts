/** Stops the jobs, swaps the verified volumes in, and starts the jobs again. */
import { JOBS } from "../../../../contracts/services";
import { listServiceVolumeFolders } from "../../../../contracts/volumes";
import { buildMarkNotRestoredScript } from "../volumes/scripts";
import { startJobsInDependencyOrder, stopJobsInDependencyOrder, jobStopTimeout, type RestoreJobClient } from "./jobs";
import type { RestoreOperations } from "../operations";
import { wrapRemoteShellScript } from "../node/shell";
import {
  buildListVolumeProcessesScript,
  buildRemoveRestoreFolderScript,
  formatFileTimestamp,
  buildSwapVolumesScript,
} from "./swap";
import { type SshDependencies, createTargetNodeScriptRunner } from "../node/ssh-target";

export function createVolumeSwapOperations(
  dependencies: SshDependencies,
): Pick<RestoreOperations, "stopBackups" | "stopJobs" | "volumeUsers" | "swap" | "startJobs" | "remove"> {
  const { env, jobs, now = () => new Date() } = dependencies;
  const { folder } = dependencies.plan;
  const volumesRoot = folder.slice(0, folder.lastIndexOf("/"));
  /** Runs a script on the target without the abort signal, for steps that must finish once started. */
  const runUninterruptible = (text: string): Promise<string[]> =>
    createTargetNodeScriptRunner(dependencies)(text, { signal: undefined });
  /**
   * Checks that this run still holds the restore lock on the node. Nomad requests do not check that lock.
   * @throws SshFailure after a takeover
   */
  const requireLock = (): Promise<unknown> => runUninterruptible(wrapRemoteShellScript(":"));

  /** A new disk lacks the services' volumes, and a former data node still has those of its time. */
  async function markServiceVolumes(): Promise<void> {
    const volumes = listServiceVolumeFolders(env, volumesRoot);
    if (volumes.length === 0) return;
    const [postgres] = await requireJobs(jobs).facts([JOBS.postgres]);
    const isMove = postgres.node !== undefined && postgres.node !== dependencies.plan.request.target;
    await runUninterruptible(buildMarkNotRestoredScript(volumes, isMove));
  }

  return {
    async stopBackups() {
      await requireLock();
      return requireJobs(jobs).stopBackups(jobStopTimeout(env, JOBS.backup));
    },
    async stopJobs(ids, lostNode) {
      await requireLock();
      await stopJobsInDependencyOrder(requireJobs(jobs), env, ids, lostNode);
    },
    volumeUsers: async () =>
      (await runUninterruptible(buildListVolumeProcessesScript(volumesRoot)))
        .filter((line) => line.startsWith("user "))
        .map((line) => line.slice("user ".length)),
    async swap() {
      await markServiceVolumes();
      await runUninterruptible(buildSwapVolumesScript(volumesRoot, folder, formatFileTimestamp(now())));
    },
    async startJobs(ids) {
      await requireLock();
      await startJobsInDependencyOrder(requireJobs(jobs), env, ids);
    },
    async remove() {
      await runUninterruptible(buildRemoveRestoreFolderScript(folder));
    },
  };
}

function requireJobs(jobs: RestoreJobClient | undefined): RestoreJobClient {
  if (!jobs) throw new Error("this restore has no Nomad client, so no job can be stopped or started; use --in-place");
  return jobs;
}
