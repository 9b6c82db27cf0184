/** A double of the data node and of Consul's keys: the real scripts run in this machine's sh, on a temporary folder. */
import { execFileSync } from "node:child_process";
import { existsSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { VOLUME_INIT_PERMIT_FILE, STATEFUL_JOBS } from "../../../../contracts/volumes";
import type { Environment } from "../../../../environments/schema";
import type { VolumeInitializationClients } from "../../../../scripts/deploy/first-deploy/volumes";

export class DataNodeDouble implements VolumeInitializationClients {
  readonly keys = new Map<string, string>();
  jobs: string[] = [];

  constructor(readonly root: string) {
    this.loseDisk();
  }

  /** The environment with its volumes in this folder. */
  hosts(env: Environment): Environment {
    return { ...env, nodes: env.nodes.map((node) => ({ ...node, volumesRoot: this.root })) };
  }

  onDataNode = async (script: string): Promise<string[]> =>
    execFileSync("sh", ["-s"], { input: script, encoding: "utf8", stdio: "pipe" }).split("\n");

  consul: VolumeInitializationClients["consul"] = () => ({
    read: async (key) => (this.keys.has(key) ? { value: this.keys.get(key)!, index: 1 } : undefined),
    write: async (key, value) => Boolean(this.keys.set(key, value)),
  });

  knownJobs = async (): Promise<string[]> => this.jobs;

  permits(): string[] {
    return STATEFUL_JOBS.filter((job) => existsSync(join(this.root, job, VOLUME_INIT_PERMIT_FILE)));
  }

  /** Creates the files that each job's first start would leave. */
  boot(...jobs: readonly string[]): void {
    for (const job of jobs) {
      const folder = join(this.root, job, job === "gvfx-postgres" ? "pgdata" : ".minio.sys");
      mkdirSync(folder, { recursive: true });
      writeFileSync(join(folder, "PG_VERSION"), "17\n");
      rmSync(join(this.root, job, VOLUME_INIT_PERMIT_FILE), { force: true });
    }
  }

  loseDisk(): void {
    rmSync(this.root, { recursive: true, force: true });
    for (const job of STATEFUL_JOBS) mkdirSync(join(this.root, job), { recursive: true });
  }
}
