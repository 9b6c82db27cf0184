/** What the tasks of a run tell each other: files in the folder that they share. */
import { mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { DestinationSettings } from "../guardian/destination";

export interface Settings {
  environment: string;
  /** Of Nomad. */
  namespace: string;
  buckets: readonly string[];
  /** Base URL of MinIO. */
  objectstore: string;
  /** Objects whose deletion is at most this much older than the dump's start are copied too. */
  deletedMarginMs: number;
  /** What hangs for longer is ended. */
  stepMs: number;
  /** No `vault` in an environment without Vault. */
  clusterSnapshots: { consul: Permission; vault?: Permission & { address?: string; caFile?: string } };
  /** Free space that a run leaves on the node's disk. */
  reserveBytes: number;
  /** Node that holds the data: where it changes, so does the backups' volume. */
  dataNode: string;
  /** The other app node. */
  backupNode: string;
  /** Whether there is a second copy in S3. */
  copies: boolean;
  /** Nomad variable with the outcome. */
  statusVariable: string;
  alerts: DestinationSettings;
}

export interface Permission {
  permitted: boolean;
  reason?: string;
}

export interface NomadAccess {
  socketPath?: string;
  address?: string;
  token: string;
}

export interface Runtime {
  now: () => number;
  log: (message: string) => void;
  pauseMs?: number;
}

export class Run {
  private readonly steps: string;

  /** @param folder that the tasks share: NOMAD_ALLOC_DIR/data */
  constructor(private readonly folder: string) {
    this.steps = join(folder, "steps");
    mkdirSync(this.steps, { recursive: true, mode: 0o700 });
  }

  path(name: string): string {
    return join(this.folder, name);
  }

  /** What a step left; undefined while it has not. */
  read(name: string): string | undefined {
    try {
      return readFileSync(join(this.steps, name), "utf8");
    } catch (error) {
      // Only what is not there is waited for: a folder that may not be read would be waited for in vain.
      if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
      throw error;
    }
  }

  /** Whole or not at all. */
  write(name: string, text: string): void {
    const file = join(this.steps, name);
    writeFileSync(`${file}.new`, text, { mode: 0o600 });
    renameSync(`${file}.new`, file);
  }

  /** Facts that a shell script left, a line each: name=value. */
  facts(name: string): Record<string, string> | undefined {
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
