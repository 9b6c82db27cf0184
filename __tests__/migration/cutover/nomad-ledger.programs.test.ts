/** The ledger against a real Nomad server. */
import { spawn, spawnSync, type ChildProcess } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer, type AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describeUnless } from "../../systems/terraform/support/terraform";
import { ledgerTests } from "./support/ledger-suite";
import { waitUntil } from "../../support/wait";

const missing = spawnSync("nomad", ["version"], { stdio: "ignore" }).status === 0 ? undefined : "nomad is not on PATH";

const freePort = () =>
  new Promise<number>((resolve) => {
    const server = createServer().listen(0, "127.0.0.1", () => {
      const { port } = server.address() as AddressInfo;
      server.close(() => resolve(port));
    });
  });

describeUnless(missing, "the cutover's ledger on a real Nomad server", () => {
  const folder = mkdtempSync(join(tmpdir(), "gvfx-nomad-"));
  let agent: ChildProcess;
  let address: string;

  beforeAll(async () => {
    const [http, rpc, serf] = await Promise.all([freePort(), freePort(), freePort()]);
    address = `http://127.0.0.1:${http}`;
    writeFileSync(
      join(folder, "server.hcl"),
      `data_dir = "${folder}/data"\nbind_addr = "127.0.0.1"\nadvertise {\n  http = "127.0.0.1"\n` +
        `  rpc = "127.0.0.1"\n  serf = "127.0.0.1"\n}\nports {\n  http = ${http}\n  rpc = ${rpc}\n` +
        `  serf = ${serf}\n}\nserver {\n  enabled = true\n  bootstrap_expect = 1\n}\n`,
    );
    agent = spawn("nomad", ["agent", "-config", join(folder, "server.hcl")], { stdio: "ignore" });
    // Variables are encrypted with Nomad's keyring, which is ready shortly after the leader is elected.
    const body = JSON.stringify({ Path: "ready", Items: { now: "yes" } });
    const isReady = async () => (await fetch(`${address}/v1/var/ready`, { method: "PUT", body })).ok;
    await waitUntil(isReady, "Nomad accepts a variable", { ms: 60_000, everyMs: 300, retryErrors: true });
  });
  afterAll(async () => {
    if (agent.exitCode === null) {
      const ended = new Promise((resolve) => agent.once("exit", resolve));
      agent.kill("SIGKILL");
      await ended;
    }
    rmSync(folder, { recursive: true, force: true });
  });

  ledgerTests(() => ({ addresses: [address], namespace: "default", token: "" }));
});
