/** Copies the images, the base backup and the later WAL and objects to the restore's target node. */
import pRetry from "p-retry";
import { STREAM_SNAPSHOT_PATHS } from "../../../../contracts/backup-stream";
import { settleAll } from "../../../../runtime/shared/settle";
import { streamBetweenNodes } from "../../../systems/ssh-stream";
import { isPathMissingInSnapshot, isRepositoryFileMissing } from "../../../systems/restic";
import {
  backupStreamExtractionFolder,
  baseBackupExtractionFolder,
  fetchedBackupStreamFolder,
} from "../../../../runtime/restore/folders";
import {
  buildDumpSnapshotScript,
  buildTarLiveBackupStreamScript,
  buildPrepareFolderCommands,
  buildRestoreSnapshotScript,
  buildUntarCommand,
  type ResticSnapshotPath,
} from "./fetch";
import type { RestoreOperations } from "../operations";
import { prefixScriptWithRunId } from "../node/owner";
import { buildPullImageCommand, wrapRemoteShellScript } from "../node/shell";
import { type SshDependencies, createTargetNodeScriptRunner, requireRestoreCredentials } from "../node/ssh-target";

/**
 * Maximum attempts to fetch a backup. A transfer can fail if a restic prune removes a pack file, or the WAL receiver
 * renames its open segment.
 */
const MAX_FETCH_ATTEMPTS = 2;

type ByteProgressCallback = (count: number) => void;

export function createFetchOperations(dependencies: SshDependencies): Pick<RestoreOperations, "pull" | "fetch"> {
  const { env, plan, run, machine, sources, variables, signal } = dependencies;
  const { folder, request } = plan;
  const { replay } = request.point;
  const target = machine(request.target);
  const runOnTarget = createTargetNodeScriptRunner(dependencies);

  /**
   * Runs a script that prints a tar archive on another node, and extracts that archive on the restore's target node.
   */
  function transfer(node: string, text: string, into: string, onBytes: ByteProgressCallback): Promise<unknown> {
    return streamBetweenNodes(
      { from: machine(node), script: prefixScriptWithRunId(run, text), to: target, command: buildUntarCommand(into) },
      { variables, signal, onBytes },
    );
  }

  function fetchSnapshot(part: ResticSnapshotPath, into: string, onBytes: ByteProgressCallback): Promise<unknown> {
    const { repository } = requireRestoreCredentials(sources);
    const { from } = request;
    if (from.kind === "local" && from.node !== request.target)
      return transfer(from.node, buildDumpSnapshotScript(repository, part), into, onBytes);
    let reported = 0;
    return runOnTarget(buildRestoreSnapshotScript(repository, part, into), {
      onLine(line) {
        const bytes = Number(/^bytes (\d+)$/.exec(line)?.[1] ?? reported);
        if (bytes > reported) onBytes(bytes - reported);
        reported = Math.max(reported, bytes);
      },
    });
  }

  async function fetchStream(onBytes: ByteProgressCallback): Promise<void> {
    if (!replay) return;
    const { source, cluster } = replay;
    if (source.kind === "snapshot")
      return void (await fetchSnapshot(source, backupStreamExtractionFolder(folder), onBytes));
    const root = env.nodes.find(({ name }) => name === source.node)!.volumesRoot;
    await (source.node === request.target
      ? runOnTarget(buildTarLiveBackupStreamScript(root, replay, fetchedBackupStreamFolder(folder)))
      : transfer(
          source.node,
          buildTarLiveBackupStreamScript(root, replay),
          fetchedBackupStreamFolder(folder),
          onBytes,
        ));
    // Fetch the snapshots of Nomad, Consul and Vault only for a `--beside` restore, because no other mode keeps them.
    if (cluster !== undefined && request.mode === "beside")
      await fetchSnapshot(
        { id: cluster, path: STREAM_SNAPSHOT_PATHS.cluster },
        backupStreamExtractionFolder(folder),
        () => undefined,
      ).catch((error: Error) => {
        // Tolerate a backup without snapshots of Nomad, Consul or Vault: the environment may have disabled them.
        if (!isPathMissingInSnapshot(error)) throw error;
      });
  }

  return {
    async pull(references) {
      await runOnTarget(wrapRemoteShellScript(references.map(buildPullImageCommand).join("\n")));
    },
    async fetch(_step, onBytes) {
      const fetchAll = async (): Promise<void> => {
        await runOnTarget(wrapRemoteShellScript(buildPrepareFolderCommands(folder)));
        await settleAll([
          fetchSnapshot({ id: request.point.id }, baseBackupExtractionFolder(folder), onBytes),
          fetchStream(onBytes),
        ]);
      };
      await pRetry(fetchAll, {
        retries: MAX_FETCH_ATTEMPTS - 1,
        minTimeout: 0,
        shouldRetry: ({ error }) => isRepositoryFileMissing(error),
        signal,
      });
    },
  };
}
