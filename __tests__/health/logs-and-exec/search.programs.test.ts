/**
 * `gvfx logs --since --grep` against the real Nomad, with the platform's ACL rules. The tasks are raw_exec scripts, so
 * SSH is a double that fails and every line comes from Nomad's files.
 */
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { cutoverOperatorRules, operatorRules, readerRules } from "../../../constructs/access/nomad-rules";
import { NomadTaskLogs, type StartedTask } from "../../../scripts/systems/nomad/task-logs";
import { freePorts, NomadAgent, waitFor } from "../../jobs/support/nomad-agent";
import { describeUnless } from "../../systems/terraform/support/terraform";
import { runLogs, type LogsResult } from "./support/run-logs";

const NAMESPACE = "goldviewfx";
const NOW = "$(date -u +%Y-%m-%dT%H:%M:%S.%3NZ)";
const hasNomad = spawnSync("nomad", ["version"]).status === 0;

describeUnless(hasNomad ? undefined : "nomad is not on PATH", "searching Nomad's log files", () => {
  const agent = new NomadAgent(NAMESPACE);
  const tokens: Record<string, string> = {};

  const client = (role: string, addresses = [agent.address]): NomadTaskLogs =>
    new NomadTaskLogs({ addresses, namespace: NAMESPACE, token: tokens[role] });
  const logs = (role: string, ...args: string[]): Promise<LogsResult> =>
    runLogs(args, { taskLogs: () => client(role), script: () => Promise.reject(new Error("no SSH")) });

  /** Registers a job, and waits until each replica has printed "ready". */
  async function deploy(job: string, script: string, count = 1, datacenter = "dc1"): Promise<void> {
    const ready = `ready-${Date.now()}`;
    const task = {
      Name: "main",
      Driver: "raw_exec",
      Config: { command: "/bin/sh", args: ["-c", `${script}; echo ${ready}; echo ${ready} >&2; exec sleep 120`] },
      LogConfig: { MaxFiles: 20, MaxFileSizeMB: 1 },
      Resources: { CPU: 20, MemoryMB: 32 },
    };
    const group = { Name: "main", Count: count, Update: { MaxParallel: 0 }, Tasks: [task] };
    await agent.call("POST", "jobs", { Job: { ID: job, Datacenters: [datacenter], TaskGroups: [group] } });
    await waitFor(ready, async () => (await logs("operator", job, "--grep", ready)).texts.length === 2 * count);
  }

  beforeAll(async () => {
    await agent.start();
    const roles = { operator: operatorRules, cutover: cutoverOperatorRules, reader: readerRules };
    for (const [name, rules] of Object.entries(roles)) {
      await agent.call("POST", `acl/policy/${name}`, { Name: name, Rules: JSON.stringify(rules(NAMESPACE)) });
      const token = await agent.call<{ SecretID: string }>("POST", "acl/token", { Type: "client", Policies: [name] });
      tokens[name] = token.SecretID;
    }
    const ticks = `for i in 1 2 3; do echo "${NOW} tick $i"; sleep 0.3; done`;
    await deploy("gvfx-api", `${ticks}; printf '%s tick failed\\n    at old.ts:1\\n' ${NOW} >&2`, 2);
    await deploy("gvfx-api", `echo "${NOW} tick new"`, 2);
  }, 120_000);
  afterAll(() => agent.stop());

  test.each(["operator", "cutover"])(
    "merges the logs of replaced and running allocations in time order, with the token of the %s role",
    async (role) => {
      const { lines, texts, status } = await logs(role, "api", "--grep", "tick", "--since", "1h");
      expect(status).toBe(0);
      expect(lines.filter((line) => line.includes("(complete "))).toHaveLength(10);
      expect(lines.slice(-2)).toEqual(Array(2).fill(expect.stringMatching(/\(running \w{8}\) \| .* tick new$/)));
      const timed = texts.filter((text) => text.includes("tick")).map((text) => text.split(" ")[0]);
      expect(timed).toEqual([...timed].sort());
      const beforeFrames = texts.filter((_, index) => texts[index + 1] === "    at old.ts:1");
      expect(beforeFrames).toEqual(Array(2).fill(expect.stringContaining("tick failed")));
    },
  );

  test("with the reader role's token, prints no lines and reports for each allocation that the token may not read logs", async () => {
    const { lines, notes, status } = await logs("reader", "api", "--since", "1h");
    expect([lines, status]).toEqual([[], 1]);
    expect(notes.filter((note) => note.includes("may not read logs"))).toHaveLength(4);
  });

  test("reads from the next server when the first is down", async () => {
    const [closed] = await freePorts(1);
    const taskLogs = (): NomadTaskLogs => client("operator", [`http://127.0.0.1:${closed}`, agent.address]);
    const script = (): Promise<never> => Promise.reject(new Error("no SSH"));
    expect((await runLogs(["api", "--grep", "tick new"], { taskLogs, script })).texts).toHaveLength(2);
  });

  test("reads rotated files in order, and skips those last written before --since", async () => {
    await deploy("gvfx-worker", `seq -f 'é%099.0f' 120000; sleep 4; echo ${NOW} >&2; seq -f 'late %099.0f' 15000`);
    const [pauseEnd] = (await logs("operator", "worker", "--grep", "Z$")).texts;
    const since = `${Math.ceil((Date.now() - Date.parse(pauseEnd)) / 1_000) + 1}s`;
    const recent = await logs("operator", "worker", "--since", since, "--grep", "^é", "--tail", "200000");
    expect(recent.texts.length).toBeLessThan(11_000);
    expect(recent.notes).toContainEqual(expect.stringContaining("without a time may be older than --since"));
    for (const role of ["operator", "cutover"]) {
      const { texts } = await logs(role, "worker", "--grep", "^é", "--tail", "200000");
      expect(texts).toHaveLength(120_000);
      expect(texts.findIndex((text, index) => Number(text.slice(1)) !== index + 1)).toBe(-1);
    }
  });

  test.each(["operator", "cutover"])(
    "reports that an allocation's logs were garbage-collected, with the token of the %s role",
    async (role) => {
      const [{ allocation }] = await client(role).tasks("gvfx-api");
      await agent.call("GET", `client/allocation/${allocation}/gc`).catch(() => undefined);
      const { texts, notes, status } = await logs(role, "api", "--grep", "tick 1");
      expect(notes).toContainEqual(expect.stringMatching(`${allocation.slice(0, 8)}.*garbage-collected`));
      expect([texts.length, status]).toEqual([1, 0]);
    },
  );

  test("reports the missing logs of an allocation whose node is down, and exits with 1", async () => {
    const [http, unused] = await freePorts(2);
    const { config } = await agent.call<{ config: { Ports: { RPC: number } } }>("GET", "agent/self");
    const file = join(agent.folder, "second.hcl");
    writeFileSync(
      file,
      `name = "second"
datacenter = "dc2"
bind_addr = "127.0.0.1"
advertise { http = "127.0.0.1", rpc = "127.0.0.1", serf = "127.0.0.1" }
data_dir = "${agent.folder}/second"
disable_update_check = true
acl { enabled = true }
ports { http = ${http} }
consul { address = "127.0.0.1:${unused}", auto_advertise = false, client_auto_join = false }
plugin "raw_exec" { config { enabled = true } }
client {
  enabled = true
  servers = ["127.0.0.1:${config.Ports.RPC}"]
  cpu_total_compute = 10000
  # Otherwise a host whose disk is 80 % full collects the allocation before the test does.
  gc_disk_usage_threshold = 100
  options {
    "driver.allowlist" = "raw_exec"
    "fingerprint.denylist" = "env_aws,env_gce,env_azure,env_digitalocean,consul,vault"
  }
}
`,
    );
    const second = spawn("nomad", ["agent", "-config", file], {
      stdio: "ignore",
      env: { PATH: process.env.PATH, TMPDIR: tmpdir() },
    });
    const exited = once(second, "exit");
    try {
      await deploy("gvfx-frontend", "true", 1, "dc2");
      // Stop and collect the task first: it would outlive its agent, and keep its mounts.
      await agent.call("DELETE", "job/gvfx-frontend");
      const [{ allocation }] = (await waitFor("the task's end", async () => {
        const tasks = await client("operator").tasks("gvfx-frontend");
        return tasks[0].status === "complete" && tasks;
      })) as StartedTask[];
      await waitFor("the collection", () => agent.call("GET", `client/allocation/${allocation}/gc`));
    } finally {
      second.kill("SIGINT");
      await exited;
    }
    for (const role of ["operator", "cutover"]) {
      const { notes, status } = await logs(role, "frontend", "--since", "1h");
      expect(notes).toContainEqual(expect.stringContaining("second did not send the files"));
      expect(status).toBe(1);
    }
  }, 120_000);
});
