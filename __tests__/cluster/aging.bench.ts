/**
 * `npm run bench:aging`: three days of an earlier release, its upgrade, and a week of backup runs on a real Nomad.
 * The last day's snapshots then go through the backup's restic task, beside a double of the stream. Needs Linux.
 */
import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { nomadAgentConfig, type AgentConfigBlock } from "../../constructs/cluster/nomad-agent";
import { JOB_BUILDERS } from "../../constructs/jobs/catalog";
import { renderJob } from "../../constructs/nomad/render";
import { JOB_NAME_BY_APP_SERVICE, JOB_KEYS, JOBS, listDeployedJobNames } from "../../contracts/services";
import { Duration } from "../../contracts/units";
import { GUARDIAN_LEDGER_PATH_PREFIX } from "../../contracts/variables";
import { hashNomadSnapshotState } from "../../runtime/backup/nomad-revision";
import { STREAM_STATUS_INTERVAL_MS } from "../../runtime/backup/supervisor";
import { ReceiverDouble } from "../data/backup/support/receiver-double";
import { ResticTask } from "../data/backup/support/restic-task";
import { RunFolder } from "../data/backup/support/run-folder";
import { pinned } from "../jobs/support/example-environment";
import { AcceleratedNomad } from "./support/accelerated-nomad";
import { cluster } from "./support/cluster";

const [INTERVAL_MS, PACE_MS, RUNS_PER_DAY] = [600_000, 1_500, 144];
const [AGED_RUNS, RUNS] = [3 * RUNS_PER_DAY, 7 * RUNS_PER_DAY];
/** Runs of each day before which a secret changes, and the app is released. */
const [SECRET_CHANGE, RELEASE] = [60, 100];
const MB = 1e6;

const { env, witness, all } = cluster();
const server = nomadAgentConfig(env, witness, all).server as AgentConfigBlock;
const client = all
  .map((node) => nomadAgentConfig(env, node, all).client as AgentConfigBlock)
  .find((it) => it?.enabled)!;
const jobs = JOB_KEYS.filter((key) => listDeployedJobNames(env).includes(JOBS[key])).map((key) =>
  renderJob(JOB_BUILDERS[key](env, pinned)),
);
const nomad = new AcceleratedNomad(INTERVAL_MS / PACE_MS);
const print = (line: string) => process.stderr.write(`${line}\n`);
const put = (path: string) => nomad.call(`var/${path}`, { Items: { value: randomBytes(500).toString("hex") } });
const snapshotFile = (run: number) => join(nomad.folder, `${run}.snap`);

jest.setTimeout(2 * 3_600_000);
afterAll(() => nomad.stop());

async function release(): Promise<void> {
  for (const job of jobs.filter(({ ID }) =>
    [...Object.values(JOB_NAME_BY_APP_SERVICE), JOBS.images].some((id) => id === ID),
  ))
    await nomad.register({ ...job, Meta: { release: randomBytes(32).toString("hex") } });
}

async function runBackups(count: number, paceMs: number, afterEachRun?: (run: number) => Promise<void>): Promise<void> {
  for (let run = 0; run < count; run++) {
    const began = Date.now();
    for (const job of run % 6 === 0 ? [JOBS.images, JOBS.backupRehearsal, JOBS.backup] : [JOBS.backup])
      await nomad.call(`job/${job}/periodic/force`, {});
    // A run's id is its second.
    const next = Math.max(began + paceMs, Math.floor(Date.now() / 1000) * 1000 + 1_010);
    await Promise.all(Array.from({ length: INTERVAL_MS / STREAM_STATUS_INTERVAL_MS }, () => put("gvfx/backup/stream")));
    await afterEachRun?.(run);
    await sleep(Math.max(0, next - Date.now()));
  }
}

async function measure(label: string) {
  const { length: kept } = await nomad.call<object[]>(`jobs?prefix=${JOBS.backup}/`);
  const [snapshot, memory] = [(await nomad.request("operator/snapshot")).length / MB, nomad.serverMemory() / MB];
  print(`${label}: ${kept} runs kept, snapshot ${snapshot.toFixed(1)} MB, memory ${memory.toFixed(0)} MB`);
  return { kept, snapshot, memory };
}

test("baseline: with an earlier release's jobs and GC settings, Nomad's snapshot grows beyond 50 MB in three simulated days", async () => {
  const earlier = join(nomad.folder, "earlier");
  const render = `git clone -q . "$0" && ln -s "$PWD/node_modules" "$0" && cd "$0" && git checkout -q 67f78c0f && npm run render`;
  execFileSync("sh", ["-c", render, earlier]);
  await nomad.start({ ...server, job_gc_threshold: "72h", raft_trailing_logs: 10_240 }, client);
  for (const id of [JOBS.backup, JOBS.backupRehearsal, JOBS.images]) {
    const job = JSON.parse(readFileSync(join(earlier, `deploy/nomad/${id}.nomad.json`), "utf8"));
    await nomad.register(job.Job ?? job);
  }
  await runBackups(AGED_RUNS, 0);
  expect((await measure("before the upgrade")).snapshot).toBeGreaterThan(50);
});

test("after the upgrade, Nomad's snapshot and memory shrink and level off, and a crashed task's log is kept", async () => {
  await nomad.restartServer(server);
  for (const job of jobs) await nomad.register(job);
  // Fill the version history, the secrets, and nine days of the guardian's ledger.
  for (let n = 0; n < Number(server.job_tracked_versions); n++) await release();
  for (let n = 0; n < 300; n++) await put(n < 30 ? `secrets/${n}` : `${GUARDIAN_LEDGER_PATH_PREFIX}/${n}`);
  const crashLog = nomad.readCrashLogAfter(Duration.hours(70)).catch(String);
  const samples: Awaited<ReturnType<typeof measure>>[] = [];
  await runBackups(RUNS, PACE_MS, async (run) => {
    if (run % RUNS_PER_DAY === SECRET_CHANGE) await put("secrets/0");
    if (run % RUNS_PER_DAY === RELEASE) await release();
    if (run % 24 === 23) samples.push(await measure(`run ${run + 1}`));
    // Each snapshot also truncates the Raft log. Until the last day, one an hour saves time and overstates the log.
    if (run >= RUNS - RUNS_PER_DAY || run % 6 === 2)
      writeFileSync(snapshotFile(run % RUNS_PER_DAY), await nomad.request("operator/snapshot"));
  });
  expect(await crashLog).toBe("crashed\n");
  const settled = samples.slice(samples.length / 2);
  // A host that cannot keep the pace keeps fewer runs than four hours have.
  expect(Math.max(...settled.map(({ kept }) => kept))).toBeGreaterThanOrEqual(24);
  expect(Math.max(...samples.slice(1).map(({ snapshot }) => snapshot))).toBeLessThan(10);
  expect(Math.max(...settled.map(({ memory }) => memory))).toBeLessThan(300);
});

test("a day's Nomad snapshots add under 100 MB to the repository, and the run after a secret changes stores the new snapshot", async () => {
  const folder = new RunFolder();
  const task = new ResticTask(folder).withRepositories();
  const receiver = new ReceiverDouble(task.volume);
  let added = 0;
  try {
    for (let run = 0; run < RUNS_PER_DAY; run++) {
      const file = folder.write("cluster/nomad.snap", readFileSync(snapshotFile(run)));
      expect(task.start({}, { nomadRevision: await hashNomadSnapshotState(file, run * INTERVAL_MS) }).status).toBe(0);
      const summary = JSON.parse(folder.readStep("stored")!);
      added += summary.data_added_packed / MB;
      if (run === SECRET_CHANGE) {
        const restored = join(folder.root, "restored.snap");
        task.restic(task.local, "dump", summary.snapshot_id, file, "--target", restored);
        expect(readFileSync(restored).equals(readFileSync(snapshotFile(run)))).toBe(true);
      }
      task.nextRun();
    }
  } finally {
    await receiver.stop();
    folder.remove();
  }
  print(`${RUNS_PER_DAY} runs added ${added.toFixed(0)} MB to the repository`);
  expect(added).toBeLessThan(100);
});
