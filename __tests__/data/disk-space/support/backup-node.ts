/**
 * Runs the WAL receiver, the backup's tasks restic, database and collect, and `gvfx data restore` in a folder. Docker,
 * ssh, Nomad, MinIO and the object mirror are doubles. There is no off-site copy.
 */
import { Command } from "commander";
import { spawn, type ChildProcess } from "node:child_process";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { backupJob } from "../../../../constructs/jobs/backup";
import { backupStreamJob } from "../../../../constructs/jobs/backup-stream";
import { BACKUP_ROLE } from "../../../../constructs/jobs/postgres";
import { VERIFIED_FILE_PREFIX } from "../../../../contracts/backup-rehearsal";
import { CURRENT_STREAM_FILE, STREAM_FILES } from "../../../../contracts/backup-stream";
import { UNPINNED_IMAGES } from "../../../../contracts/images";
import { port } from "../../../../contracts/units";
import type { Environment } from "../../../../environments/schema";
import { collectBackupData } from "../../../../runtime/backup/collect";
import { BackupRunFolder } from "../../../../runtime/backup/run";
import { silentProgress } from "../../../../scripts/command/progress";
import { restoreCommands } from "../../../../scripts/data/restore/command";
import type { RestoreReport } from "../../../../scripts/data/restore/actions/report";
import type { RestoreClients } from "../../../../scripts/data/restore/restore-access";
import { parsed } from "../../../command/support/parsed";
import { pinned } from "../../../jobs/support/example-environment";
import { HALTED } from "../../../trading/support/observed";
import { waitUntil } from "../../../support/wait";
import { SECRETS, testSettings } from "../../backup/support/bundled-program";
import { createCheapRepository } from "../../backup/support/cheap-repository";
import { ServicesDouble } from "../../backup/support/services-double";
import { POSTGRES_BIN, replaceFile, type AcceleratedDatabase } from "./database";

const KEY = "the-key-of-the-backups";

/** Peak bytes during a run, and its duration. The CPU time is that of the tasks restic and database. */
export type RunCost = Readonly<
  Record<"repository" | "stream" | "runCopy" | "total" | "wallSeconds" | "cpuSeconds", number>
>;

export class BackupNode {
  private readonly services = new ServicesDouble();
  private readonly tasks = new Set<ChildProcess>();
  private mirror: NodeJS.Timeout | undefined;
  private restic = "";
  private log = "";

  constructor(
    private readonly root: string,
    private readonly env: Environment,
    private readonly database: AcceleratedDatabase,
  ) {}

  async start(): Promise<void> {
    for (const folder of ["server-1", "server-2/gvfx-backup", "engine", "programs"])
      mkdirSync(this.at(folder), { recursive: true });
    symlinkSync(this.at("server-2/gvfx-backup"), this.at("backups"));
    for (const double of ["docker.mjs", "mc.sh", "ssh.sh"])
      symlinkSync(join(__dirname, "../../restore/doubles", double), this.at("programs", double.split(".")[0]));
    // Link the programs of Postgres alone, because others in its folder would hide the doubles.
    await this.database.sh(`ln -s ${POSTGRES_BIN}/pg_* ${POSTGRES_BIN}/postgres ${POSTGRES_BIN}/psql programs`);
    mkdirSync(this.at("accelerated"));
    this.restic = await this.database.sh("command -v restic");
    symlinkSync(join(__dirname, "../restic.sh"), this.at("accelerated/restic"));
    writeFileSync(this.at("accelerated/date"), `#!/bin/sh\nexec ${this.database.onClock} /bin/date "$@"\n`, {
      mode: 0o755,
    });
    writeFileSync(this.at("key"), KEY);
    for (const repository of ["backups/restic", "sample"]) createCheapRepository(this.at(repository), KEY);
    await this.services.start();
    this.services.buckets.set("convex-files", [{ key: "model", id: "1", at: "2021-01-01T00:00:00Z", body: "a model" }]);
    this.runTask("wal").catch(() => (this.log += "the WAL receiver has exited\n"));
    this.mirror = setInterval(() => {
      const file = this.inStream(STREAM_FILES.objectsUntil);
      if (file) replaceFile(file, new Date(this.database.now()).toISOString());
    }, 250);
    await this.waitForMark();
  }

  async stop(): Promise<void> {
    clearInterval(this.mirror);
    await Promise.all([...this.tasks].map((task) => (task.kill(), once(task, "exit"))));
    if (this.services.url) await this.services.stop();
  }

  /** Returns the bytes that restic stores per byte of the files that match a shell pattern. */
  async measureCompression(files: string): Promise<number> {
    const summary = JSON.parse(await this.database.sh(`restic --no-cache -r sample -p key backup --json -q ${files}`));
    return summary.data_added_packed / summary.data_added;
  }

  /** Waits until the stream holds everything written so far. */
  async waitForMark(): Promise<void> {
    const now = this.database.now();
    const reached = (): boolean => {
      const file = this.inStream(STREAM_FILES.mark);
      return existsSync(file) && Date.parse(JSON.parse(readFileSync(file, "utf8")).time) >= now;
    };
    await waitUntil(reached, () => `a mark\n${this.log}`, { ms: 120_000, everyMs: 100 });
  }

  /** Performs one run of gvfx-backup, which must choose the `expected` kind of backup and end without a warning. */
  async backUp(expected: "base" | "stream"): Promise<RunCost> {
    await this.waitForMark();
    const [run, folder] = [randomUUID(), new BackupRunFolder(this.at("alloc/data"))];
    const { url } = this.services;
    const [began, cpuBefore] = [performance.now(), childCpuSeconds()];
    await Promise.all([
      this.runTask("restic", run),
      this.runTask("database", run),
      collectBackupData(
        folder,
        testSettings(url, { environment: this.env.name, buckets: ["convex-files"], stepMs: 300_000 }),
        {
          objectstore: { keyId: SECRETS.BACKUP_STORE_KEY_ID, secret: SECRETS.BACKUP_STORE_SECRET },
          nomad: { address: url, token: SECRETS.NOMAD_TOKEN },
          consul: { address: url, token: SECRETS.CONSUL_SNAPSHOT_TOKEN },
          vault: { token: SECRETS.VAULT_TOKEN },
          run,
        },
        { now: this.database.now, log: () => {} },
      ),
    ]);
    const times = { wallSeconds: (performance.now() - began) / 1000, cpuSeconds: childCpuSeconds() - cpuBefore };
    const warnings = readdirSync(folder.path("steps")).filter((name) => /failed|warning/.test(name));
    expect(warnings.map((name) => folder.read(name)).join("")).toBe("");
    expect(folder.readKeyValues("plan")?.backup).toBe(expected);
    // A double of the rehearsal, which passes.
    if (expected === "base") replaceFile(this.at("backups", `${VERIFIED_FILE_PREFIX}local`), run);

    const lines = readFileSync(this.at("usage"), "utf8").trim().split("\n");
    const usage = lines.map((line) => line.split("\t").map((kib) => Number(kib) * 1024));
    const peak = (...columns: number[]): number =>
      Math.max(...usage.map((row) => columns.reduce((sum, column) => sum + row[column], 0)));
    for (const name of ["alloc", "usage"]) rmSync(this.at(name), { recursive: true });
    this.log = "";
    return { repository: peak(0), stream: peak(1), runCopy: peak(3), total: peak(0, 1, 2, 3), ...times };
  }

  /** Runs `gvfx data restore`, which must succeed, on an empty node. */
  async restore(...args: string[]): Promise<RestoreReport> {
    const env = { ...this.env, nodes: this.env.nodes.map((node) => ({ ...node, volumesRoot: this.at(node.name) })) };
    const access: RestoreClients = {
      images: UNPINNED_IMAGES,
      references: ["restic"],
      machine: (name) => ({ name, user: "root", host: "127.0.0.1", port: port(22), hostKey: "ssh-ed25519 AAAA" }),
      repository: async () => ({
        image: "restic",
        key: KEY,
        place: { kind: "local", volumesRoot: this.at("server-2") },
      }),
      objectstore: async () => ({ rootUser: "root", rootPassword: "password" }),
      jobs: () => ({ facts: async () => [], stop: async () => {}, start: async () => {}, stopBackups: async () => [] }),
      recordHalt: async () => undefined,
      haltTrading: async () => HALTED,
      sshVariables: {
        PATH: `${this.at("programs")}:${process.env.PATH}`,
        DOCKER_DOUBLE: this.at("engine"),
        POSTGRES_BIN: this.at("programs"),
      },
    };
    await this.database.sh("rm -rf server-1/gvfx-restore-*");
    let [output, errors] = ["", ""];
    const logError = (text: string): void => void (errors += text);
    const program = new Command();
    for (const command of restoreCommands(() => env, {
      variables: {},
      access: () => access,
      progress: silentProgress,
      reports: this.at("reports"),
      now: () => new Date(this.database.now()),
      write: (text) => void (output += text),
      logError,
    }))
      program.addCommand(command);
    await parsed(program, ["restore", "--json", ...args], logError);
    const code = process.exitCode;
    process.exitCode = undefined;
    if (code !== 0) throw new Error(`the restore exited with ${code}: ${errors}\n${output}`);
    return JSON.parse(output) as RestoreReport;
  }

  /** Runs a task's script with the variables of its job. */
  private async runTask(name: string, run = ""): Promise<void> {
    const tasks = [backupJob, backupStreamJob].flatMap((job) => job(this.env, pinned).group.tasks);
    const { entrypoint, templates, env } = tasks.find((task) => task.name === name)!;
    const [shell, script] = entrypoint!;
    const task = spawn(shell, ["-c", templates!.find(({ destination }) => `/${destination}` === script)!.data], {
      stdio: ["ignore", "ignore", "pipe"],
      env: {
        ...env,
        PATH: `${this.at("accelerated")}:${POSTGRES_BIN}:${process.env.PATH}`,
        TZ: "UTC",
        BENCH_ROOT: this.root,
        REAL_RESTIC: this.restic,
        NODE: "server-2",
        NOMAD_ALLOC_ID: run,
        NOMAD_ALLOC_DIR: this.at("alloc"),
        POSTGRES_SERVER: `host=${this.database.folder} user=${BACKUP_ROLE}`,
        BACKUP_DB_PASSWORD: "unused",
        BACKUP_MOUNT: this.at("backups"),
        STREAMS_FOLDER: this.at("backups/stream"),
        RESTIC_REPOSITORY: this.at("backups/restic"),
        RESTIC_PASSWORD_FILE: this.at("key"),
        S3_REPOSITORY: "",
        BALLAST_MIB: "1",
        // Longer than a jump of the clock, which would otherwise disconnect the receiver.
        TIMEOUT_SECONDS: "200000",
      },
    });
    this.tasks.add(task.once("exit", () => this.tasks.delete(task)));
    task.stderr.on("data", (text) => (this.log += text));
    const [status] = await once(task, "close");
    if (status !== 0) throw new Error(`the task ${name} exited with ${status}\n${this.log}`);
  }

  /** Returns the path of a file in the current stream, or an empty string if there is no stream. */
  private inStream(file: string): string {
    const current = this.at("backups/stream", CURRENT_STREAM_FILE);
    return existsSync(current) ? this.at("backups/stream", readFileSync(current, "utf8").trim(), file) : "";
  }

  private at(...path: string[]): string {
    return join(this.root, ...path);
  }
}

/** Returns the CPU time of this process's children that have exited. */
function childCpuSeconds(): number {
  const [user, system] = readFileSync("/proc/self/stat", "utf8").replace(/.*\) /, "").split(" ").slice(13);
  return (Number(user) + Number(system)) / 100;
}
