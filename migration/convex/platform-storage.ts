/**
 * Accesses, over SSH, the storage that Convex on Nomad uses: the nodes' disks, its Postgres database and its backups.
 */
import { z } from "zod";
import { CONVEX_ROLE, toConvexDatabaseName } from "../../constructs/jobs/postgres";
import { loadShellScript } from "../../constructs/shell-script";
import {
  CURRENT_STREAM_FILE,
  IMPORT_LAG_DEADLINE_FILE,
  STREAM_FILES,
  STREAMS_FOLDER,
} from "../../contracts/backup-stream";
import { imageReference } from "../../contracts/images";
import { CONVEX_BUCKETS, DEFAULT_PORTS, JOBS, type JobName } from "../../contracts/services";
import { sh, shellCode } from "../../contracts/shell";
import { hostVolume } from "../../contracts/volumes";
import { quoteSqlLiteral } from "../../contracts/sql";
import { readImageLock } from "../../environments/files";
import { getBackupNode, type Environment } from "../../environments/schema";
import type { Connection } from "../../scripts/systems/connection";
import { omitCredentialVariables } from "../../scripts/systems/credentials";
import { imageLockPath } from "../../scripts/systems/image-lock";
import { NomadApi } from "../../scripts/systems/nomad/api";
import { NomadOperatorClient } from "../../scripts/systems/nomad/operator";
import { buildPostgresContainerLookupScript, connectToPlatformDatabase } from "../../scripts/systems/platform-postgres";
import { runScript } from "../../scripts/systems/ssh";
import { uploadFile, type LocalFileWithChecksum } from "../systems/upload";
import { wrapRemoteShellScript } from "../../scripts/data/restore/node/shell";
import { buildImportModeSql, BACKUP_LAG_ALERT_MUTE_DURATION, type PostgresImportModeControl } from "./import-mode";
import { allowInDryRun } from "../../scripts/command/write-guard";

export interface FolderFreeSpace {
  readonly node: string;
  readonly path: string;
  /** Identifies the file system that holds `path`. Folders on the same node and file system share their free space. */
  readonly fileSystem: string;
  readonly freeBytes: number;
}

export interface StorageUsage {
  /** Free space by folder. `allocations` is Nomad's folder on the backup node, where base backups are staged. */
  readonly disks: Readonly<Record<"postgres" | "objectstore" | "backup" | "allocations", FolderFreeSpace>>;
  /** Size of all of Postgres's databases. */
  readonly postgresBytes: number;
  /** The part of `postgresBytes` that is Convex's database. */
  readonly convexDatabaseBytes: number;
  readonly objectBytes: number;
  /** The most WAL that Postgres retains for the backup's stream. */
  readonly maxSlotWalBytes: number;
}

/** State of the backup stream and the base backups on the backup node. Times are ISO 8601. */
export interface BackupState {
  /** The current time, by the backup node's clock. */
  readonly now: string;
  /** Id of the WAL stream being received. It changes when the WAL chain breaks. */
  readonly stream?: string;
  readonly recoveryPoint?: string;
  /** Start of the newest stored base backup. */
  readonly newestBase?: string;
}

export interface PlatformStorage extends PostgresImportModeControl {
  /** Stores a verified copy of a file on each app node. @returns their locations */
  keepArchive(upload: LocalFileWithChecksum, name: string): Promise<string[]>;
  /** Returns the free disk space and the size of the stored data. @throws Error if any value cannot be read */
  usage(): Promise<StorageUsage>;
  backupState(): Promise<BackupState>;
  /**
   * Makes the next backup run take a base backup, and starts the backup job unless it is already running.
   * @returns "scheduled" if the job could not be started, as without a Nomad token. Its next periodic run takes the
   * backup
   */
  requestBaseBackup(): Promise<"started" | "running" | "scheduled">;
  /**
   * Irreversibly deletes everything in Convex, including its functions and variables. Convex then restarts, empty.
   * @returns why Convex's stored files could not be deleted from the object store, or undefined if they were
   */
  eraseConvex(): Promise<string | undefined>;
}

const count = z.string().regex(/^\d+$/).transform(Number);
const backupStateSchema = z.object({
  now: z.iso.datetime(),
  stream: z.string().optional(),
  recoveryPoint: z.string().optional(),
  newestBase: z.string().optional(),
});

/** Parses `name=value` lines, omitting empty values. */
const parseFields = (lines: readonly string[]): Record<string, string | undefined> =>
  Object.fromEntries(
    lines.flatMap((line) => [/^(\w+)=(.+)$/.exec(line)?.slice(1) ?? []].filter(({ length }) => length > 0)),
  );

type AppNode = Environment["nodes"][number];
const volumePath = ({ volumesRoot }: AppNode, job: JobName): string => `${volumesRoot}/${hostVolume(job)}`;

export function connectToPlatformStorage(connection: Connection, signal?: AbortSignal): PlatformStorage {
  const { env } = connection;
  const dataNode = env.nodes.find(({ name }) => name === env.dataPlane.node)!;
  const backupNode = getBackupNode(env);
  const backupVolume = volumePath(backupNode, JOBS.backup);
  const importUntil = `${backupVolume}/${STREAMS_FOLDER}/${IMPORT_LAG_DEADLINE_FILE}`;
  const database = toConvexDatabaseName(env.dataPlane.convexInstance);
  const run = ({ name }: AppNode, script: string): Promise<string[]> =>
    runScript(connection.machine(name), wrapRemoteShellScript(script), {
      variables: omitCredentialVariables(connection.variables),
      signal,
    });
  const read: typeof run = (node, script) => allowInDryRun("read", () => run(node, script));
  const query = async (node: AppNode, name: "disk" | "used", path: string): Promise<string> =>
    (await read(node, loadShellScript("migration/convex/inspect-disks.sh", { QUERY: [name, path] })))[0];
  const parseCount = (text: string | undefined, what: string): number => {
    const parsed = count.safeParse(text);
    if (!parsed.success) throw new Error(`${what} was reported as "${text ?? ""}", which is not a number`);
    return parsed.data;
  };
  const readDisk = async (node: AppNode, path: string): Promise<FolderFreeSpace> => {
    const [fileSystem, freeKib] = (await query(node, "disk", path))?.split(" ") ?? [];
    const freeBytes = 1024 * parseCount(freeKib, `the free space of ${path} on ${node.name}`);
    return { node: node.name, path, fileSystem, freeBytes };
  };
  return {
    async setImportMode(on) {
      // Omit the abort signal when leaving import mode, so that `max_wal_size` is reset even after an interrupt.
      await connectToPlatformDatabase(connection, on ? signal : undefined).query(buildImportModeSql(on));
      const until = shellCode(`$(($(date +%s) + ${BACKUP_LAG_ALERT_MUTE_DURATION.seconds}))`);
      if (on)
        await run(backupNode, sh`umask 022; echo ${until} >${importUntil}.new; mv ${importUntil}.new ${importUntil}`);
    },
    async keepArchive(upload, name) {
      const options = { variables: omitCredentialVariables(connection.variables), signal };
      const locations: string[] = [];
      for (const node of env.nodes) {
        const path = `${node.volumesRoot}/gvfx-archive/${name}`;
        await uploadFile((script) => runScript(connection.machine(node.name), script, options), upload, path);
        locations.push(`${node.name}:${path}`);
      }
      return locations;
    },
    async usage() {
      const objectVolume = volumePath(dataNode, JOBS.objectstore);
      const [postgres, objectstore, backup, allocations, objectKib, sizes] = await Promise.all([
        readDisk(dataNode, volumePath(dataNode, JOBS.postgres)),
        readDisk(dataNode, objectVolume),
        readDisk(backupNode, backupVolume),
        readDisk(backupNode, env.nomad.dataDir),
        query(dataNode, "used", objectVolume),
        allowInDryRun("read", () =>
          connectToPlatformDatabase(connection, signal).query(
            `SELECT sum(pg_database_size(oid)) FROM pg_database; SELECT pg_database_size(${quoteSqlLiteral(database)});`,
          ),
        ),
      ]);
      return {
        disks: { postgres, objectstore, backup, allocations },
        postgresBytes: parseCount(sizes[0], "the size of Postgres"),
        convexDatabaseBytes: parseCount(sizes[1], "the size of Convex's database"),
        objectBytes: 1024 * parseCount(objectKib, `the size of ${objectVolume}`),
        maxSlotWalBytes: env.dataPlane.backup.maxSlotWal.bytes,
      };
    },
    async backupState() {
      const script = loadShellScript("migration/convex/inspect-backup.sh", {
        VOLUME: backupVolume,
        STREAMS_FOLDER,
        CURRENT_STREAM_FILE,
        ENDED_FILE: STREAM_FILES.ended,
        MARK_FILE: STREAM_FILES.mark,
      });
      return backupStateSchema.parse(parseFields(await read(backupNode, script)));
    },
    async requestBaseBackup() {
      await run(backupNode, sh`rm -f ${importUntil}; touch ${backupVolume}/base-due`);
      try {
        const nomad = connection.nomad("operator");
        // Check for a running backup first, because Nomad ignores prohibit_overlap when a periodic job is forced.
        if ((await new NomadApi(nomad).activeRuns(JOBS.backup, "the backup")).length > 0) return "running";
        await new NomadOperatorClient(nomad).forcePeriodic(JOBS.backup);
        return "started";
      } catch {
        return "scheduled";
      }
    },
    async eraseConvex() {
      const script = loadShellScript("migration/convex/erase-convex.sh", {
        NAMESPACE: env.nomad.namespace,
        CONVEX_JOB: JOBS.convex,
        FIND_POSTGRES: shellCode(buildPostgresContainerLookupScript(volumePath(dataNode, JOBS.postgres))),
        DATABASE: database,
        ROLE: CONVEX_ROLE,
        OBJECTSTORE_JOB: JOBS.objectstore,
        OBJECTSTORE_TASK: "minio",
        OBJECTSTORE_PORT: DEFAULT_PORTS.objectstore,
        CLIENT_IMAGE: imageReference(env.images.minioClient, readImageLock(imageLockPath(env)).minioClient),
        FILES_BUCKET: CONVEX_BUCKETS.S3_STORAGE_FILES_BUCKET,
      });
      const { files = "no reason given" } = parseFields(await run(dataNode, script));
      return files === "deleted" ? undefined : files;
    },
  };
}
