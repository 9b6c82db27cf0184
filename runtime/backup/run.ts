/** Settings of a backup run, and the shared folder through which the run's tasks exchange results. */
import { mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { DestinationSettings } from "../shared/alert-formats";

/** Settings that the gvfx-backup job passes to its `collect` and `report` tasks. */
export interface BackupSettings {
  environment: string;
  /** Nomad namespace. */
  namespace: string;
  buckets: readonly string[];
  /** Base URL of MinIO. */
  objectstore: string;
  /** Margin for clock skew: objects deleted up to this long before the dump began are copied too. */
  deletedMarginMs: number;
  /** Timeout of one backup step, such as the Postgres dump. */
  stepMs: number;
  /** Whether Consul and Vault snapshots are permitted. `vault` is absent in an environment without Vault. */
  clusterSnapshots: {
    consul: ClusterSnapshotPermission;
    vault?: ClusterSnapshotPermission & { address?: string; caFile?: string };
  };
  /** Disk space that a run must leave free on its node. */
  reserveBytes: number;
  /** Name of the node that runs Postgres and MinIO. When it changes, backups move to another node's volume. */
  dataNode: string;
  /** Name of the app node that is not the data node. It normally stores the backups. */
  backupNode: string;
  /** Whether backups are also copied to S3. */
  copies: boolean;
  /** Path of the Nomad variable that holds the backup status. */
  statusVariable: string;
  /** Mount path of the backup volume. */
  volume: string;
  alerts: DestinationSettings;
}

/** Whether the environment permits snapshots of a cluster, and if not, why. */
export interface ClusterSnapshotPermission {
  permitted: boolean;
  reason?: string;
}

/** Clock, logger and initial retry delay of a backup step. */
export interface BackupStepContext {
  now: () => number;
  log: (message: string) => void;
  pauseMs?: number;
}

export interface BackupReportTaskContext extends BackupStepContext {
  /** Resolves when Nomad stops the `report` task, which it does once the run's other tasks have ended. */
  ended: Promise<void>;
}

/** The folder shared by the tasks of one backup run. Tasks report their results as step files in `steps/`. */
export class BackupRunFolder {
  private readonly steps: string;

  /** @param folder the tasks' shared folder, NOMAD_ALLOC_DIR/data */
  constructor(private readonly folder: string) {
    this.steps = join(folder, "steps");
    mkdirSync(this.steps, { recursive: true, mode: 0o700 });
  }

  path(name: string): string {
    return join(this.folder, name);
  }

  /** Returns the content of a step file, or undefined if it does not exist yet. */
  read(name: string): string | undefined {
    try {
      return readFileSync(join(this.steps, name), "utf8");
    } catch (error) {
      // Rethrow all errors except a missing file. Otherwise, callers would keep polling a file that they cannot read.
      if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
      throw error;
    }
  }

  /** Writes a step file atomically. */
  write(name: string, text: string): void {
    const file = join(this.steps, name);
    writeFileSync(`${file}.new`, text, { mode: 0o600 });
    renameSync(`${file}.new`, file);
  }

  /** Parses a step file of `name=value` lines. Returns undefined if the file does not exist yet. */
  readKeyValues(name: string): Record<string, string> | undefined {
    const text = this.read(name);
    return text === undefined
      ? undefined
      : Object.fromEntries(
          text
            .split("\n")
            .filter((line) => line.includes("="))
            .map((line) => [line.slice(0, line.indexOf("=")), line.slice(line.indexOf("=") + 1)]),
        );
  }
}
