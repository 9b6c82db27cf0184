/** The restore engine's operations on a fetched backup: verifying its files and its stream, and recovering Postgres. */
import { BACKUP_PATHS, parseBackupManifest, type BackupManifest, type InventoryLine } from "../../contracts/backup";
import { STREAM_FILES } from "../../contracts/backup-stream";
import { settleAll } from "../shared/settle";
import { recoverDatabase, type DatabaseRecoverySettings, type DatabaseVerificationResult } from "./database";
import {
  buildMovePgdataScript,
  buildReadFileScript,
  findObjectInventoryProblems,
  findPostgresFileProblems,
  findRestoredObjectProblems,
  hashFiles,
  parseManifestHashAlgorithm,
  parseObjectInventory,
} from "./files";
import { extractedBackupPath, fetchedBackupStreamFolder, restoredPostgresVolume } from "./folders";
import type { RestoreHost } from "./host";
import {
  buildApplyObjectVersionsScript,
  buildListObjectVersionsScript,
  mergeObjectVersionsIntoInventory,
  selectInventoryObjectsOnDisk,
  selectObjectVersions,
} from "./object-overlay";
import type { RestorePoint } from "./restore-point";
import {
  computeWalReplayEndForCommit,
  findCommitsAfterRecoveryPoint,
  findReplayEnd,
  parseBackupStreamPosition,
  type CommitsAfterLastRecoveryPoint,
  type WalReplayEnd,
} from "./wal-replay";

export interface RecoverySettings extends DatabaseRecoverySettings {
  /** The restore's folder, into which the recovery point has been fetched (folders.ts). */
  readonly folder: string;
  /** Name of the environment to which the backup must belong. */
  readonly environment: string;
}

/** Result of verifying a base backup's restored files. */
export interface RestoredFilesVerificationResult {
  readonly manifest: BackupManifest;
  readonly inventory: readonly InventoryLine[];
  readonly problems: readonly string[];
  /** Objects that are missing or changed. */
  readonly objectProblems?: readonly string[];
}

/** Result of verifying the WAL and object versions that were backed up after a base backup. */
export interface BackupStreamVerificationResult extends WalReplayEnd {
  /** The objects that the object store held at the restore's target time. */
  readonly inventory: readonly InventoryLine[];
  /** Number of objects that come from the continuous backup stream instead of the base backup. */
  readonly mirrored: number;
  /** Objects that are missing or changed. */
  readonly objectProblems?: readonly string[];
  /**
   * WAL commits that are newer than the backup stream's last recorded recovery point. Replayed only with
   * `--accept-damage unmarked-wal`.
   */
  readonly unmarked?: CommitsAfterLastRecoveryPoint;
}

export interface RecoveryOperations {
  /** Reads and hashes everything that was restored, and compares it with the backup's manifests. */
  checkFiles(): Promise<RestoredFilesVerificationResult>;
  /**
   * Verifies the streamed WAL and objects up to the target time, and merges them into the base backup's files.
   * @throws VerificationFailed
   */
  checkStream(base: RestoredFilesVerificationResult): Promise<BackupStreamVerificationResult>;
  /**
   * Starts Postgres on the restored files, replays the WAL, reads every row, and checks pages and indexes.
   * @throws VerificationFailed if Postgres rejects the files
   */
  verifyDatabase(end?: WalReplayEnd): Promise<DatabaseVerificationResult>;
}

export function createRecoveryOperations(
  host: RestoreHost,
  { replay, accept }: RestorePoint,
  settings: RecoverySettings,
): RecoveryOperations {
  const { folder, environment } = settings;
  const volume = restoredPostgresVolume(folder);
  const extracted = (path: string): string => extractedBackupPath(folder, path);
  const readFile = async (path: string): Promise<string> => (await host.run(buildReadFileScript(path))).join("\n");

  return {
    async checkFiles(): Promise<RestoredFilesVerificationResult> {
      const [manifest, backupManifest, inventory] = await settleAll([
        readFile(extracted(BACKUP_PATHS.manifest)).then(parseBackupManifest),
        readFile(`${extracted(BACKUP_PATHS.postgres)}/backup_manifest`).then((text) => `${text}\n`),
        host.run(buildReadFileScript(extracted(BACKUP_PATHS.inventory))).then(parseObjectInventory),
      ]);
      const [postgres, objects, cluster] = await settleAll([
        hashFiles(host, extracted(BACKUP_PATHS.postgres), parseManifestHashAlgorithm(backupManifest)),
        hashFiles(host, extracted(BACKUP_PATHS.objects)),
        hashFiles(host, extracted(BACKUP_PATHS.cluster)),
      ]);
      const problems = [
        ...findPostgresFileProblems(backupManifest, postgres, manifest),
        ...findObjectInventoryProblems(inventory, manifest.objects),
        ...clusterSnapshotProblems(manifest, cluster.files),
        ...(manifest.environment === environment
          ? []
          : [`the backup belongs to "${manifest.environment}", not to "${environment}"`]),
      ];
      if (problems.length === 0) await host.run(buildMovePgdataScript(folder));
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
        host.run(buildListObjectVersionsScript(objects)),
        hashFiles(host, objects),
      ]);
      const mark = parseBackupStreamPosition({ identity, mark: markText }, replay!, postgres);
      const end = await findReplayEnd(host, { stream, volume }, postgres, mark, to);
      const replayAll = accept?.includes("unmarked-wal");
      // If the data node's clock was set back, apply the newest object versions regardless of the restore's target
      // time: restored rows may reference objects that are dated after it.
      const { versions, problems } = selectObjectVersions(
        descriptions,
        files,
        replayAll || end.clockStepped ? undefined : to,
      );
      const [unmarked] = await settleAll([
        replayAll || Date.parse(mark.time) === to.getTime()
          ? findCommitsAfterRecoveryPoint(host, volume, postgres, end)
          : undefined,
        host.run(buildApplyObjectVersionsScript(objects, extracted(BACKUP_PATHS.objects), versions)),
      ]);
      return {
        ...end,
        ...(replayAll && unmarked && computeWalReplayEndForCommit(unmarked.lastCommit, postgres)),
        unmarked,
        objectProblems: problems,
        inventory: mergeObjectVersionsIntoInventory(inventory, versions),
        mirrored: versions.length,
      };
    },
    verifyDatabase: (end) => recoverDatabase(host, volume, settings, end),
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
