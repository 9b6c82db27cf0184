/**
 * `gvfx logs` and `exec`: which command runs on which node. SSH and Nomad are doubles here; lab tests (__tests__/e2e)
 * have the real ones.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { Command } from "commander";
import {
  logsAndExecCommands,
  buildKillOnSshDisconnectScript,
  type LogsAndExecDependencies,
} from "../../../scripts/health/logs-and-exec/command";
import type { NomadAllocation } from "../../../scripts/systems/nomad/client";
import { parsed } from "../../command/support/parsed";
import { expectTranscript } from "../../command/support/transcript";
import { environment } from "../../jobs/support/example-environment";

const allocation = (id: string, node: string): NomadAllocation => ({
  id,
  jobId: "gvfx-api",
  group: "api",
  version: 0,
  node,
  desired: "run",
  status: "running",
  createdAt: 1,
  tasks: [{ name: "api", state: "running", failed: false, restarts: 0, lastEvent: "Started" }],
});
const allocations = async () => [allocation("aaaa", "server-1"), allocation("bbbb", "server-2")];

afterEach(() => void (process.exitCode = undefined));

async function run(args: readonly string[], more: LogsAndExecDependencies = {}): Promise<string[]> {
  const lines: string[] = [];
  const program = new Command();
  for (const command of logsAndExecCommands(() => environment, {
    write: (text) => void lines.push(text),
    terminal: false,
    nomad: () => ({ allocations, taskLog: async () => undefined }),
    script: async ({ name, host }, text, onLine) => onLine(`${name} at ${host}: ${/.*(?= 2>)/.exec(text)}`),
    attach: async ({ name }, command) => (lines.push(`${name}: ${command.join(" ")}`), 7),
    ...more,
  }))
    program.addCommand(command);
  await parsed(program, args, (text) => void lines.push(text));
  return lines;
}

test("gvfx logs reads a job's logs on each of its nodes, and prefixes each line with the node and task", async () => {
  expect(await run(["logs", "api", "-n", "5", "-f"])).toEqual([
    "server-1/api | server-1 at 100.64.0.11: 'docker' 'logs' '--tail' '5' '--follow' 'api-aaaa'",
    "server-2/api | server-2 at 100.64.0.12: 'docker' 'logs' '--tail' '5' '--follow' 'api-bbbb'",
  ]);
});

test("gvfx logs with a node name and --unit reads that systemd unit's journal", async () => {
  expect(await run(["logs", "server-2", "--unit", "consul"])).toEqual([
    "server-2 at 100.64.0.12: 'journalctl' '--no-pager' '--unit' 'consul' '--lines' '100'",
  ]);
});

test("gvfx logs prints the latest failed allocation first, and still prints the other nodes' logs when one node is unreachable", async () => {
  const failed: NomadAllocation = {
    ...allocation("cccc", "server-2"),
    status: "failed",
    tasks: [{ name: "api", state: "dead", failed: true, restarts: 2, lastEvent: "Terminated: Exit Code: 1" }],
  };
  const args = ["gvfx-api"];
  const lines = await run(["logs", ...args], {
    nomad: () => ({
      allocations: async () => [...(await allocations()), failed],
      taskLog: async (_id, _task, stream) => (stream === "stderr" ? "no database\n" : undefined),
    }),
    script: async ({ name }, _text, onLine) => {
      if (name === "server-1") throw new Error("connection refused");
      onLine("listening");
    },
  });
  expect(process.exitCode).toBe(1);
  expectTranscript("logs", args, { written: lines.join("\n"), status: process.exitCode });
});

test("a remote command is killed when the SSH connection closes; if it ends by itself, its exit status is returned", async () => {
  const shell = (command: readonly string[]) => {
    const child = spawn("sh", ["-s"], { stdio: ["pipe", "pipe", "inherit"] });
    child.stdin.write(buildKillOnSshDisconnectScript(command));
    return child;
  };
  const [own] = (await once(shell(["sh", "-c", "exit 5"]), "exit")) as [number];
  expect(own).toBe(5);
  const follows = shell(["sh", "-c", "echo $$; exec sleep 60"]);
  const [pid] = (await once(follows.stdout, "data")) as [Buffer];
  expect(() => process.kill(Number(pid), 0)).not.toThrow();
  follows.stdin.end();
  await once(follows, "exit");
  expect(() => process.kill(Number(pid), 0)).toThrow("ESRCH");
});

test("gvfx exec runs a command in a job's container or directly on a node, and exits with the command's status", async () => {
  expect(await run(["exec", "gvfx-api", "--node", "server-2", "--", "ls", "-l"])).toEqual([
    "server-2: docker exec -i api-bbbb ls -l",
  ]);
  expect(process.exitCode).toBe(7);
  expect(await run(["exec", "server-1", "--", "uptime"])).toEqual(["server-1: uptime"]);
});

test("logs and exec report an unknown job, node or task with the valid names, and exec reports a job that is not running", async () => {
  for (const [scene, command, ...args] of [
    ["neither a job nor a node", "logs", "nobody"],
    ["nothing of the job runs", "exec", "gvfx-worker", "--", "ls"],
    ["", "exec", "gvfx-api", "--task", "nginx", "--", "ls"],
  ]) {
    const errorOutput = (await run([command, ...args])).join("\n");
    expectTranscript(command, args, { written: "", errorOutput, status: process.exitCode }, [], scene);
  }
});
