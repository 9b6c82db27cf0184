/** A claim on three real Consul servers. A paused process stands for a dead node, because it resets no connection. */
import { spawn, type ChildProcess } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { UserError } from "../../scripts/command/errors";
import { CLAIM_HEARTBEAT_TIMEOUT } from "../../scripts/procedure/held-claim";
import { withClaim } from "../../scripts/procedure/open-claims";
import type { CommandContext } from "../../scripts/systems/command-context";
import { environment as env } from "../jobs/support/example-environment";
import { freePorts } from "../jobs/support/nomad-agent";
import { missingProgram } from "../keys/secrets/support/dev-servers";
import { describeUnless } from "../systems/terraform/support/terraform";

const BEYOND_EXPIRY_MS = CLAIM_HEARTBEAT_TIMEOUT.milliseconds + 8_000;

describeUnless(missingProgram("consul"), "a command that holds the cluster's claim (lock) in Consul", () => {
  const folder = mkdtempSync(join(tmpdir(), "gvfx-leader-"));
  const servers: { address: string; raft: string; process: ChildProcess }[] = [];
  const readStatus = async (path: string) => (await fetch(`${servers[0].address}/v1/${path}`)).json();

  beforeAll(async () => {
    const ports = await freePorts(9);
    const gossip = ports.splice(0, 3);
    for (const [index, serf] of gossip.entries()) {
      const [http, server] = ports.splice(0, 2);
      const settings = [
        `ports { http = ${http}, server = ${server}, serf_lan = ${serf}, serf_wan = -1, dns = -1, grpc_tls = -1 }`,
        "performance { raft_multiplier = 1 }",
        "disable_update_check = true",
      ];
      const args = `agent -server -bootstrap-expect 3 -bind 127.0.0.1 -node s${index} -retry-interval 1s`.split(" ");
      args.push("-data-dir", join(folder, `${index}`), "-retry-join", `127.0.0.1:${gossip[0]}`);
      const process = spawn("consul", [...args, ...settings.flatMap((hcl) => ["-hcl", hcl])], { stdio: "ignore" });
      servers.push({ address: `http://127.0.0.1:${http}`, raft: `127.0.0.1:${server}`, process });
    }
    while (!(await readStatus("status/leader").catch(() => ""))) await pause(200);
  }, 60_000);
  afterAll(() => {
    for (const { process } of servers) process.kill("SIGKILL");
    rmSync(folder, { recursive: true, force: true, maxRetries: 5 });
  });

  /** Holds a claim while servers are paused. The leader's address is the first that the command tries. */
  async function holdWhilePaused(count: number): Promise<string> {
    const leader = await readStatus("status/leader");
    const ordered = servers.toSorted((a, b) => Number(b.raft === leader) - Number(a.raft === leader));
    const connection = { env, consul: () => ({ addresses: ordered.map(({ address }) => address), token: "" }) };
    const task = { env, connection, variables: {}, signal: new AbortController().signal, logError: jest.fn() };
    const signalAll = (name: NodeJS.Signals) => ordered.slice(0, count).forEach(({ process }) => process.kill(name));
    try {
      return await withClaim(task as unknown as CommandContext, "drill", async (signal) => {
        signalAll("SIGSTOP");
        return pause(BEYOND_EXPIRY_MS, "finished", { signal }).finally(() => signalAll("SIGCONT"));
      });
    } finally {
      await pause(3_000);
    }
  }

  test("finishes even if the Consul leader stops responding", async () => {
    expect(await holdWhilePaused(1)).toBe("finished");
  }, 90_000);

  test("stops when Consul has no quorum, reports that it lost the lock, and says what to do", async () => {
    const held = holdWhilePaused(2);
    await expect(held).rejects.toThrow(UserError);
    await expect(held).rejects.toThrow(/lost its claim[^]*\nFix: /);
  }, 90_000);
});
