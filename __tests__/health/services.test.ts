/** `gvfx status`, `logs` and `exec` with the environment's `services` and the jobs that main.ts adds. Nomad is a double. */
import { Command } from "commander";
import { listDeployedJobNames } from "../../contracts/services";
import { production } from "../../environments/example";
import { parseEnvironment } from "../../environments/parse";
import { findMemoryLimitField } from "../../runtime/guardian/oom-kills";
import { logsAndExecCommands } from "../../scripts/health/logs-and-exec/command";
import type { ObservedJob } from "../../scripts/health/status/report";
import type { NomadAllocation } from "../../scripts/systems/nomad/client";
import { resolveJobName } from "../../scripts/systems/nomad/job-names";
import { parsed } from "../command/support/parsed";
import { problem } from "../command/support/problem";
import { platform, status } from "./status/support/observed";

const REDIS = "gvfx-svc-redis";
const env = parseEnvironment("production", {
  ...production,
  services: { redis: { image: "redis:8", port: 6379 }, postgres: { image: "postgres:17", port: 15_432 } },
});
const allocation = (jobId: string, state: "running" | "pending" = "running", id = "aaaa"): NomadAllocation => ({
  id,
  jobId,
  group: id,
  version: 0,
  node: "server-1",
  desired: "run",
  status: state,
  createdAt: 1,
  tasks: [{ name: "main", state, failed: false, restarts: 0, lastEvent: "" }],
});

afterEach(() => void (process.exitCode = undefined));

test.each([
  ["redis", REDIS],
  ["svc-redis", REDIS],
  [REDIS, REDIS],
  ["gvfx-postgres", "gvfx-postgres"],
  ["svc-postgres", "gvfx-svc-postgres"],
  ["api", "gvfx-api"],
])("%s names the job %s", (name, job) => expect(resolveJobName(name, env)).toBe(job));

test("a name that a service shares with a built-in job selects neither", () => {
  expect(() => resolveJobName("postgres", env)).toThrow(
    problem("ambiguous-job", { jobs: ["gvfx-postgres", "gvfx-svc-postgres"] }),
  );
});

test.each([
  ["redis", "main-aaaa"],
  ["whoami", "main-bbbb"],
])("logs and exec find the container of %s", async (name, container) => {
  const commands: string[] = [];
  for (const args of [
    ["logs", name],
    ["exec", name, "--", "ls"],
  ]) {
    const program = new Command();
    for (const command of logsAndExecCommands(() => env, {
      nomad: () => ({
        allocations: async () => [allocation(REDIS), allocation("whoami", "running", "bbbb")],
        taskLog: async () => undefined,
      }),
      script: async (_, text) => commands.push(text),
      attach: async (_, command) => (commands.push(command.join(" ")), 0),
    }))
      program.addCommand(command);
    await parsed(program, args, (text) => void commands.push(text));
  }
  expect(commands).toEqual([expect.stringContaining(container), expect.stringContaining(container)]);
});

describe("status", () => {
  const job = (id: string, type: "service" | "system", allocations: NomadAllocation[]): ObservedJob => {
    const groups = allocations.map(({ group }) => ({ name: group, count: 1 }));
    return { id, allocations, job: { id, type, version: 0, stopped: false, periodic: false, groups } };
  };
  const nodes = ["server-1", "server-2"];
  const observe = (jobs: ObservedJob[], pages: string[] = []) =>
    status(
      {
        nomad: {
          value: {
            servers: [{ name: "server-1", address: "192.0.2.1", alive: true, leader: true }],
            nodes: nodes.map((name) => ({ name, status: "ready", eligible: true, draining: false })),
            jobs,
          },
        },
        expected: { ...platform.expected, nodes, jobs: listDeployedJobNames(env) },
      },
      { pages: { value: pages.map((id) => ({ id, severity: "critical", summary: "down", conditions: {} })) } },
    );

  test("reports a service that is down once, although it has paged too", () => {
    expect(observe([job(REDIS, "service", [allocation(REDIS)])]).problems).toEqual([]);
    const down = observe([job(REDIS, "service", [allocation(REDIS, "pending")])], ["service:redis"]);
    expect(down.jobs).toMatchObject([{ id: REDIS, desired: 1, healthy: 0 }]);
    expect(down.problems).toMatchObject([{ job: REDIS }]);
  });

  test("accepts an added job's own placement, and reports its failure", () => {
    const together = job("pair", "service", [allocation("pair"), allocation("pair", "running", "bbbb")]);
    expect(observe([together, job("agent", "system", [allocation("agent")])]).problems).toEqual([]);
    expect(observe([job("agent", "system", [allocation("agent", "pending")])]).problems).toMatchObject([
      { job: "agent" },
    ]);
  });
});

test("a service that runs out of memory is referred to its block", () => {
  expect(findMemoryLimitField(REDIS, "redis")).toBe("services.redis.memory");
});
