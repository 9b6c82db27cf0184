/** A real Nomad dev agent with ACLs, on loopback. It runs raw_exec tasks, and contacts no Docker, Consul or cloud. */
import { spawn, spawnSync, type ChildProcess } from "node:child_process";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer, type AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { waitUntil } from "../../support/wait";

export async function freePorts(count: number): Promise<number[]> {
  const servers = Array.from({ length: count }, () => createServer().listen(0, "127.0.0.1"));
  await Promise.all(servers.map((server) => once(server, "listening")));
  const ports = servers.map((server) => (server.address() as AddressInfo).port);
  await Promise.all(servers.map((server) => once(server.close(), "close")));
  return ports;
}

/** Waits for a server or task that may refuse requests while it starts. */
export const waitFor = <T>(what: string, read: () => T | Promise<T>) =>
  waitUntil(read, what, { ms: 60_000, everyMs: 100, retryErrors: true });

/** A client that runs as root mounts its tasks' secrets, and leaves them mounted when it stops. */
export function unmountTaskFolders(folder: string): void {
  const mounts = existsSync("/proc/mounts") ? readFileSync("/proc/mounts", "utf8").split(" ") : [];
  for (const path of mounts.filter((field) => field.startsWith(`${folder}/`))) spawnSync("umount", [path]);
}

export class NomadAgent {
  readonly folder = mkdtempSync(join(tmpdir(), "gvfx-nomad-"));
  private readonly token = randomUUID();
  address = "";
  rpcAddress = "";
  private process: ChildProcess | undefined;

  /** @param persistent keeps the Raft state on disk, without which Nomad takes no snapshot */
  constructor(
    private readonly namespace: string,
    private readonly persistent = false,
  ) {}

  async start(variables: Record<string, string> = {}, settings = ""): Promise<void> {
    const [http, rpc, serf, unused] = await freePorts(4);
    this.address = `http://127.0.0.1:${http}`;
    this.rpcAddress = `127.0.0.1:${rpc}`;
    const config = join(this.folder, "agent.hcl");
    writeFileSync(
      config,
      `data_dir = "${this.folder}/data"
disable_update_check = true
acl { enabled = true }
advertise { http = "127.0.0.1", rpc = "127.0.0.1", serf = "127.0.0.1" }
plugin "raw_exec" { config { enabled = true } }
ports { http = ${http}, rpc = ${rpc}, serf = ${serf} }
consul { address = "127.0.0.1:${unused}", auto_advertise = false, server_auto_join = false, client_auto_join = false }
client {
  cpu_total_compute = 10000
  options {
    "driver.allowlist" = "raw_exec"
    "fingerprint.denylist" = "env_aws,env_gce,env_azure,env_digitalocean,consul,vault"
  }
}
${settings}
`,
    );
    this.process = spawn(
      "nomad",
      [
        "agent",
        ...(this.persistent ? ["-server", "-client", "-bootstrap-expect=1", "-bind=127.0.0.1"] : ["-dev"]),
        "-config",
        config,
      ],
      {
        stdio: "ignore",
        env: { PATH: process.env.PATH, TMPDIR: tmpdir(), ...variables },
      },
    );
    await waitFor("the ACL bootstrap", () => this.call("POST", "acl/bootstrap", { BootstrapSecret: this.token }));
    await this.call("POST", "namespace", { Name: this.namespace });
    await waitFor("the keyring", () => this.call("PUT", "var/ready", { Items: { ready: "yes" } }));
  }

  /** Stops the agent with an interrupt, on which a dev agent also stops its tasks. */
  async stop(): Promise<void> {
    if (this.process?.exitCode === null && this.process.kill("SIGINT")) await once(this.process, "exit");
    unmountTaskFolders(this.folder);
    rmSync(this.folder, { recursive: true, force: true });
  }

  request(method: string, path: string, token: string, body?: unknown): Promise<Response> {
    return fetch(`${this.address}/v1/${path}?namespace=${this.namespace}`, {
      method,
      headers: { "x-nomad-token": token },
      body: JSON.stringify(body),
    });
  }

  async snapshot(): Promise<Buffer> {
    return Buffer.from(await (await this.request("GET", "operator/snapshot", this.token)).arrayBuffer());
  }

  /** Calls Nomad's API with the management token. */
  async call<T>(method: string, path: string, body?: unknown): Promise<T> {
    const response = await this.request(method, path, this.token, body);
    const text = await response.text();
    if (!response.ok) throw new Error(`${method} ${path}: ${response.status} ${text}`);
    return JSON.parse(text || "{}") as T;
  }
}
