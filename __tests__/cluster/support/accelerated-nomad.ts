/** A real Nomad server and client on loopback, whose garbage collection runs on an accelerated clock. */
import { spawn, type ChildProcess } from "node:child_process";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { AgentConfigBlock } from "../../../constructs/cluster/nomad-agent";
import type { ApiJob } from "../../../constructs/nomad/api";
import { Duration } from "../../../contracts/units";
import { freePorts, unmountTaskFolders, waitFor } from "../../jobs/support/nomad-agent";

export class AcceleratedNomad {
  readonly folder = mkdtempSync(join(tmpdir(), "gvfx-aging-"));
  private readonly token = randomUUID();
  private readonly agents: Record<string, ChildProcess> = {};
  private ports: number[] = [];
  private noOp = {};

  constructor(private readonly speed: number) {}

  async start(server: AgentConfigBlock, { gc_max_allocs }: AgentConfigBlock): Promise<void> {
    this.ports = await freePorts(5);
    // Nothing expires before the first restart, however slow the host is.
    await this.restartServer(server, 1);
    await waitFor("ACLs", () => this.call("acl/bootstrap", { BootstrapSecret: this.token }));
    const options = {
      "driver.allowlist": "raw_exec,mock_driver",
      "driver.raw_exec.enable": "1",
      "fingerprint.denylist": "env_aws,env_gce,env_azure,env_digitalocean,consul,vault",
    };
    this.launch("client", this.ports[3], {
      enabled: true,
      servers: [`127.0.0.1:${this.ports[1]}`],
      gc_max_allocs,
      cpu_total_compute: 100_000,
      options,
    });
    const drivers = await waitFor(
      "the client",
      async () => (await this.call<{ Drivers: object }[]>("nodes"))[0].Drivers,
    );
    // Only development builds have the mock driver, which starts no process.
    this.noOp =
      "mock_driver" in drivers
        ? { Driver: "mock_driver", Config: { run_for: "1ms" } }
        : { Driver: "raw_exec", Config: { command: "true" } };
  }

  async restartServer({ server_join: _, ...server }: AgentConfigBlock, speed = this.speed): Promise<void> {
    await this.stopAgent("server");
    const scaled = Object.entries({ job_gc_interval: "5m", ...server }).map(([name, value]) => [
      name,
      name.includes("_gc_") ? `${Duration.parse(value).milliseconds / speed}ms` : value,
    ]);
    this.launch("server", this.ports[0], { ...Object.fromEntries(scaled), bootstrap_expect: 1 });
    await waitFor("a leader", () => this.call("status/leader"));
  }

  /** Registers a job with no-op tasks. Each group keeps its whole text, in a constraint that every node meets. */
  async register(job: ApiJob): Promise<void> {
    const TaskGroups = job.TaskGroups.map((group) => ({
      Name: group.Name,
      Count: job.Periodic ? 1 : 0,
      Constraints: [{ LTarget: "${node.unique.name}", Operand: "!=", RTarget: JSON.stringify(group) }],
      EphemeralDisk: { SizeMB: 101 },
      Tasks: [{ Name: "no-op", ...this.noOp, LogConfig: { Disabled: true }, Resources: { CPU: 1, MemoryMB: 10 } }],
    }));
    const schedule = job.Periodic && { Type: job.Type, Periodic: { Spec: "0 0 29 2 *" } };
    await this.call("jobs", {
      Job: { ID: job.ID, Meta: job.Meta, TaskGroups, ...schedule },
      Submission: { Source: JSON.stringify(job), Format: "json" },
    });
  }

  /** Runs a service that crashes once and is rescheduled. Returns the crashed allocation's log after `age`. */
  async readCrashLogAfter(age: Duration): Promise<string> {
    const args = ["-c", 'mkdir "$0" || exec sleep 3600; echo crashed; exit 1', join(this.folder, "crashed")];
    const Tasks = [{ Name: "a", Driver: "raw_exec", Config: { command: "/bin/sh", args } }];
    const group = { Name: "a", Tasks, RestartPolicy: { Attempts: 0 }, Update: { MaxParallel: 0 } };
    await this.call("jobs", { Job: { ID: "crashing", TaskGroups: [group] } });
    try {
      await sleep(age.milliseconds / this.speed);
      const allocations = await this.call<{ ID: string; ClientStatus: string }[]>("job/crashing/allocations");
      const { ID } = allocations.find(({ ClientStatus }) => ClientStatus === "failed")!;
      return `${await this.request(`client/fs/logs/${ID}?task=a&type=stdout&plain=true`)}`;
    } finally {
      await this.call("jobs", { Job: { ID: "crashing", TaskGroups: [group], Stop: true } });
    }
  }

  /** Returns the server's resident bytes, which include its program and the mapped Raft log. */
  serverMemory(): number {
    return Number(/VmRSS:\s+(\d+)/.exec(readFileSync(`/proc/${this.agents.server.pid}/status`, "utf8"))![1]) * 1024;
  }

  async request(path: string, body?: object): Promise<Buffer> {
    const response = await fetch(`http://127.0.0.1:${this.ports[0]}/v1/${path}`, {
      headers: { "x-nomad-token": this.token, "accept-encoding": "identity" },
      ...(body && { method: "PUT", body: JSON.stringify(body) }),
    });
    if (!response.ok) throw new Error(`${path}: ${response.status} ${await response.text()}`);
    return Buffer.from(await response.arrayBuffer());
  }

  async call<T>(path: string, body?: object): Promise<T> {
    return JSON.parse(`${await this.request(path, body)}`) as T;
  }

  async stop(): Promise<void> {
    await Promise.all(Object.keys(this.agents).map((role) => this.stopAgent(role)));
    unmountTaskFolders(this.folder);
    rmSync(this.folder, { recursive: true });
  }

  private launch(role: string, http: number, block: AgentConfigBlock): void {
    const [, rpc, serf, , unused] = this.ports;
    const config = {
      data_dir: join(this.folder, role),
      disable_update_check: true,
      bind_addr: "127.0.0.1",
      advertise: { http: "127.0.0.1", rpc: "127.0.0.1", serf: "127.0.0.1" },
      ports: { http, rpc, serf },
      acl: { enabled: true },
      consul: {
        address: `127.0.0.1:${unused}`,
        auto_advertise: false,
        server_auto_join: false,
        client_auto_join: false,
      },
      [role]: block,
    };
    const file = join(this.folder, `${role}.json`);
    writeFileSync(file, JSON.stringify(config));
    this.agents[role] = spawn("nomad", ["agent", "-config", file], {
      stdio: "ignore",
      env: { PATH: process.env.PATH },
    });
  }

  private async stopAgent(role: string): Promise<void> {
    if (this.agents[role]?.exitCode === null && this.agents[role].kill("SIGINT")) await once(this.agents[role], "exit");
  }
}
