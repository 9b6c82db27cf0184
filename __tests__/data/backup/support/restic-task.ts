/**
 * Runs the backup job's `restic` task with a real restic, and fakes the output of the `database` and `collect` tasks.
 */
import { spawnSync } from "node:child_process";
import { existsSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { RESTIC_SCRIPT } from "../../../../constructs/jobs/backup-scripts";
import { writeDumpResult } from "./bundled-program";
import { createCheapRepository } from "./cheap-repository";
import type { RunFolder } from "./run-folder";

export const resticMissing = (): string | undefined =>
  spawnSync("restic", ["version"], { stdio: "ignore" }).status === 0 ? undefined : "restic not found";

/** Start of a double of GNU cp that always loses the race with the writers of the mark and the key. */
export const CP_LOSING_RACES = `case " $* " in *mark.json\\ * | */key\\ *)
  echo "cp: skipping file, as it was replaced while being copied" >&2; exit 1 ;;
esac`;

export interface Snapshot {
  readonly id: string;
  readonly tags: string[];
  readonly hostname: string;
  readonly paths: string[];
}

export class ResticTask {
  readonly volume: string;
  readonly local: string;
  /** Path of a local restic repository that substitutes for S3. */
  readonly remote: string;
  readonly s3: Readonly<Record<string, string>>;
  private runs = 1;

  constructor(private readonly folder: RunFolder) {
    this.volume = join(folder.root, "volume");
    this.local = join(this.volume, "restic");
    this.remote = join(folder.root, "s3");
    this.s3 = {
      S3_REPOSITORY: this.remote,
      S3_REGION: "us-east-1",
      BACKUP_S3_KEY_ID: "id",
      BACKUP_S3_SECRET_KEY: "s3-secret",
    };
    mkdirSync(this.volume);
    writeFileSync(join(folder.root, "key"), "the key\n");
    this.writeBaseBackup("one");
  }

  /** Creates both repositories in advance, with keys that open quickly. */
  withRepositories(): this {
    for (const path of [this.local, this.remote]) createCheapRepository(path, "the key");
    return this;
  }

  /** Puts a test double before a program in the task's PATH. `script` runs first, then the real program. */
  intercept(program: string, script: string): void {
    mkdirSync(join(this.folder.root, "doubles"), { recursive: true });
    const text = `#!/bin/sh\nPATH='${process.env.PATH}'\n${script}\nexec ${program} "$@"\n`;
    writeFileSync(join(this.folder.root, "doubles", program), text, { mode: 0o755 });
  }

  /** Runs the task until it waits for a base backup, and stops it there, as Nomad does when `database` fails. */
  startWithoutDatabase(env: Readonly<Record<string, string>> = {}): void {
    this.intercept("sleep", `[ ! -e ${this.folder.steps}/plan ] || kill $PPID`);
    this.start(env, { databaseAnswers: false });
    this.intercept("sleep", "");
  }

  /** Returns the run ids of a repository's base backups, oldest first. */
  bases(repository: string): string[] {
    return this.snapshots(repository).flatMap(({ tags }) => (tags[0] === "gvfx" ? [tags[1].slice("run:".length)] : []));
  }

  /** Returns a file's content in each stream snapshot of a repository. */
  streamed(repository: string, path: string): string[] {
    return this.snapshots(repository)
      .filter(({ tags }) => tags[0] === "gvfx-stream")
      .map(({ id }) => this.restic(repository, "--no-lock", "dump", id, join(this.volume, "staged", path)).stdout);
  }

  /** Writes the files of a fake base backup that starts in the given WAL segment. */
  writeBaseBackup(content: string | Buffer, segment = 2): void {
    for (const [path, text] of [
      ["postgres/PG_VERSION", "17\n"],
      ["postgres/backup_label", `START WAL LOCATION: 0/${segment}000028 (file ${segmentName(segment)})\n`],
      ["postgres/backup_manifest", "{}\n"],
      ["objects/convex-files/a/b", content],
      ["objects.jsonl", "{}\n"],
      ["cluster/nomad.snap", "snap"],
      ["manifest.json", "{}\n"],
    ] as const)
      this.folder.write(path, text);
  }

  /**
   * Runs the `restic` task to completion. A second call without `nextRun()` simulates a restart within the same run.
   */
  start(
    env: Readonly<Record<string, string>> = {},
    { databaseAnswers = true, nomadRevision = "", script = RESTIC_SCRIPT } = {},
  ) {
    this.folder.write("steps/cluster", nomadRevision);
    if (databaseAnswers && !existsSync(join(this.folder.steps, "dumped"))) {
      writeDumpResult(this.folder, new Date().toISOString().replace(/\.\d+/, ""));
      this.folder.write("steps/collected", "");
    }
    return this.folder.runScript("sh", script, {
      PATH: `${join(this.folder.root, "doubles")}:${process.env.PATH}`,
      NOMAD_ALLOC_ID: `run-${this.runs}`,
      BACKUP_MOUNT: this.volume,
      RESTIC_REPOSITORY: this.local,
      RESTIC_PASSWORD_FILE: join(this.folder.root, "key"),
      SNAPSHOT_HOST: "gvfx",
      KEEP_LAST: "2",
      KEEP_DAILY: "0",
      KEEP_WEEKLY: "0",
      KEEP_WAL_SECONDS: "604800",
      BASE_SECONDS: "86400",
      MAX_LAG_SECONDS: "120",
      CHECK_SECONDS: "86400",
      RUN_SECONDS: "540",
      NODE: "server-2",
      DATA_NODE: "server-1",
      RESERVE_MIB: "1",
      DATA_NODE_RESERVE_MIB: "2",
      BALLAST_MIB: "1",
      ...env,
    });
  }

  nextRun(): void {
    this.runs += 1;
    rmSync(this.folder.steps, { recursive: true });
  }

  restic(repository: string, ...args: string[]) {
    const key = join(this.folder.root, "key");
    return spawnSync("restic", ["--no-cache", "-r", repository, "--password-file", key, ...args], { encoding: "utf8" });
  }

  snapshots(repository: string): Snapshot[] {
    return JSON.parse(this.restic(repository, "--no-lock", "snapshots", "--json").stdout) as Snapshot[];
  }
}

export const segmentName = (segment: number): string => `00000001${String(segment).padStart(16, "0")}`;
