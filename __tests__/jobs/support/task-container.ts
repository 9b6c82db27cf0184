/** Runs a job's task in a Docker container as Nomad would, with its ports on loopback and without its secrets. */
import { execFileSync, spawnSync } from "node:child_process";
import { chmodSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { MAX_OPEN_FILES } from "../../../constructs/nomad/render";
import type { JobSpec, TaskSpec } from "../../../constructs/nomad/spec";
import { freePorts } from "./nomad-agent";

export const docker = (...args: string[]): string => execFileSync("docker", args, { encoding: "utf8" }).trim();

export class TaskContainer {
  private readonly folder = mkdtempSync(join(tmpdir(), "gvfx-task-"));
  id = "";
  /** Published ports, by label. */
  readonly ports: Record<string, number> = {};

  constructor(
    private readonly job: JobSpec,
    private readonly name: string,
  ) {}

  /**
   * Runs the group's prestart task in `prestartImage`, then starts the task in `image`.
   * @param files executable files by their path in the container, which add to or replace the task's templates
   */
  async start(prestartImage: string, image: string, files: Readonly<Record<string, string>> = {}): Promise<void> {
    const { tasks, ports } = this.job.group;
    // An anonymous volume would be root's alone, whereas any user can write to Nomad's directory.
    mkdirSync(join(this.folder, "alloc"));
    chmodSync(join(this.folder, "alloc"), 0o777);
    const prestart = tasks.find(({ hook }) => hook === "prestart")!;
    docker("run", "--rm", ...this.listArguments(prestart, prestartImage, {}));

    const task = tasks.find(({ name }) => name === this.name)!;
    const own = ports.filter(({ label }) => task.ports!.includes(label));
    const free = await freePorts(own.length);
    const published = own.map(({ label, to }, at) => `--publish=127.0.0.1:${(this.ports[label] = free[at])}:${to}`);
    this.id = docker("run", "--detach", ...published, ...this.listArguments(task, image, files));
  }

  remove(image: string): void {
    if (this.id) spawnSync("docker", ["rm", "--force", "--volumes", this.id]);
    // The files belong to the containers' users.
    docker("run", "--rm", "--user=0", `--volume=${this.folder}:/task`, "--entrypoint=rm", image, "-rf", "/task/alloc");
    rmSync(this.folder, { recursive: true, force: true });
  }

  private listArguments(task: TaskSpec, image: string, files: Readonly<Record<string, string>>): string[] {
    const templates = (task.templates ?? []).filter(({ asEnv }) => !asEnv);
    const all = { ...Object.fromEntries(templates.map((it) => [`/${it.destination}`, it.data])), ...files };
    const mounts = Object.entries(all).map(([path, text]) => {
      const file = join(this.folder, task.name, path);
      mkdirSync(dirname(file), { recursive: true });
      writeFileSync(file, text, { mode: 0o755 });
      return `--volume=${file}:${path}`;
    });
    const [entrypoint, ...args] = [...task.entrypoint!, ...(task.command ? [task.command] : []), ...(task.args ?? [])];
    return [
      ...mounts,
      `--volume=${this.folder}/alloc:/alloc`,
      `--memory=${(task.resources.memoryMax ?? task.resources.memory).mib}m`,
      `--ulimit=nofile=${MAX_OPEN_FILES}`,
      `--stop-signal=${task.killSignal}`,
      ...(task.init ? ["--init"] : []),
      ...(task.user ? [`--user=${task.user}`] : []),
      `--entrypoint=${entrypoint}`,
      image,
      ...args,
    ];
  }
}
