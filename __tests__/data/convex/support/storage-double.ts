/** A test double of the platform's disks and backups, in memory. */
import type {
  BackupState,
  FolderFreeSpace,
  PlatformStorage,
  StorageUsage,
} from "../../../../migration/convex/platform-storage";

const NOW = "2026-02-01T13:00:00Z";

export class StorageDouble implements PlatformStorage {
  /** Free bytes per node. Each node has one file system. */
  free = { data: 1e12, backup: 1e12 };
  convexDatabaseBytes = 10e6;
  importMode = false;
  archived: string | undefined;
  /** If set, every call fails with this message. */
  failure: string | undefined;
  backup: BackupState = { now: NOW, stream: "s1", recoveryPoint: NOW, newestBase: "2026-02-01T03:00:00Z" };
  /** The outcome of a requested base backup. */
  run: "stores" | "fails" | "hangs" | "forbidden" = "stores";

  constructor(private readonly erase: () => void | Promise<void> = () => undefined) {}

  async setImportMode(on: boolean): Promise<void> {
    this.requireReachable();
    this.importMode = on;
  }

  async keepArchive({ file }: { file: string }, name: string): Promise<string[]> {
    this.requireReachable();
    this.archived = file;
    return [`data:${name}`, `backup:${name}`];
  }

  async usage(): Promise<StorageUsage> {
    this.requireReachable();
    const disk = (node: "data" | "backup", path: string): FolderFreeSpace => ({
      node,
      path,
      fileSystem: "sda1",
      freeBytes: this.free[node],
    });
    return {
      disks: {
        postgres: disk("data", "/srv/postgres"),
        objectstore: disk("data", "/srv/objects"),
        backup: disk("backup", "/srv/backup"),
        allocations: disk("backup", "/nomad/alloc"),
      },
      postgresBytes: this.convexDatabaseBytes + 30e6,
      convexDatabaseBytes: this.convexDatabaseBytes,
      objectBytes: 1e6,
      maxSlotWalBytes: 4 * 2 ** 30,
    };
  }

  async backupState(): Promise<BackupState> {
    this.requireReachable();
    return this.backup;
  }

  async requestBaseBackup(): ReturnType<PlatformStorage["requestBaseBackup"]> {
    this.requireReachable();
    if (this.run === "stores") this.backup = { ...this.backup, newestBase: NOW };
    return ({ stores: "started", fails: "started", hangs: "running", forbidden: "scheduled" } as const)[this.run];
  }

  async eraseConvex(): Promise<undefined> {
    this.requireReachable();
    await this.erase();
    this.convexDatabaseBytes = 10e6;
    return undefined;
  }

  private requireReachable(): void {
    if (this.failure !== undefined) throw new Error(this.failure);
  }
}
