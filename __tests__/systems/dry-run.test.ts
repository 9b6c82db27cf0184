/** Tests that every client refuses to write in a dry run, and that no module can reach a system around the clients. */
import { existsSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { port } from "../../contracts/units";
import {
  allowInDryRun,
  DryRunWriteError,
  refuseInDryRun,
  withDryRun,
  withoutWriteGuard,
  withWriteGuard,
} from "../../scripts/command/write-guard";
import { createGitRunner } from "../../scripts/systems/app/repository";
import { ConsulCluster } from "../../scripts/systems/consul/cluster";
import { createConvexCli } from "../../scripts/systems/convex/cli";
import { callFunction } from "../../scripts/systems/convex/functions";
import { LabDockerClient } from "../../lab/systems/docker";
import { request } from "../../scripts/systems/http";
import { replaceFile } from "../../scripts/systems/replace-file";
import { run } from "../../scripts/systems/run";
import { runInteractive, runScript, type SshTarget } from "../../scripts/systems/ssh";
import { streamBetweenNodes } from "../../scripts/systems/ssh-stream";
import { startDouble, type Double } from "../health/doctor/doubles/server";
import { listCliSources } from "../support/cli-sources";

let server: Double;
let folder: string;
beforeEach(async () => {
  server = await startDouble(() => ({
    body: { Results: [{ KV: { Key: "k", Value: null, CreateIndex: 0, ModifyIndex: 0 } }] },
  }));
  folder = mkdtempSync(join(tmpdir(), "gvfx-dry-run-"));
});
afterEach(async () => {
  await server.close();
  rmSync(folder, { recursive: true });
});

const file = (): string => join(folder, "written");
const node = (): SshTarget => ({
  name: "server-1",
  user: "root",
  host: "127.0.0.1",
  port: port(server.port),
  hostKey: "ssh-ed25519 AAAA",
});
/** A double of Docker that creates a file whenever it is run. */
const docker = (): LabDockerClient => new LabDockerClient(["sh", "-c", 'touch "$0"', file()]);
const convexCli = () =>
  createConvexCli(
    { side: "nomad", address: server.url, adminKey: async () => "key", instanceName: async () => "name" },
    { variables: {} },
  );

const WRITES: Readonly<Record<string, () => unknown>> = {
  ...Object.fromEntries(
    (["POST", "PUT", "PATCH", "DELETE"] as const).map((method) => [method, () => request(server.url, { method })]),
  ),
  "a Consul transaction": () => new ConsulCluster([server.url], "token").writeAll("prefix", { k: "v" }),
  "a Convex mutation": () => callFunction(server.url, "mutation", "data:insert", {}, {}),
  "a Convex action": () => callFunction(server.url, "action", "data:send", {}, {}),
  "the Convex CLI": () => convexCli().removeEnvironment("NAME"),
  "an SSH script": () => runScript(node(), "true"),
  "an interactive SSH command": () => runInteractive(node(), ["true"], { terminal: false }),
  "an SSH stream": () => streamBetweenNodes({ from: node(), script: "true", to: node(), command: "true" }),
  "a local program": () => run("touch", [file()]),
  Git: () => createGitRunner(process.env, undefined)(["init", file()]),
  "a Docker command": () => docker().call(["exec"]),
  "a followed Docker command": () => docker().follow(["exec"], () => undefined),
  "an interactive Docker command": () => docker().runInteractive(["exec"]),
  "a stored file": () => replaceFile(file(), "text"),
};

test.each(Object.keys(WRITES))("a dry run refuses %s, and fails even if the refusal is caught", async (name) => {
  const swallow = (): Promise<unknown> => Promise.allSettled([Promise.resolve().then(WRITES[name])]);
  await expect(withDryRun(swallow)).rejects.toMatchObject({ name: "DryRunWriteError", writes: [expect.any(String)] });
  expect({ requests: server.requests, written: existsSync(file()) }).toEqual({ requests: [], written: false });
});

test("a dry run sends GET and HEAD requests, Consul's read transactions and Convex's queries", async () => {
  await withDryRun(async () => {
    await request(server.url);
    await request(server.url, { method: "HEAD" });
    await new ConsulCluster([server.url], "token").readAll("k");
    await callFunction(server.url, "query", "data:query", {}, {});
  });
  expect(server.requests.map(({ method, path }) => `${method} ${path}`)).toEqual([
    "GET /",
    "HEAD /",
    "PUT /v1/txn?consistent",
    "POST /api/query",
  ]);
});

test("an exemption covers only its own call, and the refusal does not show a URL's path", async () => {
  const post = () => request(`${server.url}/secret`, { method: "POST" });
  const work = async () => (await allowInDryRun("read", post), post());
  await expect(withDryRun(work)).rejects.toMatchObject({
    writes: [`send a POST request to 127.0.0.1:${server.port}`],
  });
  expect(server.requests).toHaveLength(1);
});

test("neither a claim's guard nor its absence lifts a dry run, which ends with its work", () => {
  const write = (): void => refuseInDryRun("write");
  expect(() => withDryRun(() => withoutWriteGuard(write))).toThrow(DryRunWriteError);
  expect(() => withDryRun(() => withWriteGuard(() => undefined, write))).toThrow(DryRunWriteError);
  expect(write).not.toThrow();
});

describe("modules that start a process or open a connection", () => {
  /** Modules that need no guard, because their only calls are fixed and change nothing. */
  const READ_ONLY: Readonly<Record<string, string>> = {
    "lab/commands/prerequisites.ts": "tests whether a local port is free",
    "lab/systems/credentials.ts": "reads the API key of the lab's headscale",
    "lab/systems/docker-context.ts": "reads Docker's context",
    "scripts/deploy/images/revision.ts": "reads a checkout's commit and status",
    "scripts/deploy/init/tailnet.ts": "reads Tailscale's status",
    "scripts/deploy/preview/prerequisites.ts": "reads the versions of programs",
    "scripts/deploy/render/project-stacks.ts": "synthesizes into a temporary folder",
    "scripts/procedure/process-identity.ts": "reads the start time of a process",
    "scripts/systems/certificate.ts": "reads a server's certificate",
    "scripts/trading/emergency/save.ts": "prints the help of a file that replaceFile has written",
  };
  const reachesOut = (source: string): boolean =>
    /\bnew WebSocket\b/.test(source) ||
    [...source.matchAll(/(?:^import (?!type )([^;]*?) from |\b(?:import|require)\()"(?:node:)?(\w+)"/gm)].some(
      ([, names, module]) =>
        /^(child_process|https?|http2|dgram|ws|undici)$/.test(module) ||
        (/^(net|tls)$/.test(module) && !/^\{( ?(isIP\w*|BlockList|rootCertificates),?)+ \}$/.test(names)),
    );
  const bypassesGuard = (source: string): boolean =>
    reachesOut(source) && !/\b(refuseInDryRun|runGuardedWrite)\(/.test(source);

  test("each checks the write guard, or is listed as read-only", () => {
    const unguarded = listCliSources().filter(
      // The benchmarks are programs of their own, without a dry run.
      (path) => path.endsWith(".ts") && !path.startsWith("lab/bench/") && bypassesGuard(readFileSync(path, "utf8")),
    );
    expect(unguarded).toEqual(Object.keys(READ_ONLY));
  });

  test.each([
    'import { spawn } from "node:child_process";',
    'import https from "https";',
    'import { connect, isIP } from "node:net";',
    'const { execFile } = await import("node:child_process");',
    "const socket = new WebSocket(url);",
  ])("a planted bypass is found: %s", (source) => expect(bypassesGuard(source)).toBe(true));
});
