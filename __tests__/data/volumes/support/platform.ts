/**
 * Runs the volume backup's tasks, the backup job's restic task and `gvfx data` on two nodes that are local folders, with
 * the real restic, MinIO and mc. ssh, the container engine and Nomad's jobs are doubles.
 */
import { Command } from "commander";
import { mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { backupJob } from "../../../../constructs/jobs/backup";
import { serviceJobs } from "../../../../constructs/jobs/service";
import { volumeBackupJobs } from "../../../../constructs/jobs/volume-backup";
import type { JobSpec } from "../../../../constructs/nomad/spec";
import { port } from "../../../../contracts/units";
import type { Environment } from "../../../../environments/schema";
import { silentProgress } from "../../../../scripts/command/progress";
import { restoreCommands } from "../../../../scripts/data/restore/command";
import type { RestoreClients } from "../../../../scripts/data/restore/restore-access";
import { parsed } from "../../../command/support/parsed";
import { pinned } from "../../../jobs/support/example-environment";
import { MINIO_KEYS, type MinioServer } from "../../backup/support/minio-server";
import { ResticTask } from "../../backup/support/restic-task";
import { RunFolder } from "../../backup/support/run-folder";
import { withServices } from "./environment";

type Outcome = ReturnType<RunFolder["runScript"]>;

export class VolumePlatform {
  readonly folder = new RunFolder();
  readonly backup = new ResticTask(this.folder).withRepositories();
  /** Stops and starts of jobs, in order. */
  readonly calls: string[] = [];
  env: Environment;
  /** The node that the registered jobs name. */
  pinnedTo = "server-1";

  constructor(private readonly minio: MinioServer) {
    const env = withServices();
    this.env = { ...env, nodes: env.nodes.map((node) => ({ ...node, volumesRoot: this.path(node.name) })) };
    for (const each of ["server-1", "server-2", "engine", "programs", "local"]) mkdirSync(this.path(each));
    symlinkSync(this.backup.volume, this.path("server-2/gvfx-backup"));
    symlinkSync(join(__dirname, "../../restore/doubles/docker.mjs"), this.path("programs/docker"));
    symlinkSync(join(__dirname, "../../restore/doubles/ssh.sh"), this.path("programs/ssh"));
    for (const name of ["redis", "notes", "cache"]) mkdirSync(this.volume(name), { recursive: true });
  }

  path = (...parts: string[]): string => join(this.folder.root, ...parts);

  volume = (name: string, node = "server-1"): string => this.path(node, "gvfx-services", `gvfx-svc-${name}`);

  /** Runs the volume backup job. @param env overrides the variables of its main task */
  stage(env: Readonly<Record<string, string>> = {}): Outcome {
    const [job] = volumeBackupJobs(this.env, pinned);
    const bucket = this.runTask(job, "bucket", { MINIO_URL: this.minio.url, MC_CONFIG_DIR: this.path("mc") });
    if (bucket.status !== 0) return bucket;
    const mount = this.path("server-1/gvfx-services");
    return this.runTask(job, "restic", {
      BACKUP_MOUNT: mount,
      RESTIC_REPOSITORY: this.staging,
      RESERVE_MIB: "1",
      ...env,
    });
  }

  /** Runs the backup job's restic task, and returns its warnings. */
  store(env: Readonly<Record<string, string>> = {}): string {
    const task = backupJob(this.env, pinned).group.tasks.find(({ name }) => name === "restic")!;
    const { status, stderr } = this.backup.start(
      {
        ...this.backup.s3,
        ...MINIO_KEYS,
        VOLUME_SERVICES: task.env!.VOLUME_SERVICES,
        STAGING_REPOSITORY: this.staging,
        ...env,
      },
      { script: task.templates!.find(({ destination }) => destination === "local/restic.sh")!.data },
    );
    if (status !== 0) throw new Error(stderr);
    const warnings = ["stream-warning", "check-failed", "copy-failed"].map((step) => this.folder.readStep(step) ?? "");
    this.backup.nextRun();
    return warnings.join("");
  }

  /** Runs a service's prestart task. */
  guard(name: string, node = "server-1"): Outcome {
    const job = serviceJobs(this.env, pinned).find(({ id }) => id === `gvfx-svc-${name}`)!;
    return this.runTask(job, "check_volume", { VOLUME: this.volume(name, node) });
  }

  /** Counts a volume's snapshots in a repository. */
  count(repository: string, name: string): number {
    return this.backup.snapshots(repository).filter(({ tags }) => tags.includes(`service:${name}`)).length;
  }

  async gvfx(...args: string[]): Promise<{ readonly code: typeof process.exitCode; readonly said: string }> {
    const said: string[] = [];
    const write = (text: string): void => void said.push(text);
    const io = { variables: {}, access: () => this.access(), progress: silentProgress, write, logError: write };
    const program = new Command();
    for (const command of restoreCommands(() => this.env, io)) program.addCommand(command);
    await parsed(program, args, write);
    const code = process.exitCode;
    process.exitCode = undefined;
    return { code: code ?? 0, said: said.join("\n") };
  }

  private get staging(): string {
    return `s3:${this.minio.url}/gvfx-volumes`;
  }

  /** Runs a task's script, with its variables and the secrets that its templates name. */
  private runTask(job: JobSpec, name: string, env: Readonly<Record<string, string>>): Outcome {
    const { templates = [], entrypoint, env: own } = job.group.tasks.find((task) => task.name === name)!;
    for (const { destination, data } of templates) writeFileSync(this.path("local", basename(destination)), data);
    const secrets = Object.entries(MINIO_KEYS).filter(([key]) =>
      templates.some((it) => it.asEnv && it.data.includes(key)),
    );
    return this.folder.runScript("sh", templates.find((it) => `/${it.destination}` === entrypoint![1])!.data, {
      PATH: `${this.path("doubles")}:${process.env.PATH}`,
      NOMAD_TASK_DIR: this.path("local"),
      NOMAD_ALLOC_DIR: this.path("other-alloc"),
      ...own,
      ...Object.fromEntries(secrets),
      ...env,
    });
  }

  private access(): RestoreClients {
    const unused = (): Promise<never> => Promise.reject(new Error("not part of a volume's restore"));
    const offSite = {
      kind: "s3",
      repository: this.backup.remote,
      region: "us-east-1",
      accessKeyId: "a",
      secretAccessKey: "b",
    } as const;
    return {
      images: pinned,
      references: ["restic"],
      machine: (name) => ({ name, user: "root", host: "127.0.0.1", port: port(22), hostKey: "ssh-ed25519 AAAA" }),
      repository: async (from) => ({
        image: "restic",
        key: "the key",
        place: from.kind === "s3" ? offSite : { kind: "local", volumesRoot: this.path(from.node) },
      }),
      jobs: () => ({
        facts: async (ids = []) => ids.map((id) => ({ id, state: "running", node: this.pinnedTo })),
        stop: async (id) => void this.calls.push(`stop ${id}`),
        start: async (id) => void this.calls.push(`start ${id}`),
        stopBackups: unused,
      }),
      objectstore: unused,
      recordHalt: unused,
      haltTrading: unused,
      sshVariables: { PATH: `${this.path("programs")}:${process.env.PATH}`, DOCKER_DOUBLE: this.path("engine") },
    };
  }
}
