/**
 * `npm run bench:release`: times a release, its rollback and the daily commands in a lab with the app's real images,
 * which GVFX_APP_SOURCE names. The baseline is `nomad job run` of the same jobs, with the update settings of 1.3.0.
 */
import { setTimeout as pause } from "node:timers/promises";
import { FEED_DEFINITIONS } from "../../contracts/markets";
import { JOBS } from "../../contracts/services";
import { lab } from "../../lab/environments/lab";
import { largeEnvironment } from "../../lab/bench/large-environment";
import { readAppCheckoutSettings } from "../../lab/commands/app-source";
import { request } from "../../scripts/systems/http";
import { run } from "../../scripts/systems/run";
import type { LeaseStatus } from "../../scripts/worker/assess";
import { describeUnless } from "../systems/terraform/support/terraform";
import { AppClone, findMissingAppImages } from "./support/app-clone";
import { gvfx, interruptCommands, runCli } from "./support/lab-cli";
import { editLabEnvironment, workInClone } from "./support/lab-clone";
import { eventually, GVFX_LAB, labMissing, namespace, nomadJson, running } from "./support/lab-fixture";
import { check, step } from "./support/sequence";

const RUNS = 3;
const ANY_STATUS = { accept: [0, 1, 2, 3] };
const SETTING = "OPS_READ_TIMEOUT_MS";

/** Edits the lab, and gives it an operator's limits for the polled feeds. The lab's own suit the worker's double. */
function useEnvironment(fields: object): void {
  const { trades, open_interest } = FEED_DEFINITIONS;
  const maxSilence = { ...lab.coverage.maxSilence, trades: trades.silence, open_interest: open_interest.silence };
  editLabEnvironment({ ...fields, coverage: { ...lab.coverage, live: "6m", maxSilence } });
}

type Job = { TaskGroups: { Update: object; Services: { Checks: object[] }[]; Tasks: { Env: object }[] }[] };
const readJob = (id: string) => nomadJson<Job>(`/v1/job/${id}?namespace=${namespace}`);
const readJobs = () => Promise.all([JOBS.api, JOBS.worker].map(readJob));
const seconds = (ms: number) => Number((ms / 1_000).toFixed(2));

async function time(work: () => Promise<unknown>): Promise<number> {
  const began = performance.now();
  await work();
  return seconds(performance.now() - began);
}

async function median(work: () => Promise<unknown>): Promise<number> {
  const times: number[] = [];
  // The first run fills the caches.
  for (let index = 0; index <= RUNS; index++) times.push(await time(work));
  return times.slice(1).sort((a, b) => a - b)[Math.floor(RUNS / 2)];
}

/** Times a change of the backend's image: until the old API last answers, the old worker stops, and the new one runs. */
async function timeChange(wasEdited: boolean, change: () => Promise<unknown>) {
  const [old] = await running(JOBS.worker);
  const began = Date.now();
  let [lastOld, lastNew, done] = [0, 0, false];
  const probing = (async () => {
    for (; !done; await pause(200)) {
      const { text } = await request("http://127.0.0.1:18787/health", { headers: { "x-gvfx-side": "nomad" } });
      if (Boolean(JSON.parse(text).edited) === wasEdited) lastOld = Date.now();
      else lastNew = Date.now();
    }
  })();
  const [command] = await Promise.all([time(change).finally(() => pause(3_000).then(() => (done = true))), probing]);
  expect(lastNew).toBeGreaterThan(lastOld);
  const { holder }: LeaseStatus = JSON.parse((await runCli("lease status --json")).output);
  expect(old.ID).not.toContain(holder!.worker!.allocation);
  const { TaskStates } = await nomadJson<{ TaskStates: { worker: { FinishedAt: string } } }>(
    `/v1/allocation/${old.ID}?namespace=${namespace}`,
  );
  const since = (worker: string) => seconds(Math.max(lastOld, Date.parse(worker)) - began);
  return { newRuns: since(holder!.worker!.since), oldStopped: since(TaskStates.worker.FinishedAt), command };
}

describeUnless(labMissing() ?? findMissingAppImages(), "times of a release and of the daily commands", () => {
  const rows: Record<string, { gvfx?: number; "nomad job run"?: number }> = {};
  const daily: Record<string, { usual?: number; large?: number }> = {};
  const record = (row: string, column: string, value: number, table: Record<string, object> = rows) =>
    void (table[row] = { ...table[row], [column]: value });
  const ROWS = {
    release: "release, until API and worker run it",
    stopped: "rollback, until the bad API and worker have stopped",
    rollback: "rollback, until the command ends",
    setting: "deploy of one setting of the API",
  };
  let app: AppClone;
  let [original, edited]: Job[][] = [];
  let variables: string;
  const nomad = (command: string, input?: string) =>
    run("sh", ["-ec", `${variables}\nnomad ${command}`], { env: { ...GVFX_LAB }, input });
  const runAsIn130 = async (jobs: Job[], Env = {}) => {
    for (const job of structuredClone(jobs)) {
      const [{ Update, Services, Tasks }] = job.TaskGroups;
      if ((Update as { Canary: number }).Canary > 0) Object.assign(Update, { Canary: 1 });
      Object.assign(Services[0].Checks[0], { Interval: 5e9, Timeout: 3e9 });
      Object.assign(Tasks[0].Env, Env);
      await nomad("job run -json -", JSON.stringify({ Job: job }));
    }
  };
  const awaitSmoke = () => eventually(300, async () => void (await runCli("smoke")));

  workInClone();
  afterAll(() => {
    interruptCommands();
    app?.remove();
    console.table(rows);
    console.table(daily);
  });

  step("the changed image is built and pushed beforehand", 20, async () => {
    useEnvironment({});
    app = new AppClone(readAppCheckoutSettings(process.env)!);
    app.changeOneLine();
    const built = new AbortController();
    const onLine = (line: string) => void (line.startsWith("Changed images") && built.abort());
    await gvfx(app.releaseCommand(), { signal: built.signal, onLine, accept: [130] });
    await gvfx("deploy app --yes");
    variables = (await runCli("open --env")).output;
    original = await readJobs();
    await awaitSmoke();
  });

  step("gvfx", 30, async () => {
    record(ROWS.release, "gvfx", (await timeChange(false, () => gvfx(app.releaseCommand()))).newRuns);
    edited = await readJobs();
    const { oldStopped, command } = await timeChange(true, () => gvfx("release roll-back --yes"));
    record(ROWS.stopped, "gvfx", oldStopped);
    record(ROWS.rollback, "gvfx", command);
    expect(await gvfx("deploy app --yes")).toContain("app: no change");

    useEnvironment({ tuning: { ...lab.tuning, api: { ...lab.tuning.api, [SETTING]: "4100" } } });
    record(ROWS.setting, "gvfx", await time(() => gvfx("deploy app --yes")));
  });

  check("the daily commands", 30, async () => {
    record("status", "gvfx", await median(() => runCli("status", ANY_STATUS)));
    record("status", "nomad job run", await median(() => nomad("job status")));
    // The large environment is declared but not deployed, because the exchange's double does not list its pairs.
    for (const [size, fields] of Object.entries({ usual: {}, large: largeEnvironment(lab) })) {
      useEnvironment(fields);
      for (const command of ["status", "diff app", `logs ${JOBS.api}`, "doctor"])
        record(command, size, await median(() => runCli(command, ANY_STATUS)), daily);
      record("trading halt", size, await time(() => gvfx("trading halt")), daily);
      await gvfx("trading resume --accept-unmatched-positions");
    }
  });

  step("nomad job run", 30, async () => {
    useEnvironment({});
    record(ROWS.release, "nomad job run", (await timeChange(false, () => runAsIn130(edited))).newRuns);
    const { oldStopped, command } = await timeChange(true, () => runAsIn130(original));
    record(ROWS.stopped, "nomad job run", oldStopped);
    record(ROWS.rollback, "nomad job run", command);
    record(ROWS.setting, "nomad job run", await time(() => runAsIn130([original[0]], { BENCHMARK: "1" })));
    await gvfx("deploy app --yes");
  });
});
