/**
 * The real Consul, in a network namespace: a default server fails, and passes after exactly the commands that doctor
 * prints.
 */
import { execFile, spawn, spawnSync, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseEnvironment } from "../../../environments/parse";
import type { CheckOutcome } from "../../../scripts/command/outcome";
import {
  checkConsulAgentDns,
  checkConsulAgentSettings,
  checkConsulAgentTokens,
} from "../../../scripts/health/doctor/checks/node-consul";
import { readConsulAgent } from "../../../scripts/health/doctor/existing-consul/agent";
import { parseProbedNodeFacts } from "../../../scripts/health/doctor/probe/parse-facts";
import { PROBE_BEGIN_MARKER, PROBE_END_MARKER } from "../../../scripts/health/doctor/probe/markers";
import { colocated } from "../../environments/support/colocated";
import { describeUnless } from "../../systems/terraform/support/terraform";
import { eventually } from "../../support/wait";

const UNSHARE = ["--user", "--map-root-user", "--net"];
const works = (program: string, ...args: string[]): boolean => spawnSync(program, args).status === 0;
const missing = !works("consul", "version")
  ? "consul is not installed"
  : !works("unshare", ...UNSHARE, "sh", "-c", "ip link set lo up && ss -l")
    ? "no network namespace with iproute2 can be created"
    : undefined;

describeUnless(missing, "an existing Consul server", () => {
  const parsed = parseEnvironment("production", colocated);
  const env = { ...parsed, consul: { ...parsed.consul, recursors: ["127.0.0.9"] } };
  // The namespace has no route out: the address exists on its loopback alone.
  const node = { name: "server-1", address: "100.127.0.1", role: "app" } as const;
  let folder: string;
  let namespace: ChildProcess;
  let agent: ChildProcess | undefined;
  let token: string | undefined;
  const enter = (): string[] => ["--target", `${namespace.pid}`, "--user", "--net", "--preserve-credentials"];

  function shell(script: string, variables: Readonly<Record<string, string>> = {}): Promise<string> {
    return new Promise((resolve, reject) => {
      const options = { env: { PATH: process.env.PATH, ...variables } };
      const child = execFile("nsenter", [...enter(), "sh", "-s"], options, (error, output) =>
        error ? reject(error) : resolve(output),
      );
      child.stdin?.end(script);
    });
  }

  const waitFor = (command: string) => eventually(60, () => shell(command), 200);

  async function stop(): Promise<void> {
    if (agent?.kill("SIGKILL")) await once(agent, "exit");
  }

  async function restart(): Promise<void> {
    await stop();
    agent = spawn("nsenter", [...enter(), "consul", "agent", "-config-dir", "config"], {
      cwd: folder,
      stdio: "ignore",
    });
    await waitFor("curl -sf http://127.0.0.1:8500/v1/status/leader | grep -q 8300");
  }

  async function doctor(): Promise<Record<"settings" | "tokens" | "dns", CheckOutcome>> {
    const sockets = (await shell("ss -lntup")).split("\n").map((line) => `listener=${line.replace(/\s+/g, " ")}`);
    const { listeners = [] } = parseProbedNodeFacts(
      [PROBE_BEGIN_MARKER, "listening=known", ...sockets, PROBE_END_MARKER],
      undefined,
    );
    const run = async (script: string): Promise<string[]> => {
      const output = await shell(script);
      for (const secret of [...storedSecrets(), ...(token ? [token] : [])]) expect(output).not.toContain(secret);
      return output.split("\n");
    };
    const seen = await readConsulAgent(run, { node, domain: "consul", listeners, token });
    return {
      settings: checkConsulAgentSettings(env, node, seen),
      tokens: checkConsulAgentTokens(node, seen),
      dns: checkConsulAgentDns(env, node, seen),
    };
  }

  function storedSecrets(): string[] {
    try {
      return Object.values(JSON.parse(readFileSync(join(folder, "data/acl-tokens.json"), "utf8")));
    } catch {
      return [];
    }
  }

  async function apply(outcome: CheckOutcome): Promise<void> {
    if (outcome.verdict !== "fail") throw new Error(`nothing to apply: ${outcome.detail}`);
    const commands = outcome.fix.split("\n").slice(1).join("\n");
    await shell(`set -e\nsudo() { "$@"; }\n${commands}\n`, token ? { CONSUL_HTTP_TOKEN: token } : {});
  }

  beforeAll(async () => {
    folder = mkdtempSync(join(tmpdir(), "gvfx-consul-"));
    const setUp = `ip link set lo up && ip address add ${node.address}/32 dev lo && echo ready && exec cat`;
    namespace = spawn("unshare", [...UNSHARE, "sh", "-c", setUp]);
    await once(namespace.stdout!, "data");
    mkdirSync(join(folder, "config"));
    const config = { server: true, bootstrap_expect: 1, data_dir: "data", bind_addr: node.address, node_name: "old" };
    writeFileSync(join(folder, "config/consul.json"), JSON.stringify({ ...config, disable_update_check: true }));
  });

  afterAll(async () => {
    await stop();
    namespace.kill("SIGKILL");
    rmSync(folder, { recursive: true, force: true });
  });

  test("fails doctor's checks with default settings, passes after the fix commands that doctor prints, and keeps its KV data", async () => {
    await restart();
    await shell("consul kv put theirs kept");
    const first = await doctor();
    expect(first).toMatchObject({
      settings: { verdict: "fail" },
      tokens: { verdict: "fail" },
      dns: { verdict: "fail" },
    });
    expect(first.settings.detail.replace(/.*: /, "").split(", ").sort()).toEqual([
      "acl.default_policy",
      "acl.enable_token_persistence",
      "acl.enabled",
      "addresses.dns",
      "addresses.http",
      "node_name",
      "performance.raft_multiplier",
      "ports.dns",
      "recursors",
      "telemetry.prometheus_retention_time",
    ]);

    await apply(first.settings);
    await restart();
    expect((await doctor()).settings).toMatchObject({
      verdict: "inconclusive",
      fix: expect.stringContaining("consul acl bootstrap"),
    });

    token = JSON.parse(await waitFor("consul acl bootstrap -format json")).SecretID;
    expect(await doctor()).toMatchObject({
      settings: { verdict: "pass" },
      tokens: { verdict: "fail", detail: expect.stringContaining("agent or dns") },
      dns: { verdict: "fail", detail: expect.stringContaining("has no address") },
    });

    await apply(first.tokens);
    await restart();
    expect(await doctor()).toMatchObject({
      settings: { verdict: "pass" },
      tokens: { verdict: "pass" },
      dns: { verdict: "pass" },
    });
    expect(storedSecrets()).toHaveLength(2);
    expect(await shell("consul kv get theirs", { CONSUL_HTTP_TOKEN: token! })).toBe("kept\n");
  });
});
