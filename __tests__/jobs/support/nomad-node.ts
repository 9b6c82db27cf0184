/** A real Nomad client on loopback that can lose power. Its tasks are raw_exec processes. */
import { spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readdirSync, readFileSync, readlinkSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { freePorts, type NomadAgent, unmountTaskFolders, waitFor } from "./nomad-agent";

export class NomadNode {
  private readonly folder = mkdtempSync(join(tmpdir(), "gvfx-node-"));
  private process: ChildProcess | undefined;

  constructor(
    readonly name: string,
    private readonly server: NomadAgent,
  ) {}

  async start(): Promise<void> {
    if (this.process) return;
    const [http, unused] = await freePorts(2);
    const config = join(this.folder, "agent.hcl");
    writeFileSync(
      config,
      `name = "${this.name}"
data_dir = "${this.folder}/data"
bind_addr = "127.0.0.1"
disable_update_check = true
acl { enabled = true }
advertise { http = "127.0.0.1", rpc = "127.0.0.1", serf = "127.0.0.1" }
plugin "raw_exec" { config { enabled = true } }
ports { http = ${http} }
consul { address = "127.0.0.1:${unused}", auto_advertise = false, client_auto_join = false }
client {
  enabled = true
  node_class = "app"
  servers = ["${this.server.rpcAddress}"]
  cpu_total_compute = 10000
  options {
    "driver.allowlist" = "raw_exec"
    "fingerprint.denylist" = "env_aws,env_gce,env_azure,env_digitalocean,consul,vault"
  }
}
`,
    );
    this.process = spawn("nomad", ["agent", "-config", config], {
      cwd: this.folder,
      stdio: "ignore",
      env: { PATH: process.env.PATH, TMPDIR: tmpdir(), GOMAXPROCS: "1" },
    });
    await this.awaitStatus("ready");
  }

  async awaitStatus(status: string): Promise<void> {
    await waitFor(`${this.name} to be ${status}`, async () =>
      (await this.server.call<{ Name: string; Status: string }[]>("GET", "nodes")).some(
        ({ Name, Status }) => Name === this.name && Status === status,
      ),
    );
  }

  /** Ends the agent and all that it started, so that none of them sees another end. */
  async powerOff(): Promise<void> {
    const exited = this.process && once(this.process, "exit");
    for (const signal of ["SIGSTOP", "SIGKILL"]) for (const pid of this.listProcesses()) process.kill(pid, signal);
    await exited;
    this.process = undefined;
  }

  async remove(): Promise<void> {
    await this.powerOff();
    unmountTaskFolders(this.folder);
    rmSync(this.folder, { recursive: true, force: true });
  }

  /** Returns the agent's descendants, and the processes that work in its private folder. */
  private listProcesses(): number[] {
    const all = readdirSync("/proc").flatMap((pid) => {
      try {
        const parent = Number(readFileSync(`/proc/${pid}/stat`, "utf8").split(") ").at(-1)!.split(" ")[1]);
        return [{ pid: Number(pid), parent, isOwn: readlinkSync(`/proc/${pid}/cwd`).startsWith(this.folder) }];
      } catch {
        return [];
      }
    });
    const own = new Set(all.filter(({ isOwn }) => isOwn).map(({ pid }) => pid));
    for (const pid of own) for (const child of all.filter(({ parent }) => parent === pid)) own.add(child.pid);
    return [...own];
  }
}
