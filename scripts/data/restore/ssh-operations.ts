/**
 * Implements a restore's operations on real nodes, with scripts sent over SSH and programs run in the platform's
 * images.
 */
import { type ImageLock, imageReference } from "../../../contracts/images";
import { BACKUP_PATHS, parseBackupManifest, RUN_FOLDER, type BackupManifest } from "../../../contracts/backup";
import { STREAM_FILES, STREAM_SNAPSHOT_PATHS } from "../../../contracts/backup-stream";
import { CONVEX_BUCKETS, JOBS } from "../../../contracts/services";
import type { Environment } from "../../../environments/schema";
import { convexDatabase } from "../../../constructs/jobs/postgres";
import { settleAll } from "../../command/settle";
import { runScript, type RunScriptOptions, type SshTarget } from "../../systems/ssh";
import { streamBetweenNodes } from "../../systems/ssh-stream";
import { retry } from "../../../runtime/shared/retry";
import { buildVerifyDatabaseScript, parseDatabaseVerification } from "./database";
import {
  buildDumpSnapshotScript,
  buildArchiveLiveStreamScript,
  buildPrepareFolderCommands,
  extractedStreamFolder,
  buildRestoreSnapshotScript,
  fetchedStreamFolder,
  buildUntarCommand,
  type ResticSnapshotPath,
} from "./fetch";
import {
  buildHashFilesScript,
  findInventoryProblems,
  parseManifestHashAlgorithm,
  findRestoredObjectProblems,
  parseHashes,
  parseObjectInventory,
  findPostgresFileProblems,
  buildReadFileScript,
  extractedBackupFolder,
  type FolderFileHashes,
} from "./files";
import { startJobsInDependencyOrder, stopJobsInDependencyOrder, jobStopTimeout, type DataJobControl } from "./jobs";
import {
  selectExistingObjects,
  selectObjectVersions,
  buildListObjectVersionsScript,
  applyVersionsToInventory,
  buildApplyObjectVersionsScript,
} from "./object-overlay";
import { buildLoadObjectsScript } from "./objects";
import { type RestoredFilesVerificationResult, type RestoreOperations } from "./operations";
import type { ResticRepository } from "./repository";
import { buildRunCleanupScript, prefixScriptWithLockCheck, prefixScriptWithRunId, type RestoreRun } from "./owner";
import { buildPullImageCommand, wrapRemoteShellScript } from "./shell";
import {
  buildMovePgdataScript,
  buildListVolumeUsersScript,
  buildMarkVerifiedScript,
  buildRemoveRestoreFolderScript,
  formatFileTimestamp,
  buildSwapVolumesScript,
} from "./swap";
import { RESTORED_VOLUMES, type RestorePlan } from "./types";
import {
  parseBackupStreamPosition,
  parseReplayEnd,
  buildScanWalScript,
  buildScanUnmarkedWalScript,
  endAtCommit,
  parseUnmarkedWal,
} from "./wal-replay";

/**
 * Maximum attempts to fetch a backup. A transfer can fail if a restic prune removes a pack file, or the WAL receiver
 * renames its open segment.
 */
const MAX_FETCH_ATTEMPTS = 2;

type ByteProgressCallback = (count: number) => void;

/** The repository and credentials needed to restore files and objects. */
export interface RepositoryAndObjectStoreCredentials {
  readonly repository: ResticRepository;
  /** MinIO's root credentials. */
  readonly objectstore: { readonly rootUser: string; readonly rootPassword: string };
}

export interface SshDependencies {
  readonly env: Environment;
  readonly images: ImageLock;
  /** The Postgres image that matches the backup. @default the one in `images` */
  readonly postgresImage?: string;
  readonly plan: RestorePlan;
  /** The run that holds the target node's lock. */
  readonly run: RestoreRun;
  readonly machine: (node: string) => SshTarget;
  /** Undefined if the plan fetches nothing, because an already verified restore needs no repository. */
  readonly sources: RepositoryAndObjectStoreCredentials | undefined;
  /** Nomad job client. Only an in-place restore needs it. */
  readonly jobs: DataJobControl | undefined;
  /** Environment variables for the ssh process. */
  readonly variables: RunScriptOptions["variables"];
  readonly signal: AbortSignal;
  /** Returns the current time. @default the system clock */
  readonly now?: () => Date;
}

export function createSshRestoreOperations({
  env,
  images,
  postgresImage = imageReference(env.images.postgres, images.postgres),
  plan,
  run: owned,
  machine,
  sources,
  jobs,
  variables,
  signal,
  now = () => new Date(),
}: SshDependencies): RestoreOperations {
  const { folder, request } = plan;
  const target = machine(request.target);
  const volumesRoot = folder.slice(0, folder.lastIndexOf("/"));
  const run = extractedBackupFolder(folder);
  const readBack = `${folder}/read-back`;
  const [postgresVolume, objectVolume] = RESTORED_VOLUMES.map((volume) => `${folder}/volumes/${volume}`);
  const image = (role: "minio" | "minioClient"): string => imageReference(env.images[role], images[role]);
  const on = (text: string, options: RunScriptOptions = {}): Promise<string[]> =>
    runScript(target, prefixScriptWithLockCheck(owned, text), { variables, signal, ...options });
  /** Runs a script on the target without the abort signal, for steps that must finish once started. */
  const runUninterruptible = (text: string): Promise<string[]> =>
    runScript(target, prefixScriptWithLockCheck(owned, text), { variables });
  /**
   * Checks that this run still holds the node's lock, which Nomad does not enforce.
   * @throws SshFailure after a takeover
   */
  const requireLock = (): Promise<unknown> => runUninterruptible(wrapRemoteShellScript(":"));

  const readFile = async (path: string): Promise<string> => (await on(buildReadFileScript(path))).join("\n");
  const hashFiles = async (...args: Parameters<typeof buildHashFilesScript>): Promise<FolderFileHashes> =>
    parseHashes(await on(buildHashFilesScript(...args)));
  const { replay, accept } = request.point;

  /**
   * Runs a script that prints a tar archive on another node, and extracts that archive on the restore's target node.
   */
  function transfer(node: string, text: string, into: string, onBytes: ByteProgressCallback): Promise<unknown> {
    return streamBetweenNodes(
      { from: machine(node), script: prefixScriptWithRunId(owned, text), to: target, command: buildUntarCommand(into) },
      { variables, signal, onBytes },
    );
  }

  function fetchSnapshot(part: ResticSnapshotPath, into: string, onBytes: ByteProgressCallback): Promise<unknown> {
    const { repository } = requireSources(sources);
    const { from } = request;
    if (from.kind === "local" && from.node !== request.target)
      return transfer(from.node, buildDumpSnapshotScript(repository, part), into, onBytes);
    let reported = 0;
    return on(buildRestoreSnapshotScript(repository, part, into), {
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
    if (source.kind === "snapshot") return void (await fetchSnapshot(source, extractedStreamFolder(folder), onBytes));
    const root = env.nodes.find(({ name }) => name === source.node)!.volumesRoot;
    await (source.node === request.target
      ? on(buildArchiveLiveStreamScript(root, replay, fetchedStreamFolder(folder)))
      : transfer(source.node, buildArchiveLiveStreamScript(root, replay), fetchedStreamFolder(folder), onBytes));
    // Fetch the snapshots of Nomad, Consul and Vault only for a `--beside` restore, because no other mode keeps them.
    if (cluster !== undefined && request.mode === "beside")
      await fetchSnapshot(
        { id: cluster, path: STREAM_SNAPSHOT_PATHS.cluster },
        extractedStreamFolder(folder),
        () => undefined,
      ).catch((error: Error) => {
        // Tolerate a backup without snapshots of Nomad, Consul or Vault: the environment may have disabled them.
        if (!/not found in snapshot/.test(error.message)) throw error;
      });
  }

  return {
    async pull(references) {
      await on(wrapRemoteShellScript(references.map(buildPullImageCommand).join("\n")));
    },
    async fetch(_step, onBytes) {
      const fetchAll = async (): Promise<void> => {
        await on(wrapRemoteShellScript(buildPrepareFolderCommands(folder)));
        await settleAll([fetchSnapshot({ id: request.point.id }, `${folder}/raw`, onBytes), fetchStream(onBytes)]);
      };
      await retry(fetchAll, {
        attempts: MAX_FETCH_ATTEMPTS,
        retryIf: ({ message }) => /does not exist|not found in index|no such file/i.test(message),
        signal,
      });
    },
    async checkFiles(): Promise<RestoredFilesVerificationResult> {
      const [manifest, backupManifest, inventory] = await settleAll([
        readFile(`${run}${relativeToRunFolder(BACKUP_PATHS.manifest)}`).then(parseBackupManifest),
        readFile(`${run}${relativeToRunFolder(BACKUP_PATHS.postgres)}/backup_manifest`).then((text) => `${text}\n`),
        on(buildReadFileScript(`${run}${relativeToRunFolder(BACKUP_PATHS.inventory)}`)).then(parseObjectInventory),
      ]);
      const [postgres, objects, cluster] = await settleAll([
        hashFiles(`${run}${relativeToRunFolder(BACKUP_PATHS.postgres)}`, parseManifestHashAlgorithm(backupManifest)),
        hashFiles(`${run}${relativeToRunFolder(BACKUP_PATHS.objects)}`),
        hashFiles(`${run}${relativeToRunFolder(BACKUP_PATHS.cluster)}`),
      ]);
      const problems = [
        ...findPostgresFileProblems(backupManifest, postgres, manifest),
        ...findInventoryProblems(inventory, manifest.objects),
        ...clusterSnapshotProblems(manifest, cluster.files),
        ...(manifest.environment === env.name
          ? []
          : [`the backup is of "${manifest.environment}", and not of "${env.name}"`]),
      ];
      if (problems.length === 0) await on(buildMovePgdataScript(folder, run));
      const objectProblems = findRestoredObjectProblems(inventory.lines, objects, "objects");
      return { manifest, inventory: selectExistingObjects(inventory.lines, objects), problems, objectProblems };
    },
    async checkStream({ manifest: { postgres }, inventory }) {
      const { to } = replay!;
      const stream = fetchedStreamFolder(folder);
      const objects = `${stream}/${STREAM_FILES.objects}`;
      const [identity, markText, descriptions, files] = await settleAll([
        readFile(`${stream}/${STREAM_FILES.identity}`),
        readFile(`${stream}/${STREAM_FILES.mark}`),
        on(buildListObjectVersionsScript(objects)),
        hashFiles(objects),
      ]);
      const mark = parseBackupStreamPosition({ identity, mark: markText }, replay!, postgres);
      const pgdata = `${postgresVolume}/pgdata`;
      const scanned = await on(buildScanWalScript(postgresImage, { stream, pgdata }, postgres, mark, to));
      const end = parseReplayEnd(scanned, postgres, mark, to);
      const replayAll = accept?.includes("unmarked-wal");
      // After a clock step, an object's time does not tell whether a restored row names it.
      const { versions, problems } = selectObjectVersions(
        descriptions,
        files,
        replayAll || end.clockStepped ? undefined : to,
      );
      const [beyond] = await settleAll([
        replayAll || Date.parse(mark.time) === to.getTime()
          ? on(buildScanUnmarkedWalScript(postgresImage, pgdata, postgres, end))
          : Promise.resolve([]),
        on(buildApplyObjectVersionsScript(objects, `${run}${relativeToRunFolder(BACKUP_PATHS.objects)}`, versions)),
      ]);
      const unmarked = parseUnmarkedWal(beyond, end);
      return {
        ...end,
        ...(replayAll && unmarked && endAtCommit(unmarked.lastCommit, postgres)),
        unmarked,
        objectProblems: problems,
        inventory: applyVersionsToInventory(inventory, versions),
        mirrored: versions.length,
      };
    },
    async verifyDatabase(end) {
      const lines = await on(
        buildVerifyDatabaseScript(postgresImage, postgresVolume, convexDatabase(env.dataPlane.convexInstance), end),
      );
      return parseDatabaseVerification(lines);
    },
    async loadObjects({ inventory }) {
      const { objectstore } = requireSources(sources);
      await on(
        buildLoadObjectsScript({
          serverImage: image("minio"),
          clientImage: image("minioClient"),
          from: `${run}${relativeToRunFolder(BACKUP_PATHS.objects)}`,
          volume: objectVolume,
          readBack,
          // All five: Convex needs the expiring buckets too, and backups of earlier releases contain their objects.
          buckets: Object.values(CONVEX_BUCKETS),
          ...objectstore,
        }),
      );
      return findRestoredObjectProblems(inventory, await hashFiles(readBack), "in the object store");
    },
    async markVerified(damage) {
      await on(buildMarkVerifiedScript(folder, run, readBack, { ...request, damage: accept && damage }));
    },
    async stopBackups() {
      await requireLock();
      return requireJobs(jobs).stopBackups(jobStopTimeout(env, JOBS.backup));
    },
    async stopJobs(ids, lostNode) {
      await requireLock();
      await stopJobsInDependencyOrder(requireJobs(jobs), env, ids, lostNode);
    },
    volumeUsers: async () =>
      (await runUninterruptible(buildListVolumeUsersScript(volumesRoot)))
        .filter((line) => line.startsWith("user "))
        .map((line) => line.slice("user ".length)),
    async swap() {
      await runUninterruptible(buildSwapVolumesScript(volumesRoot, folder, formatFileTimestamp(now())));
    },
    async startJobs(ids) {
      await requireLock();
      await startJobsInDependencyOrder(requireJobs(jobs), env, ids);
    },
    async remove() {
      await runUninterruptible(buildRemoveRestoreFolderScript(folder));
    },
    async cleanUp() {
      // Contact the source node only if this run fetched from it. An already verified restore may come from a node that
      // is now lost.
      const source = plan.steps.find((step) => step.kind === "fetch" && step.way === "stream");
      const nodes =
        source?.kind === "fetch" && source.from.kind === "local" ? [target, machine(source.from.node)] : [target];
      const runs = owned.takenOver === undefined ? [owned.id] : [owned.id, owned.takenOver];
      await Promise.all(
        nodes.map((node) => runScript(node, buildRunCleanupScript(runs), { variables }).catch(() => undefined)),
      );
    },
  };
}

function relativeToRunFolder(path: string): string {
  return path.slice(RUN_FOLDER.length);
}

function requireSources(sources: RepositoryAndObjectStoreCredentials | undefined): RepositoryAndObjectStoreCredentials {
  if (!sources) throw new Error("this plan restores nothing from a repository, so none was opened; plan it again");
  return sources;
}

function requireJobs(jobs: DataJobControl | undefined): DataJobControl {
  if (!jobs) throw new Error("Nomad was not queried, so no job can be stopped or started; use a restore in place");
  return jobs;
}

function clusterSnapshotProblems(
  { cluster }: BackupManifest,
  found: readonly { readonly path: string; readonly size: number; readonly hash: string }[],
): string[] {
  return Object.entries(cluster).flatMap(([name, snapshot]) => {
    if (!snapshot.taken) return [];
    const file = found.find(({ path }) => path === `${name}.snap`);
    if (!file) return [`cluster/${name}.snap is missing`];
    return file.size === snapshot.bytes && file.hash === snapshot.sha256
      ? []
      : [
          `cluster/${name}.snap has ${file.size} bytes and SHA-256 ${file.hash}, not ${snapshot.bytes} and ${snapshot.sha256}`,
        ];
  });
}
