import { spawn, spawnSync, type ChildProcess } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer, type AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { LEASE_KEY, OWNER_KEY } from "./consul-double";
import { waitUntil } from "../../../support/wait";

const MANAGEMENT_TOKEN = "5b1a4a3f-6c0f-4d6c-9b37-1f3f5e0d7a11";
export const LEASE_RULES = `key "${OWNER_KEY}" { policy = "read" } key "${LEASE_KEY}" { policy = "write" } session "server-1" { policy = "write" }`;
export const CONSUL_SKIP_REASON = spawnSync("consul", ["version"]).status === 0 ? "" : " (skipped: no consul on PATH)";

async function freePorts(count: number): Promise<number[]> {
  const servers = await Promise.all(
    Array.from(
      { length: count },
      () =>
        new Promise<ReturnType<typeof createServer>>((resolve) => {
          const server = createServer().listen(0, "127.0.0.1", () => resolve(server));
        }),
    ),
  );
  const ports = servers.map((server) => (server.address() as AddressInfo).port);
  await Promise.all(servers.map((server) => new Promise((resolve) => server.close(resolve))));
  return ports;
}

/** A single in-memory Consul server on loopback, with ACLs that deny by default. */
export class RealConsul {
  readonly folder = mkdtempSync(join(tmpdir(), "gvfx-consul-"));
  url = "";
  private process: ChildProcess | undefined;
  private output = "";

  async start(): Promise<void> {
    const [http, rpc, serf, wan] = await freePorts(4);
    this.url = `http://127.0.0.1:${http}`;
    writeFileSync(
      join(this.folder, "consul.json"),
      JSON.stringify({
        acl: {
          enabled: true,
          default_policy: "deny",
          tokens: { initial_management: MANAGEMENT_TOKEN, agent: MANAGEMENT_TOKEN },
        },
        ports: { http, server: rpc, serf_lan: serf, serf_wan: wan, dns: -1, grpc: -1, grpc_tls: -1 },
        node_name: "server-1",
        bind_addr: "127.0.0.1",
      }),
    );
    this.process = spawn("consul", ["agent", "-dev", "-config-file", join(this.folder, "consul.json")], {
      stdio: ["ignore", "pipe", "pipe"],
    });
    for (const stream of [this.process.stdout, this.process.stderr])
      stream?.on("data", (chunk: Buffer) => (this.output += chunk.toString()));
    const isReady = async () =>
      (await this.request("PUT", `/v1/kv/${OWNER_KEY}`, "nomad")).status === 200 &&
      (await this.request("GET", "/v1/catalog/node/server-1")).text !== "null";
    await waitUntil(isReady, () => `Consul is ready; it said\n${this.output}`, {
      ms: 30_000,
      everyMs: 200,
      retryErrors: true,
    });
  }

  async request(method: string, path: string, body?: string): Promise<{ status: number; text: string }> {
    const answer = await fetch(`${this.url}${path}`, { method, headers: { "x-consul-token": MANAGEMENT_TOKEN }, body });
    return { status: answer.status, text: await answer.text() };
  }

  async json<T>(method: string, path: string, body?: unknown): Promise<T> {
    const { status, text } = await this.request(method, path, body === undefined ? undefined : JSON.stringify(body));
    if (status !== 200) throw new Error(`${method} ${path} answered ${status}: ${text}`);
    return JSON.parse(text) as T;
  }

  /** Creates a token with the given ACL rules, and returns its secret. */
  async createToken(rules: string): Promise<string> {
    const { Name } = await this.json<{ Name: string }>("PUT", "/v1/acl/policy", {
      Name: `lease-${Math.random().toString(36).slice(2)}`,
      Rules: rules,
    });
    return (await this.json<{ SecretID: string }>("PUT", "/v1/acl/token", { Policies: [{ Name }] })).SecretID;
  }

  async readLease(): Promise<{ Session?: string; LockIndex: number } | undefined> {
    const { status, text } = await this.request("GET", `/v1/kv/${LEASE_KEY}?consistent`);
    return status === 200 ? (JSON.parse(text) as { Session?: string; LockIndex: number }[])[0] : undefined;
  }

  /** Removes the lock and all sessions for the next test. Deleting the key first avoids a lock-delay. */
  async resetLease(): Promise<void> {
    await this.request("DELETE", `/v1/kv/${LEASE_KEY}`);
    for (const { ID } of await this.json<{ ID: string }[]>("GET", "/v1/session/list"))
      await this.request("PUT", `/v1/session/destroy/${ID}`);
  }

  async stop(): Promise<void> {
    const { process: consul } = this;
    if (consul && consul.exitCode === null) {
      const ended = new Promise((resolve) => consul.once("exit", resolve));
      consul.kill("SIGKILL");
      await ended;
    }
    rmSync(this.folder, { recursive: true, force: true });
  }
}
