/**
 * Runs the backup jobs of a release, or of this checkout, on the nodes of stream-fixture.ts. Postgres and restic are
 * real. MinIO, Nomad and the object mirror are doubles.
 */
import { execFileSync, spawn, type ChildProcess } from "node:child_process";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { existsSync, mkdirSync, readFileSync, renameSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { BACKUP_ROLE } from "../../../../constructs/jobs/postgres";
import type { TaskSpec } from "../../../../constructs/nomad/spec";
import { waitUntil } from "../../../support/wait";
import { SECRETS, testSettings } from "../../backup/support/bundled-program";
import { POSTGRES_PATH, type PostgresServer } from "../../backup/support/postgres-server";
import { at, KEY, put } from "./stream-fixture";

export const CHECKOUT = join(__dirname, "../../../..");
export const BACKUP_PASSWORD = "backup-secret";

const PRINT_TASKS = `
const { existsSync } = require("node:fs");
const example = existsSync("__tests__/jobs/support") ? "support/example-environment" : "worked-example";
const { environment, pinned } = require("./__tests__/jobs/" + example);
const jobs = [require("./constructs/jobs/backup").backupJob];
if (existsSync("constructs/jobs/backup-stream.ts"))
  jobs.push(require("./constructs/jobs/backup-stream").backupStreamJob);
console.log(JSON.stringify(jobs.flatMap((job) => job(environment, pinned).group.tasks)));`;

/** Extracts a release's source from git's history. @returns its folder */
export function extractRelease(release: string): string {
  const folder = at(release);
  mkdirSync(folder);
  execFileSync("sh", ["-ec", 'git archive "$0" | tar -x -C "$1"', release, folder], { cwd: CHECKOUT });
  symlinkSync(join(CHECKOUT, "node_modules"), join(folder, "node_modules"));
  return folder;
}

export class BackupJobs {
  private readonly tasks: readonly TaskSpec[];
  private readonly running = new Set<ChildProcess>();
  private mirror: NodeJS.Timeout | undefined;
  private log = "";

  constructor(
    source: string,
    private readonly postgres: PostgresServer,
    private readonly servicesUrl: string,
  ) {
    const printed = execFileSync(process.execPath, ["--require", "tsx/cjs", "--eval", PRINT_TASKS], { cwd: source });
    this.tasks = JSON.parse(String(printed));
    // Snapshots must have the paths of the job's container, which restic keeps if they are relative.
    const restic = String(execFileSync("sh", ["-c", "command -v restic"])).trim();
    mkdirSync(at("job-programs"), { recursive: true });
    writeFileSync(
      at("job-programs/restic"),
      `#!/bin/bash\n[[ " $* " != *" backup "* ]] || { cd ${at()}; set -- "\${@#${at()}/}"; }\nexec ${restic} "$@"\n`,
      { mode: 0o755 },
    );
    if (!existsSync(at("backups"))) symlinkSync(at("server-2/gvfx-backup"), at("backups"));
    put(at("key"), KEY);
  }

  get hasStream(): boolean {
    return this.tasks.some(({ name }) => name === "wal");
  }

  /** Performs one backup run, and starts the stream first if the release has one. @returns the snapshot's id */
  async backUp(): Promise<string> {
    if (this.hasStream) await this.waitForMark();
    rmSync(at("alloc"), { recursive: true, force: true });
    mkdirSync(at("alloc/data"), { recursive: true });
    for (const { destination, data } of this.tasks.flatMap(({ templates = [] }) => templates))
      if (destination.startsWith("../alloc/")) put(at("task", destination), data);
    const run = randomUUID();
    const tasks = this.tasks.filter(({ name }) => ["database", "collect", "restic"].includes(name));
    for (const first of [true, false])
      await Promise.all(tasks.filter(({ hook }) => (hook === "prestart") === first).map((it) => this.run(it, run)));
    return JSON.parse(readFileSync(at("alloc/data/steps/stored"), "utf8")).snapshot_id;
  }

  async stop(): Promise<void> {
    clearInterval(this.mirror);
    await Promise.all([...this.running].map((task) => (task.kill(), once(task, "exit"))));
  }

  private async waitForMark(): Promise<void> {
    const inStream = (file: string): string =>
      at("backups/stream", readFileSync(at("backups/stream/current"), "utf8").trim(), file);
    if (!this.mirror) {
      this.run(this.tasks.find(({ name }) => name === "wal")!).catch(() => (this.log += "the receiver has exited\n"));
      this.mirror = setInterval(() => {
        if (!existsSync(at("backups/stream/current"))) return;
        writeFileSync(inStream("objects-until.new"), `${new Date().toISOString()}\n`);
        renameSync(inStream("objects-until.new"), inStream("objects-until"));
      }, 250);
    }
    const now = Date.now();
    const reached = (): boolean => Date.parse(JSON.parse(readFileSync(inStream("mark.json"), "utf8")).time) >= now;
    await waitUntil(reached, () => `a mark\n${this.log}`, { ms: 60_000, everyMs: 100, retryErrors: true });
  }

  private async run({ name, entrypoint, args = [], templates = [], env }: TaskSpec, run = ""): Promise<void> {
    const local = (path: string): string =>
      path.replace(/^\/?local\//, `${at("tasks", name)}/`).replace(/^\/alloc\//, `${at("alloc")}/`);
    for (const { destination, data } of templates) if (destination.startsWith("local/")) put(local(destination), data);
    const settings = testSettings(this.servicesUrl, { environment: "production", stepMs: 100_000 });
    put(local("local/settings.json"), JSON.stringify(settings));
    const [program, ...rest] = [...(entrypoint ?? [process.execPath]), ...args].map(local);
    const task = spawn(program, rest, {
      stdio: ["ignore", "ignore", "pipe"],
      env: {
        ...env,
        ...SECRETS,
        PATH: `${at("job-programs")}:${POSTGRES_PATH}`,
        NODE: "server-2",
        NOMAD_ALLOC_ID: run,
        NOMAD_ALLOC_DIR: at("alloc"),
        NOMAD_ADDR: this.servicesUrl,
        CONSUL_HTTP_ADDR: this.servicesUrl,
        POSTGRES_SERVER: `host=127.0.0.1 port=${this.postgres.port} user=${BACKUP_ROLE}`,
        BACKUP_DB_PASSWORD: BACKUP_PASSWORD,
        BACKUP_MOUNT: at("backups"),
        STREAMS_FOLDER: at("backups/stream"),
        RESTIC_REPOSITORY: at("backups/restic"),
        RESTIC_PASSWORD_FILE: at("key"),
        S3_REPOSITORY: "",
        RESERVE_MIB: "1",
        BALLAST_MIB: "1",
      },
    });
    this.running.add(task.once("exit", () => this.running.delete(task)));
    task.stderr.on("data", (text) => (this.log += text));
    const [status] = await once(task, "close");
    if (status !== 0) throw new Error(`the task ${name} exited with ${status}\n${this.log}`);
  }
}
