/**
 * Declared jobs on a real Nomad with two clients, with the real runner, Bun and Postgres, and the guardian's monitor
 * under its own ACL policy. Tasks run without Docker.
 */
import { spawnSync } from "node:child_process";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { guardianJobRules, nomadPolicyText } from "../../constructs/access/nomad-rules";
import { declaredJobs } from "../../constructs/jobs/declared";
import { readRuntimeProgram } from "../../constructs/jobs/program";
import { renderJob } from "../../constructs/nomad/render";
import { UNPINNED_IMAGES } from "../../contracts/images";
import { production } from "../../environments/example";
import { parseEnvironment } from "../../environments/parse";
import { AppBatchJobMonitor } from "../../runtime/guardian/declared-run-monitor";
import type { AppBatchJobAllocation } from "../../runtime/guardian/declared-runs";
import { NomadClient } from "../../runtime/shared/nomad";
import { postgresMissing, PostgresServer } from "../data/backup/support/postgres-server";
import { HAS_BUN } from "../data/convex/support/double-process";
import { describeUnless } from "../systems/terraform/support/terraform";
import { NomadAgent, waitFor } from "./support/nomad-agent";
import { NomadNode } from "./support/nomad-node";
import { PageRecorder } from "../guardian/support/page-recorder";

jest.setTimeout(180_000);

const hasNomad = process.platform === "linux" && spawnSync("nomad", ["version"]).status === 0;

describeUnless(hasNomad && HAS_BUN ? postgresMissing() : "needs Nomad and Bun on Linux", "declared jobs", () => {
  const agent = new NomadAgent("gvfx", true);
  const nodes = ["a", "b"].map((name) => new NomadNode(name, agent));
  const guardian = { address: "", token: "" };
  const nomad = new NomadClient(guardian, "gvfx");
  const runner = join(agent.folder, "job-runner.mjs");
  let postgres: PostgresServer;

  beforeAll(async () => {
    await agent.start({}, 'server { min_heartbeat_ttl = "2s", heartbeat_grace = "10s" }');
    await Promise.all(nodes.map((node) => node.start()));
    await agent.call("POST", "acl/policy/guardian", {
      Name: "guardian",
      Rules: nomadPolicyText(guardianJobRules("gvfx")),
    });
    const token = await agent.call<{ SecretID: string }>("POST", "acl/token", {
      Type: "client",
      Policies: ["guardian"],
    });
    Object.assign(guardian, { address: agent.address, token: token.SecretID });
    writeFileSync(runner, readRuntimeProgram("job-runner.mjs"));
    postgres = await PostgresServer.create();
    postgres.createRoles({ CONVEX_DB_PASSWORD: "c", APP_DB_PASSWORD: "a", BACKUP_DB_PASSWORD: "b" });
  });
  beforeEach(() => Promise.all(nodes.map((node) => node.start())));
  afterAll(async () => {
    await Promise.all(nodes.map((node) => node.remove()));
    await Promise.all([agent.stop(), postgres?.destroy()]);
  });

  /** Declares a job whose command records its start and then runs `script`. */
  function declare(name: string) {
    const id = `gvfx-job-${name}`;
    const file = join(agent.folder, `${name}.starts`);
    const alerts: string[] = [];
    const recorder = new PageRecorder(Date.now, ({ severity, summary }) => alerts.push(`${severity} ${summary}`));
    const path = `job/${id}`;
    return {
      alerts,
      listStarts: () => (existsSync(file) ? readFileSync(file, "utf8").trim().split("\n") : []),
      listAllocations: () => nomad.listPeriodicAllocations<AppBatchJobAllocation>([id]),
      force: () => agent.call("POST", `${path}/periodic/force`),

      /** Registers the job's real schedule and policies. `everySecond` shortens the wait for a scheduled run. */
      async register(script: string, fields: object = {}, { everySecond = false, Templates = [] as object[] } = {}) {
        const app = { jobs: { [name]: { command: ["true"], memory: "256MiB", ...fields } } };
        const job = renderJob(declaredJobs(parseEnvironment("test", { ...production, app }), UNPINNED_IMAGES)[0]);
        const [{ Tasks, Networks: _, ...group }] = job.TaskGroups;
        const task = {
          Name: Tasks[0].Name,
          Driver: "raw_exec",
          Resources: Tasks[0].Resources,
          Templates,
          Config: { command: "bun", args: ["run", runner, "sh", "-c", `echo $ON_NODE >>${file}; ${script}`] },
          Env: {
            ...Object.fromEntries(Object.entries(Tasks[0].Env!).filter(([key]) => key.startsWith("GVFX_JOB"))),
            GVFX_JOB_PORT: "0",
            GVFX_WORK_FOLDER: "local/work",
            ON_NODE: "${node.unique.name}",
            TIMESCALE_URL: `postgres://gvfx:a@127.0.0.1:${postgres.port}/gvfx`,
          },
        };
        const Constraints = [{ LTarget: "${node.class}", Operand: "=", RTarget: "app" }];
        const Periodic = { ...job.Periodic, ...(everySecond && { Specs: ["* * * * * * *"] }) };
        const TaskGroups = [{ ...group, Constraints, Tasks: [task] }];
        await agent.call("POST", "jobs", {
          Job: { ...job, Region: "global", Datacenters: ["*"], Periodic, TaskGroups },
        });
      },

      /** Each check is a new guardian's first, because the guardian may be lost with the run's node. */
      async check(minutesLater = 0) {
        const problems: string[] = [];
        const runtime = {
          now: () => Date.now() + minutesLater * 60_000,
          steadyNow: Date.now,
          log: (level: string, text: string) => void (level === "warning" && problems.push(text)),
        };
        const settings = { [id]: { severity: "critical", paused: false } } as const;
        const monitor = new AppBatchJobMonitor(settings, nomad, runtime, recorder.restart(), recorder.memory);
        await monitor.check();
        expect(problems).toEqual([]);
        return recorder.pages.list();
      },
    };
  }

  test.each([
    ["stays", "stays down"],
    ["returns", "returns after Nomad has replaced the run"],
    ["reboots", "returns before Nomad notices"],
  ])(
    'case "%s": if a node is killed during a run and %s, the command is not started again and one alert is sent',
    async (name) => {
      const job = declare(name);
      await job.register("sleep 600");
      await job.force();
      await waitFor("the start", async () => (await job.listAllocations())[0].ClientStatus === "running");
      const node = await waitFor("the command", () => nodes.find((it) => it.name === job.listStarts()[0]));
      await node.powerOff();
      if (name === "reboots") await node.start();
      await waitFor("the run's end", async () => {
        await job.check();
        return (await job.listAllocations()).some(({ ClientStatus }) => ClientStatus === "failed");
      });
      if (name === "returns") {
        await node.start();
        await waitFor("the node's report", async () =>
          (await job.listAllocations()).every(({ TaskStates }) => TaskStates?.run.State === "dead"),
        );
      }
      expect(await job.check()).toHaveLength(1);
      expect(job.listStarts()).toEqual([node.name]);
      expect(job.alerts).toEqual([
        expect.stringMatching(`^critical a run of gvfx-job-${name} on ${node.name} was interrupted, because its node`),
      ]);

      await job.register("true", {}, { everySecond: true });
      await waitFor("a later run", async () => (await job.check()).length === 0);
      await job.register("true", { paused: true });
      expect(job.alerts.slice(1)).toEqual([expect.stringMatching("^info Resolved")]);
    },
  );

  const secret = { DestPath: "secrets/env", EmbeddedTmpl: '{{ with nomadVar "nomad/jobs" }}{{ .KEY }}{{ end }}' };
  test.each([
    ["secret", {}, [secret], 3, /could not start: a secret or key is missing .*nomad\/jobs/],
    ["memory", { memory: "4096GiB" }, [], 11, /could not start: no node has room for it \(memory\)/],
  ])(
    "a run that cannot start for lack of its %s raises an alert, and does not block later runs once the job is corrected",
    async (name, fields, Templates, late, cause) => {
      const job = declare(name);
      await job.register("true", fields, { everySecond: true, Templates });
      await waitFor("the run's wait", async () => {
        const waiting = [await nomad.listBlockedRuns([`gvfx-job-${name}`]), await job.listAllocations()];
        return /blocked|Missing/.test(JSON.stringify(waiting));
      });
      await job.register("true", {}, { everySecond: true });
      expect([await job.check(), job.listStarts()]).toEqual([[], []]);

      expect(await job.check(late)).toHaveLength(1);
      await waitFor("a later run", async () => (await job.check()).length === 0);
      await job.register("true", { paused: true });
      expect(job.alerts).toEqual([expect.stringMatching(cause), expect.stringMatching("^info Resolved")]);
    },
  );

  test("a run stopped with nomad job stop sends one warning, and leaves no alert open", async () => {
    const job = declare("stopped");
    await job.register("sleep 600");
    await job.force();
    await waitFor("the command", () => job.listStarts().length > 0);
    await nomad.stopRun((await job.listAllocations())[0].JobID);
    await waitFor("its end", async () => (await job.listAllocations())[0].ClientStatus === "complete");
    expect([await job.check(), await job.check()]).toEqual([[], []]);
    expect(job.alerts).toEqual([expect.stringMatching("^warning .* by nomad job stop")]);
  });

  test("Nomad refuses to force a run of a paused periodic job", async () => {
    const job = declare("paused");
    await job.register("true", { every: "1m", paused: true });
    await expect(job.force()).rejects.toThrow("non-tracked");
  });

  test.each([
    [{ every: "7d" }, "UTC", /^Sun 00:00$/],
    [{ every: "6h" }, "UTC", / (00|06|12|18):00$/],
    [{ every: "1d", timeZone: "America/New_York" }, "America/New_York", / 00:00$/],
    [{ cron: "30 2 * * *", timeZone: "Asia/Kolkata" }, "Asia/Kolkata", / 02:30$/],
    [{ cron: "15 9 * jan-dec MON#2", timeZone: "Asia/Ho_Chi_Minh" }, "Asia/Ho_Chi_Minh", /^Mon 09:15$/],
    [{ cron: "0 12 * * 7" }, "UTC", /^Sun 12:00$/],
    [{ cron: "5 5 L * *" }, "UTC", / 05:05$/],
  ])("Nomad computes the expected next launch time for the schedule %j", async (fields, timeZone, expected) => {
    await declare("planned").register("true", fields);
    const Job = await agent.call("GET", "job/gvfx-job-planned");
    const plan = await agent.call<{ NextPeriodicLaunch: string }>("POST", "job/gvfx-job-planned/plan", { Job });
    const format = { timeZone, weekday: "short", hour: "2-digit", minute: "2-digit", hourCycle: "h23" } as const;
    expect(new Date(plan.NextPeriodicLaunch).toLocaleString("en-US", format)).toMatch(expected);
  });
});
