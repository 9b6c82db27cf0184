/**
 * Failure reports and retention on a real Nomad, with the jobs' own ACL policies. A shell command stands in for the
 * backup's main task, and the alert destination is a double.
 */
import { spawnSync } from "node:child_process";
import { mkdtempSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import {
  backupJobRules,
  backupStreamJobRules,
  guardianJobRules,
  nomadPolicyText,
} from "../../constructs/access/nomad-rules";
import { backupJob } from "../../constructs/jobs/backup";
import { selectMonitoredJobs, storageSettings } from "../../constructs/jobs/guardian-storage";
import { renderJob } from "../../constructs/nomad/render";
import { BACKUP_STATUS_VARIABLE } from "../../contracts/backup";
import { JOB_RECORDS, JOBS } from "../../contracts/services";
import { GUARDIAN_LEDGER_PATH_PREFIX } from "../../contracts/variables";
import { NOMAD_SNAPSHOT_MAX_AGE_MS, hashNomadSnapshotState } from "../../runtime/backup/nomad-revision";
import { FailedBackupRunRetrier } from "../../runtime/backup/outage-retry";
import { BackupMonitor } from "../../runtime/guardian/backup-monitor";
import { FailedDeploymentReverter } from "../../runtime/guardian/failed-deployments";
import type { PeriodicJobAllocation } from "../../runtime/guardian/failed-runs";
import { LedgerEntryPruner } from "../../runtime/guardian/ledger-retention";
import { NomadClient as RuntimeNomadClient } from "../../runtime/shared/nomad";
import { PeriodicRunMonitor } from "../../runtime/guardian/run-monitor";
import { StorageMonitor } from "../../runtime/guardian/storage-monitor";
import { SystemJobRescheduler } from "../../runtime/guardian/system-jobs";
import { createIpAllowlistCheck } from "../../runtime/guardian/unlisted-address";
import { EXIT_IP_NOT_ALLOWLISTED } from "../../runtime/worker-lease/public-address";
import { readStorageStatus } from "../../scripts/health/status/storage";
import { NomadClient } from "../../scripts/systems/nomad/client";
import { SECRETS, testSettings } from "../data/backup/support/bundled-program";
import { ServicesDouble } from "../data/backup/support/services-double";
import { NomadAgent, waitFor } from "../jobs/support/nomad-agent";
import { environment, pinned, withoutVault } from "../jobs/support/example-environment";
import { describeUnless } from "../systems/terraform/support/terraform";
import { BackupStatusCache } from "../../runtime/guardian/backup-variables";
import { PageRecorder, recordPageLines } from "./support/page-recorder";

jest.setTimeout(120_000);

describeUnless(spawnSync("nomad", ["version"]).status === 0 ? undefined : "nomad not found", "on a real Nomad", () => {
  const agent = new NomadAgent("gvfx", true);
  const services = new ServicesDouble();
  const guardian = { address: "", token: "" };
  const nomad = new RuntimeNomadClient(guardian, "gvfx");
  let now = Date.now();
  const runtime = { now: () => now, steadyNow: () => now, log: () => undefined };
  const put = (path: string, Items: object) => agent.call("PUT", `var/${path}`, { Items });
  const createToken = (policy = "guardian") =>
    agent.call<{ SecretID: string }>("POST", "acl/token", { Type: "client", Policies: [policy] });

  beforeAll(async () => {
    // raw_exec waits twice for a stopped task, and ends its executor after one reply, which can lose the exit code.
    // An executor with one thread sends both replies first. Production's Docker driver has no executor.
    await Promise.all([agent.start({ GOMAXPROCS: "1" }), services.start()]);
    await agent.call("POST", "acl/policy/guardian", {
      Name: "guardian",
      Rules: nomadPolicyText(guardianJobRules("gvfx")),
    });
    await agent.call("POST", "acl/policy/backup", {
      Name: "backup",
      Rules: nomadPolicyText(backupJobRules("gvfx")),
      JobACL: { Namespace: "gvfx", JobID: JOBS.backup },
    });
    await put(`nomad/jobs/${JOBS.backup}`, { token: SECRETS.ALERT_TOKEN });
    Object.assign(guardian, { address: agent.address, token: (await createToken()).SecretID });
  });
  afterAll(() => Promise.all([agent.stop(), services.stop()]));

  /** Registers the backup job's `report` task beside a main task that runs `script`. */
  function register(script: string, command = process.execPath) {
    const { Lifecycle, KillSignal, KillTimeout, Identity, Templates } = renderJob(
      backupJob(withoutVault, pinned),
    ).TaskGroups[0].Tasks.find(({ Name }) => Name === "report")!;
    const settings = testSettings(services.url, { volume: mkdtempSync(join(agent.folder, "volume")) });
    // The path of the task's API socket is too long outside a container.
    const variables = `NOMAD_UNIX_ADDR=\nNOMAD_ADDR=${agent.address}\nALERT_TOKEN={{ with nomadVar "nomad/jobs/${JOBS.backup}" }}{{ .token }}{{ end }}`;
    const prelude = "until [ -e ../alloc/data/steps/reporting ]; do sleep 0.1; done; cd ../alloc/data/steps";
    const Tasks = [
      { Name: "restic", Driver: "raw_exec", Config: { command: "/bin/sh", args: ["-c", `${prelude}; ${script}`] } },
      {
        ...{ Name: "report", Driver: "raw_exec", Lifecycle, KillSignal, KillTimeout, Identity },
        Config: { command, args: ["../alloc/backup.mjs", "report", "local/settings.json"] },
        Templates: [
          Templates![0],
          { DestPath: "local/settings.json", EmbeddedTmpl: JSON.stringify(settings) },
          { DestPath: "secrets/env", EmbeddedTmpl: variables, Envvars: true },
        ],
      },
    ];
    const group = { Name: "backup", Tasks, RestartPolicy: { Attempts: 0 }, ReschedulePolicy: { Attempts: 0 } };
    return agent.call("POST", "jobs", {
      Job: { ID: JOBS.backup, Type: "batch", Periodic: { Spec: "0 0 29 2 *" }, TaskGroups: [group] },
    });
  }

  const guardianAlerts: string[] = [];
  const pages = recordPageLines(runtime.now, guardianAlerts);
  const monitor = new PeriodicRunMonitor(selectMonitoredJobs(JOB_RECORDS), nomad, runtime, pages);
  const variables = new BackupStatusCache([BACKUP_STATUS_VARIABLE], nomad, runtime.log);
  const backupSettings = { variable: BACKUP_STATUS_VARIABLE, lateAfterMs: Infinity, copies: false, namespace: "gvfx" };
  const backups = new BackupMonitor(backupSettings, variables, runtime, pages);
  let lastRunAt = 0;

  async function run() {
    // A run's id is its second.
    await waitFor("the next second", () => Date.now() > lastRunAt + 1_000);
    const { EvalID } = await agent.call<{ EvalID: string }>("POST", `job/${JOBS.backup}/periodic/force`);
    lastRunAt = Date.now();
    // Until the client is ready, this evaluation places nothing, and a later one does.
    const { JobID } = await agent.call<{ JobID: string }>("GET", `evaluation/${EvalID}`);
    await waitFor("the run's end", async () =>
      /complete|failed/.test(
        (await agent.call<PeriodicJobAllocation[]>("GET", `job/${JobID}/allocations`))[0].ClientStatus,
      ),
    );
    for (let n = 0; n < 2; n++, now += 60_000) {
      await variables.refresh();
      backups.report();
      await monitor.check();
    }
    const client = new NomadClient({ addresses: [agent.address], namespace: "gvfx", token: guardian.token });
    return {
      job: services.alerts.splice(0),
      guardian: guardianAlerts.splice(0).join("\n"),
      status: (await readStorageStatus(environment, client, new Date())).failedRuns!.map(({ what }) => what).join("\n"),
    };
  }
  const SUCCESS = `echo '{"snapshot_id":"a"}' >stored`;

  test.each([
    ["fails", "echo corrupt >failed; exit 1", /^critical .*corrupt$/, /corrupt$/],
    ["is killed", "exit 137", /^critical .*killed.*\nwarning .*SIGKILL.*$/, /SIGKILL/],
    ["cannot start its report", SUCCESS, /^critical .*task report.*missing-program.*$/, /missing-program/],
    ["succeeds again", SUCCESS, /^info .*\ninfo .*$/, /^$/],
    [
      "is incomplete",
      `echo no snapshot >warnings; ${SUCCESS}`,
      /^warning .*incomplete: no snapshot$/,
      /incomplete: no snapshot$/,
    ],
  ])(
    "a backup run that %s is reported once by the guardian, and gvfx status reflects it",
    async (what, script, byGuardian, status) => {
      await register(script, what.includes("cannot start") ? "/missing-program" : undefined);
      expect(await run()).toEqual({
        job: [],
        guardian: expect.stringMatching(byGuardian),
        status: expect.stringMatching(status),
      });
    },
  );

  test("the backup stream's job retries a failed backup run, and the retry's success resolves the alert", async () => {
    await register("exit 1");
    await run();
    await register(SUCCESS);
    await waitFor("the next second", () => Date.now() > lastRunAt + 1_000);
    await agent.call("POST", "acl/policy/stream", {
      Name: "stream",
      Rules: nomadPolicyText(backupStreamJobRules("gvfx")),
    });
    const client = new RuntimeNomadClient({ ...guardian, token: (await createToken("stream")).SecretID }, "gvfx");
    const settings = { backupJob: JOBS.backup, streamsFolder: join(agent.folder, "streams") };
    const retries = new FailedBackupRunRetrier(settings, client, () => ({ base: "a" }), runtime.log);
    await waitFor("the repeated run", async () => {
      await retries.retryIfDue();
      await variables.refresh();
      backups.report();
      return guardianAlerts.length > 0;
    });
    lastRunAt = Date.now();
    expect(guardianAlerts).toContain("info the backup works again");
  });

  test.each([
    ["service", FailedDeploymentReverter, "does not retry its failed deployment"],
    ["system", SystemJobRescheduler, "evaluated 2 times without success"],
  ])("a %s job that Nomad does not retry pages with its cause, and resolves", async (Type, Repair, text) => {
    const deploy = (command: string) => {
      const Tasks = [{ Name: "a", Driver: "raw_exec", Config: { command, args: ["600"] } }];
      const Update = { MaxParallel: 1, MinHealthyTime: 1e8, HealthyDeadline: 8e9, ProgressDeadline: 9e9 };
      const group = {
        Name: "a",
        Tasks,
        RestartPolicy: { Attempts: 0, Mode: "fail" },
        ...(Type === "service" && { Update }),
      };
      return agent.call("POST", "jobs", { Job: { ID: Type, Type, TaskGroups: [group] } });
    };
    const alerts: string[] = [];
    const settings = {
      ids: [Type],
      namespace: "gvfx",
      checkIntervalMs: 0,
      firstPauseMs: 1_000,
      longestPauseMs: 1_000,
      alertAfter: 2,
    };
    const repair = new Repair(
      settings,
      guardian,
      { ...runtime, now: Date.now, steadyNow: Date.now },
      recordPageLines(Date.now, alerts),
      async () => false,
    );
    const nextAlert = () => waitFor("an alert", () => repair.check().then(() => alerts.shift()));
    await deploy("/missing-program");
    try {
      const page = await nextAlert();
      expect(page).toMatch(/^critical .*missing-program/);
      expect(page).toContain(text);
      await deploy("/bin/sleep");
      expect(await nextAlert()).toMatch(Type === "system" ? /^info .*no longer missing/ : /^info .*running again/);
    } finally {
      await agent.call("DELETE", `job/${Type}`);
    }
  });

  test("a worker that exits because its public IP is not in egress.addresses alerts once, and the alert later expires", async () => {
    const Tasks = [
      {
        Name: "a",
        Driver: "raw_exec",
        Config: { command: "/bin/sh", args: ["-c", `exit ${EXIT_IP_NOT_ALLOWLISTED}`] },
      },
    ];
    await agent.call("POST", "jobs", { Job: { ID: JOBS.worker, TaskGroups: [{ Name: "a", Tasks }] } });
    await waitFor("the exit", async () => JSON.stringify(await nomad.allocations(JOBS.worker)).includes("Terminated"));
    await agent.call("DELETE", `job/${JOBS.worker}`);
    const alerts: string[] = [];
    let ahead = 0;
    const clock = () => Date.now() + ahead;
    const check = createIpAllowlistCheck(
      JOBS.worker,
      nomad,
      { ...runtime, now: clock, steadyNow: clock },
      recordPageLines(clock, alerts),
    );
    for (ahead of [0, 60_000, 7_200_000]) await check();
    expect(alerts).toEqual([
      expect.stringMatching(/^critical .*egress.addresses/),
      expect.stringMatching(/^info No longer/),
    ]);
  });

  test("an off-site backup copy that is older than the limit sends a critical alert", async () => {
    const alerts: string[] = [];
    await put(BACKUP_STATUS_VARIABLE, { recoveryPoint: new Date(now).toISOString(), copied: "2020-01-01T00:00:00Z" });
    const settings = { variable: BACKUP_STATUS_VARIABLE, lateAfterMs: 60_000, copies: true, namespace: "gvfx" };
    await variables.refresh();
    new BackupMonitor(settings, variables, runtime, recordPageLines(runtime.now, alerts)).report();
    expect(alerts).toEqual([expect.stringMatching(/^critical the newest off-site copy/)]);
  });

  test("a Nomad snapshot's state hash changes with jobs, variables, tokens, keyring and age, but not with backup runs or ledger entries", async () => {
    const file = join(agent.folder, "nomad.snap");
    const read = async (at = 0) => {
      writeFileSync(file, await agent.snapshot());
      return hashNomadSnapshotState(file, at);
    };
    await register(SUCCESS);
    const revisions = [await read()];
    await run();
    await put(`${GUARDIAN_LEDGER_PATH_PREFIX}/9`, { kind: "summary" });
    expect(await read()).toBe(revisions[0]);
    for (const change of [
      () => put("secrets/a", { a: "1" }),
      () => put("secrets/a", { a: "2" }),
      () => agent.call("DELETE", "var/ready"),
      createToken,
      () => register("true"),
      () => agent.call("PUT", "operator/keyring/rotate"),
    ]) {
      await change();
      revisions.push(await read());
    }
    revisions.push(await read(NOMAD_SNAPSHOT_MAX_AGE_MS));
    expect([...new Set(revisions)]).toEqual(revisions);
  });

  test("ledger pruning deletes only the guardian's expired summary entries, and keeps rollback entries and other writers' entries", async () => {
    const entries = {
      "guardian/2001": "summary",
      "guardian/2002": "rollback",
      "guardian/3000": "summary",
      "2001": "summary",
    };
    for (const [name, kind] of Object.entries(entries)) await put(`gvfx/cutover/${name}`, { kind });
    await new LedgerEntryPruner(
      { ledger: GUARDIAN_LEDGER_PATH_PREFIX, ledgerRetentionMs: 1 },
      nomad,
      runtime,
    ).pruneIfDue();
    const paths = (await agent.call<{ Path: string }[]>("GET", "vars")).map(({ Path }) => Path);
    expect(Object.keys(entries).filter((name) => !paths.includes(`gvfx/cutover/${name}`))).toEqual(["guardian/2001"]);
    await expect(nomad.deleteVariable("gvfx/cutover/2001")).rejects.toThrow("403");
  });

  test("two days without a restore rehearsal or a disk measurement send a warning for the rehearsal and for each disk", async () => {
    const subjects: object[] = [];
    await put(BACKUP_STATUS_VARIABLE, { firstSuccess: new Date(now).toISOString() });
    const recorder = new PageRecorder(runtime.now, (alert) => subjects.push(alert));
    now += 2 * 86_400_000;
    await variables.refresh();
    new StorageMonitor(storageSettings(environment), variables, runtime.now, recorder.pages).report();
    expect(subjects).toMatchObject([{ repository: "local" }, { disk: "data" }, { disk: "backup" }]);
  });
});
