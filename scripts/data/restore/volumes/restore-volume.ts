/** `gvfx data restore --volume NAME`: replaces a service's volume on the data node with one of its snapshots. */
import { serviceJobId } from "../../../../contracts/declared-services";
import { SERVICE_VOLUMES_FOLDER, VOLUME_BACKUP_JOB } from "../../../../contracts/service-volumes";
import { sh } from "../../../../contracts/shell";
import { hostVolume, volumeFolder } from "../../../../contracts/volumes";
import { findMissingConfirmation } from "../../../command/confirm";
import { UserError } from "../../../command/errors";
import { errorMessage } from "../../../command/format";
import { withLocks } from "../../../procedure/lock-lifetime";
import { runScript } from "../../../systems/ssh";
import { streamBetweenNodes } from "../../../systems/ssh-stream";
import type { RestoreOptions } from "../actions/restore-action";
import { parseTimeOrAge } from "../actions/time-options";
import type { RestoreCommandContext } from "../context";
import { buildRestoreSnapshotScript, buildUntarCommand } from "../fetch/fetch";
import { createRestoreRunWithNodeLock } from "../node/owner-mutex";
import {
  buildRestoreRunCleanupScript,
  prefixScriptWithLockCheck,
  prefixScriptWithRunId,
  type RestoreRun,
} from "../node/owner";
import { wrapRemoteShellScript } from "../node/shell";
import { PRE_RESTORE_FOLDER_INFIX } from "../plan/node-facts";
import { findBackups } from "../select/points-source";
import { startJobsInDependencyOrder, stopJobsInDependencyOrder } from "../swap/jobs";
import { formatFileTimestamp } from "../swap/swap";
import type { BackupRepositoryLocation } from "../types";
import { buildPrepareWorkFolderScript, buildSwapServiceVolumeScript } from "./scripts";
import { chooseVolumeSnapshot, describeVolumeSnapshot, type VolumeSnapshot } from "./snapshots";

const volumesRootOf = ({ env }: RestoreCommandContext, node: string): string =>
  env.nodes.find(({ name }) => name === node)!.volumesRoot;

/** Returns the folder into which a node extracts a snapshot. The data node's restore lock covers it on both nodes. */
const workFolderOn = (context: RestoreCommandContext, node: string): string =>
  `${volumeFolder(volumesRootOf(context, node), SERVICE_VOLUMES_FOLDER)}/.restore`;

export async function restoreServiceVolume(
  context: RestoreCommandContext,
  service: string,
  options: RestoreOptions,
): Promise<number> {
  const { env, access, write, gvfx, now } = context;
  const { node } = env.dataPlane;
  const at = options.at === undefined ? undefined : parseTimeOrAge(options.at, now());
  const { source, volumes } = await findBackups(context, options.from);
  const snapshot = chooseVolumeSnapshot(volumes, { service, id: options.snapshot, at }, gvfx);
  const job = serviceJobId(service);
  const volume = volumeFolder(volumesRootOf(context, node), hostVolume(job));
  const described = `snapshot ${describeVolumeSnapshot(snapshot, now())} ${source.kind === "s3" ? "in S3" : `on ${source.node}`}`;
  const consequence = `This replaces ${volume} on ${node} with ${described}, and restarts ${job} if it runs there. The replaced data is kept.`;
  if (options.plan) {
    write(`${consequence}\nNothing was changed.`);
    return 0;
  }
  const refusal = findMissingConfirmation(env.name, options.confirm, consequence);
  if (refusal) throw new UserError(refusal);

  const jobs = access.jobs();
  const { run, mutex } = createRestoreRunWithNodeLock(context, node, options.takeOver);
  const readsOn = source.kind === "s3" ? node : source.node;
  const kept = `${volume}${PRE_RESTORE_FOLDER_INFIX}${formatFileTimestamp(now())}`;
  const isRestarted = await withLocks({ mutex }, async () => {
    try {
      await step(context, `fetch ${described}`, () => fetchSnapshot(context, run, source, readsOn, snapshot));
      // A snapshot that is taken during the swap would mix both states. Jobs on a former data node are left alone.
      const running = (await jobs.facts([job, VOLUME_BACKUP_JOB]))
        .filter((facts) => facts.state === "running" && facts.node === node)
        .map(({ id }) => id);
      context.signal.throwIfAborted();
      context.markChanged();
      try {
        await step(context, `replace ${volume}`, async () => {
          await stopJobsInDependencyOrder(jobs, env, running);
          const swap = buildSwapServiceVolumeScript(volume, workFolderOn(context, node) + snapshot.path, kept);
          const said = await runScript(access.machine(node), prefixScriptWithLockCheck(run, swap), {
            variables: access.sshVariables,
          });
          write(
            `The volume of ${service} is restored.${said.includes("kept") ? ` Its previous data is in ${kept} on ${node}, until you delete it.` : ""}`,
          );
        });
      } finally {
        if (running.length > 0)
          await step(context, `start ${running.join(", ")}`, () => startJobsInDependencyOrder(jobs, env, running));
      }
      return running.includes(job);
    } finally {
      await Promise.all([...new Set([node, readsOn])].map((name) => cleanUp(context, run, name)));
    }
  });
  if (!isRestarted) write(`${job} did not run on ${node}, and was not started. Next: ${gvfx} deploy app`);
  return 0;
}

/** Extracts a snapshot beside its repository, because `restic dump` loses hard links, and moves it to the data node. */
async function fetchSnapshot(
  context: RestoreCommandContext,
  run: RestoreRun,
  source: BackupRepositoryLocation,
  readsOn: string,
  { id, bytes = 0 }: VolumeSnapshot,
): Promise<void> {
  const { env, access, signal } = context;
  const { node } = env.dataPlane;
  const ssh = { variables: access.sshVariables, signal };
  const on = (name: string, script: string): Promise<unknown> =>
    runScript(access.machine(name), prefixScriptWithRunId(run, script), ssh);
  const extracted = workFolderOn(context, readsOn);
  for (const name of new Set([node, readsOn]))
    await on(name, buildPrepareWorkFolderScript(workFolderOn(context, name), bytes));
  await on(readsOn, buildRestoreSnapshotScript(await access.repository(source), { id }, extracted));
  if (readsOn === node) return;
  await streamBetweenNodes(
    {
      from: access.machine(readsOn),
      script: wrapRemoteShellScript(sh`tar -c -f - --numeric-owner -C ${extracted} .`),
      to: access.machine(node),
      command: buildUntarCommand(workFolderOn(context, node)),
    },
    ssh,
  );
}

/** Removes the run's containers and its unencrypted copy from a node. */
async function cleanUp(context: RestoreCommandContext, run: RestoreRun, node: string): Promise<void> {
  const { access, logError } = context;
  const folder = workFolderOn(context, node);
  try {
    for (const script of [buildRestoreRunCleanupScript([run.id]), wrapRemoteShellScript(sh`rm -rf ${folder}`)])
      await runScript(access.machine(node), script, { variables: access.sshVariables });
  } catch (error) {
    logError(`Warning: ${folder} on ${node} was not removed (${errorMessage(error)}). Fix: delete it`);
  }
}

async function step({ progress }: RestoreCommandContext, title: string, work: () => Promise<void>): Promise<void> {
  const shown = progress.step(title);
  try {
    await work();
    shown.done();
  } catch (error) {
    shown.failed("failed");
    throw error;
  }
}
