/** Checks whether the data node and the backup node have the disk space for an import. Performs no I/O. */
import { IMPORT_MAX_WAL_MIB } from "../../contracts/postgres";
import { BACKUP_DISK_RESERVE } from "../../contracts/volumes";
import { formatBytes } from "../../scripts/command/format";
import type { FolderFreeSpace, StorageUsage } from "./platform-storage";
import {
  BACKUP_COMPRESSED_SIZE_RATIO,
  IMPORT_DISK_BYTES_COEFFICIENTS,
  POSTGRES_COPY_WRITE_AMPLIFICATION,
  estimateSecondsOrBytesFromDataSize,
} from "./reference-figures";
import { type ConvexDataSize } from "./size";

/** WAL that Postgres keeps between checkpoints, in addition to the WAL that the backup's replication slot retains. */
const CHECKPOINT_WAL_BYTES = IMPORT_MAX_WAL_MIB * 2 ** 20;
/**
 * Number of Convex snapshots that an import leaves in the object store: the uploaded one, an export to verify the
 * import, and an export for a rollback. Backups exclude them.
 */
const STORED_SNAPSHOTS = 3;

interface ImportSize extends ConvexDataSize {
  /** Size of the app's Postgres tables that are copied too. @default 0 */
  readonly postgresBytes?: number;
  /**
   * Size of the data that is imported, if that is only part of the snapshot. Both app nodes then keep the whole
   * snapshot as an archive.
   * @default the whole snapshot
   */
  readonly imported?: ConvexDataSize;
}

interface FileSystemDemand {
  readonly node: string;
  readonly paths: readonly string[];
  readonly freeBytes: number;
  /** Disk space that the import needs, including the reserve for Nomad and Consul. */
  readonly neededBytes: number;
}

export interface ImportDiskSpaceEstimate {
  readonly fileSystems: readonly FileSystemDemand[];
  /** WAL that the import is expected to write. */
  readonly walBytes: number;
  /** Whether `walBytes` exceeds the WAL that Postgres retains for the backup stream, which can break the WAL chain. */
  readonly mayBreakWalChain: boolean;
}

/**
 * Computes the disk space that an import needs on each file system, and the WAL that it writes.
 * @param erasesConvex whether Convex's database is emptied first, which frees its space
 */
export function estimateImportDiskSpace(
  whole: ImportSize,
  usage: StorageUsage,
  erasesConvex = false,
): ImportDiskSpaceEstimate {
  const size = { ...whole, ...whole.imported };
  const archive = whole.imported
    ? estimateSecondsOrBytesFromDataSize(IMPORT_DISK_BYTES_COEFFICIENTS.snapshot, whole)
    : 0;
  const { disks, maxSlotWalBytes } = usage;
  const written = (what: "database" | "wal"): number =>
    estimateSecondsOrBytesFromDataSize(IMPORT_DISK_BYTES_COEFFICIENTS[what], size) +
    POSTGRES_COPY_WRITE_AMPLIFICATION[what] * (size.postgresBytes ?? 0);
  const wal = written("wal");
  const growth = written("database") - (erasesConvex ? usage.convexDatabaseBytes : 0);
  const postgresAfter = usage.postgresBytes + growth;
  const { fileBytes } = size;
  // The backup node holds the streamed WAL and objects until the next base backup is stored, so it needs space for the
  // stream and the base backup at once.
  const stream = wal + fileBytes;
  const repository = BACKUP_COMPRESSED_SIZE_RATIO * (wal + postgresAfter) + fileBytes;
  const fileSystems = sumByFileSystem([
    [disks.postgres, growth + Math.min(wal, maxSlotWalBytes + CHECKPOINT_WAL_BYTES)],
    [
      disks.objectstore,
      archive +
        fileBytes +
        STORED_SNAPSHOTS * estimateSecondsOrBytesFromDataSize(IMPORT_DISK_BYTES_COEFFICIENTS.snapshot, size),
    ],
    [disks.backup, archive + stream + repository],
    [disks.allocations, postgresAfter + usage.objectBytes + fileBytes],
  ]);
  return { fileSystems, walBytes: Math.round(wal), mayBreakWalChain: wal > maxSlotWalBytes };
}

function sumByFileSystem(demands: readonly (readonly [FolderFreeSpace, number])[]): FileSystemDemand[] {
  const sums = new Map<string, FileSystemDemand>();
  for (const [{ node, fileSystem, path, freeBytes }, bytes] of demands) {
    const key = `${node} ${fileSystem}`;
    const sum = sums.get(key) ?? { node, paths: [], freeBytes, neededBytes: BACKUP_DISK_RESERVE.bytes };
    sums.set(key, {
      node,
      paths: [...sum.paths, path],
      freeBytes: Math.min(sum.freeBytes, freeBytes),
      neededBytes: sum.neededBytes + Math.max(0, Math.round(bytes)),
    });
  }
  return [...sums.values()];
}

const formatDemand = ({ node, paths, freeBytes, neededBytes }: FileSystemDemand): string =>
  `${node} needs ${formatBytes(neededBytes)} for ${paths.join(" and ")}, and has ${formatBytes(freeBytes)} free`;

export const findCapacityProblems = ({ fileSystems }: ImportDiskSpaceEstimate): string[] =>
  fileSystems
    .filter(({ freeBytes, neededBytes }) => freeBytes < neededBytes)
    .map(
      (demand) =>
        `${formatDemand(demand)}: the import or its backup would fill that disk. Fix: free disk space there, or enlarge the disk`,
    );

export const describeFreeSpaceReadError = (error: Error): string =>
  `the nodes' free disk space cannot be read (${error.message}), so the import might fill a disk. Fix: check SSH to both app nodes, and that Postgres runs`;

export function formatCapacity({ fileSystems, walBytes, mayBreakWalChain }: ImportDiskSpaceEstimate): string[] {
  const walWarning = [
    `The import writes about ${formatBytes(walBytes)} of WAL, more than dataPlane.backup.maxSlotWal retains.`,
    "  If the backup's stream falls that far behind, the WAL chain breaks and you are paged. A base backup follows either way.",
  ];
  return [
    ...fileSystems.map((demand) => `Disk space: ${formatDemand(demand)}`),
    ...(mayBreakWalChain ? walWarning : []),
  ];
}
