/**
 * Records the usage of the backup disk and the data disk (contracts/disk-usage.ts). It measures the backup disk through
 * the mounted volume, and the data disk through MinIO, so both figures are those of the volumes' own file systems.
 */
import { statfsSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { DISK_USAGE_VARIABLE, DISKS, type Disk, type DiskSpace } from "../../contracts/disk-usage";
import { updatePeakDiskUsage, HOUR_MS, parseDiskUsage } from "../shared/disk-trend";
import { tryParseJson } from "../shared/http";
import { describeError } from "../shared/errors";
import { NomadClient, type NomadConnection } from "../shared/nomad";
import { repeatForever } from "./repeat";
import type { BackupStepContext } from "./run";
import { S3Client, type S3Credentials } from "./s3";

/**
 * Interval between disk measurements. It is short enough to catch the peak from a backup's temporary files, which exist
 * for a minute or more. Also the timeout of a request to MinIO.
 */
const SAMPLE_INTERVAL_MS = 10_000;
/** Interval between writes of the disk usage to Nomad. It is long, because each is a Raft write. */
const PUBLISH_INTERVAL_MS = 300_000;

export interface DiskRecorderSettings {
  namespace: string;
  /** Base URL of MinIO. */
  objectstore: string;
  disks: {
    backupFolder: string;
    nodes: Record<Disk, string>;
    /** Period over which each peak of disk use is recorded: the base backup interval, but at least a day. */
    cycleMs: number;
  };
}

export class DiskUsageRecorder {
  #items: Record<string, string> | undefined;
  readonly #publishedAt: Record<Disk, number> = { data: -Infinity, backup: -Infinity };

  constructor(
    private readonly settings: DiskRecorderSettings,
    private readonly nomad: NomadConnection,
    private readonly key: S3Credentials,
    private readonly runtime: BackupStepContext,
  ) {}

  run(): Promise<never> {
    const recordAndPause = (): Promise<void> => this.record().then(() => sleep(SAMPLE_INTERVAL_MS));
    return repeatForever("disk use cannot be recorded", recordAndPause, this.runtime.log);
  }

  /**
   * Measures the data and backup disks, and periodically writes the results to Nomad. If a measurement fails, throws
   * after handling the other disk.
   */
  async record(): Promise<void> {
    const { namespace, disks } = this.settings;
    const nomad = new NomadClient(this.nomad, namespace);
    const items = (this.#items ??= (await nomad.readVariable(DISK_USAGE_VARIABLE))?.Items ?? {});
    const now = this.runtime.now();
    const measured: Disk[] = [];
    const errors: string[] = [];
    for (const disk of DISKS) {
      try {
        const space = disk === "data" ? await this.#measureDataDisk() : this.#measureBackupDisk();
        const node = disks.nodes[disk];
        const earlier = parseDiskUsage(items[disk], node);
        const used = space.totalBytes - space.freeBytes;
        const peaks = updatePeakDiskUsage(earlier?.peaks ?? [], used, now, disks.cycleMs);
        const hourlyPeaks = updatePeakDiskUsage(earlier?.hourlyPeaks ?? [], used, now, HOUR_MS);
        items[disk] = JSON.stringify({ node, measuredAt: new Date(now).toISOString(), ...space, peaks, hourlyPeaks });
        measured.push(disk);
      } catch (error) {
        errors.push(`${disk} disk: ${describeError(error)}`);
      }
    }
    if (measured.some((disk) => Math.abs(now - this.#publishedAt[disk]) >= PUBLISH_INTERVAL_MS)) {
      await nomad.writeVariable(DISK_USAGE_VARIABLE, items);
      for (const disk of measured) this.#publishedAt[disk] = now;
    }
    if (errors.length > 0) throw new Error(errors.join("; "));
  }

  #measureBackupDisk(): DiskSpace {
    const { blocks, bavail, bsize } = statfsSync(this.settings.disks.backupFolder);
    return { totalBytes: blocks * bsize, freeBytes: bavail * bsize };
  }

  async #measureDataDisk(): Promise<DiskSpace> {
    const connection = new AbortController();
    const timeout = setTimeout(() => connection.abort(new Error("MinIO did not respond")), SAMPLE_INTERVAL_MS);
    try {
      const minio = new S3Client({ endpoint: this.settings.objectstore, ...this.key }, connection.signal);
      let text = "";
      for await (const chunk of await minio.get("/minio/admin/v3/storageinfo")) text += chunk;
      const drive = tryParseJson<{ Disks?: { totalspace?: number; availspace?: number }[] }>(text)?.Disks?.[0];
      if (!drive?.totalspace) throw new Error("MinIO reports no size for its drive");
      // MinIO omits `availspace` when it is zero.
      return { totalBytes: drive.totalspace, freeBytes: drive.availspace ?? 0 };
    } finally {
      clearTimeout(timeout);
      connection.abort();
    }
  }
}
