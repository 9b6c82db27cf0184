/** Verifies the fetched files, WAL, database and objects on the target node. */
import { imageReference } from "../../../../contracts/images";
import {
  BACKUP_PATHS,
  parseBackupManifest,
  BACKUP_RUN_DATA_FOLDER,
  type BackupManifest,
} from "../../../../contracts/backup";
import { STREAM_FILES } from "../../../../contracts/backup-stream";
import { CONVEX_BUCKETS } from "../../../../contracts/services";
import { toConvexDatabaseName } from "../../../../constructs/jobs/postgres";
import { settleAll } from "../../../../runtime/shared/settle";
import { buildVerifyDatabaseScript, parseDatabaseVerification } from "./database";
import { fetchedBackupStreamFolder } from "../fetch/fetch";
import {
  buildHashFilesScript,
  findObjectInventoryProblems,
  parseManifestHashAlgorithm,
  findRestoredObjectProblems,
  parseHashes,
  parseObjectInventory,
  findPostgresFileProblems,
  buildReadFileScript,
  extractedBackupFolder,
  type FolderFileHashes,
} from "../../../../runtime/restore/files";
import {
  selectInventoryObjectsOnDisk,
  selectObjectVersions,
  buildListObjectVersionsScript,
  mergeObjectVersionsIntoInventory,
  buildApplyObjectVersionsScript,
} from "../../../../runtime/restore/object-overlay";
import { buildLoadObjectsIntoMinioScript } from "./objects";
import { type RestoredFilesVerificationResult, type RestoreOperations } from "../operations";
import { buildMovePgdataScript, buildMarkRestoreVerifiedScript } from "../swap/swap";
import { RESTORED_VOLUMES } from "../types";
import {
  parseBackupStreamPosition,
  parseReplayEnd,
  buildScanWalScript,
  buildScanTrailingWalScript,
  computeWalReplayEndForCommit,
  parseCommitsAfterRecoveryPoint,
} from "../../../../runtime/restore/wal-replay";
import { type SshDependencies, createTargetNodeScriptRunner, requireRestoreCredentials } from "../node/ssh-target";

export function createVerifyOperations(
  dependencies: SshDependencies,
): Pick<RestoreOperations, "checkFiles" | "checkStream" | "verifyDatabase" | "loadObjects" | "markVerified"> {
  const { env, images, sources, postgresImage = imageReference(env.images.postgres, images.postgres) } = dependencies;
  const { folder, request } = dependencies.plan;
  const run = extractedBackupFolder(folder);
  const readBack = `${folder}/read-back`;
  const [postgresVolume, objectVolume] = RESTORED_VOLUMES.map((volume) => `${folder}/volumes/${volume}`);
  const image = (role: "minio" | "minioClient"): string => imageReference(env.images[role], images[role]);
  const extracted = (path: string): string => run + path.slice(BACKUP_RUN_DATA_FOLDER.length);
  const runOnTarget = createTargetNodeScriptRunner(dependencies);
  const readFile = async (path: string): Promise<string> => (await runOnTarget(buildReadFileScript(path))).join("\n");
  const hashFiles = async (...args: Parameters<typeof buildHashFilesScript>): Promise<FolderFileHashes> =>
    parseHashes(await runOnTarget(buildHashFilesScript(...args)));
  const { replay, accept } = request.point;

  return {
    async checkFiles(): Promise<RestoredFilesVerificationResult> {
      const [manifest, backupManifest, inventory] = await settleAll([
        readFile(extracted(BACKUP_PATHS.manifest)).then(parseBackupManifest),
        readFile(`${extracted(BACKUP_PATHS.postgres)}/backup_manifest`).then((text) => `${text}\n`),
        runOnTarget(buildReadFileScript(extracted(BACKUP_PATHS.inventory))).then(parseObjectInventory),
      ]);
      const [postgres, objects, cluster] = await settleAll([
        hashFiles(extracted(BACKUP_PATHS.postgres), parseManifestHashAlgorithm(backupManifest)),
        hashFiles(extracted(BACKUP_PATHS.objects)),
        hashFiles(extracted(BACKUP_PATHS.cluster)),
      ]);
      const problems = [
        ...findPostgresFileProblems(backupManifest, postgres, manifest),
        ...findObjectInventoryProblems(inventory, manifest.objects),
        ...clusterSnapshotProblems(manifest, cluster.files),
        ...(manifest.environment === env.name
          ? []
          : [`the backup belongs to "${manifest.environment}", not to "${env.name}"`]),
      ];
      if (problems.length === 0) await runOnTarget(buildMovePgdataScript(folder, run));
      const objectProblems = findRestoredObjectProblems(inventory.lines, objects, "objects");
      return { manifest, inventory: selectInventoryObjectsOnDisk(inventory.lines, objects), problems, objectProblems };
    },
    async checkStream({ manifest: { postgres }, inventory }) {
      const { to } = replay!;
      const stream = fetchedBackupStreamFolder(folder);
      const objects = `${stream}/${STREAM_FILES.objects}`;
      const [identity, markText, descriptions, files] = await settleAll([
        readFile(`${stream}/${STREAM_FILES.identity}`),
        readFile(`${stream}/${STREAM_FILES.mark}`),
        runOnTarget(buildListObjectVersionsScript(objects)),
        hashFiles(objects),
      ]);
      const mark = parseBackupStreamPosition({ identity, mark: markText }, replay!, postgres);
      const pgdata = `${postgresVolume}/pgdata`;
      const scanned = await runOnTarget(buildScanWalScript(postgresImage, { stream, pgdata }, postgres, mark, to));
      const end = parseReplayEnd(scanned, postgres, mark, to);
      const replayAll = accept?.includes("unmarked-wal");
      // If the data node's clock was set back, apply the newest object versions regardless of the restore's target
      // time: restored rows may reference objects that are dated after it.
      const { versions, problems } = selectObjectVersions(
        descriptions,
        files,
        replayAll || end.clockStepped ? undefined : to,
      );
      const [beyond] = await settleAll([
        replayAll || Date.parse(mark.time) === to.getTime()
          ? runOnTarget(buildScanTrailingWalScript(postgresImage, pgdata, postgres, end))
          : Promise.resolve([]),
        runOnTarget(buildApplyObjectVersionsScript(objects, extracted(BACKUP_PATHS.objects), versions)),
      ]);
      const unmarked = parseCommitsAfterRecoveryPoint(beyond, end);
      return {
        ...end,
        ...(replayAll && unmarked && computeWalReplayEndForCommit(unmarked.lastCommit, postgres)),
        unmarked,
        objectProblems: problems,
        inventory: mergeObjectVersionsIntoInventory(inventory, versions),
        mirrored: versions.length,
      };
    },
    async verifyDatabase(end) {
      const lines = await runOnTarget(
        buildVerifyDatabaseScript(
          postgresImage,
          postgresVolume,
          toConvexDatabaseName(env.dataPlane.convexInstance),
          end,
        ),
      );
      return parseDatabaseVerification(lines);
    },
    async loadObjects({ inventory }) {
      const { objectstore } = requireRestoreCredentials(sources);
      await runOnTarget(
        buildLoadObjectsIntoMinioScript({
          serverImage: image("minio"),
          clientImage: image("minioClient"),
          from: extracted(BACKUP_PATHS.objects),
          volume: objectVolume,
          readBack,
          // Load all of Convex's buckets, even those for temporary objects: Convex needs them to exist, and older
          // backups contain their objects.
          buckets: Object.values(CONVEX_BUCKETS),
          ...objectstore,
        }),
      );
      return findRestoredObjectProblems(inventory, await hashFiles(readBack), "in the object store");
    },
    async markVerified(damage) {
      await runOnTarget(
        buildMarkRestoreVerifiedScript(folder, run, readBack, { ...request, damage: accept && damage }),
      );
    },
  };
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
