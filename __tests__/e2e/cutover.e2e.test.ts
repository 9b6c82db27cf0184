/**
 * The real cutover under load: to Nomad, back to legacy, and to Nomad again. The executor is also killed at every step
 * in both directions.
 */
import { spawn } from "node:child_process";
import { rmSync } from "node:fs";
import { kvPaths } from "../../contracts/kv";
import {
  findDuplicateIngestionRuns,
  findIngestionGaps,
  findIngestionOverlaps,
  type IngestionGap,
} from "../../lab/doubles/backend/ingestion-faults";
import type { CutoverStatus } from "../../migration/cutover/format";
import { listMoveIds, getDataMovesFolder } from "../../migration/data-move/journal";
import { formatLoadTestResult } from "../../lab/commands/load/tally";
import { run } from "../../scripts/systems/run";
import { describeUnless } from "../systems/terraform/support/terraform";
import { loadMissing } from "./support/sustainable-rate";
import { clearHalt, gvfx } from "./support/lab-cli";
import {
  onLegacy,
  requestConsul,
  DATA_MOVE_TIMEOUT_MS,
  dataTestsMissing,
  environment,
  eventually,
  GVFX_LAB,
  gvfxData,
  gvfxLease,
  namespace,
  runsSince,
} from "./support/lab-fixture";
import { REMOVE_WORKER_GUARD } from "./support/legacy-guard";
import { readRunbook } from "./support/runbook-parts";
import { startUsers } from "./support/under-load";

const { traffic, sections, workerOwner } = kvPaths(namespace);
const PAGE = readRunbook("cutover", environment);
const MOVES = getDataMovesFolder(environment.name);
/** Market data is lost during a gap. This limit needs an idle machine. */
const INGESTION_GAP_GOAL_MS = 5_000;
/** Timeout for either direction, including the lab's watch period and the checks that a resumed step repeats. */
const A_WAY_MS = 600_000;
/** Timeout for the backfill and the wait for coverage that precede the first cutover. */
const BACKFILL_TIMEOUT_MS = 360_000;
const LAST_STEP_PASSED = /^(\d+)\/\1 [^]*^ +pass: /m;

const { commands } = environment.legacy;
const startLegacy = () =>
  onLegacy(REMOVE_WORKER_GUARD, commands.startApi!, commands.startWorker, commands.startFrontend);
/** Stops the legacy worker, so that Nomad's can take over. */
const stopLegacyWorker = () => onLegacy("scripts/stop-worker.sh");
const key = async (path: string): Promise<string> => (await requestConsul(`/v1/kv/${path}?raw`)).text;
const setKey = (path: string, value: string) => requestConsul(`/v1/kv/${path}`, { method: "PUT", body: value });
const says = (text: string) => process.stderr.write(`${text}\n`);

/** Runs `gvfx cutover ...` to completion. @returns all its output */
async function cutover(args: readonly string[], accept: readonly number[] = [0]): Promise<string> {
  const lines: string[] = [];
  await run(process.execPath, ["scripts/gvfx.mjs", "cutover", ...args], {
    env: GVFX_LAB,
    accept,
    onLine: (line) => lines.push(line),
  });
  return lines.join("\n");
}

const status = async (): Promise<CutoverStatus> =>
  JSON.parse(
    (
      await run(process.execPath, ["scripts/gvfx.mjs", "cutover", "status", "--json"], {
        env: GVFX_LAB,
        accept: [0, 1],
      })
    ).output,
  ) as CutoverStatus;

/**
 * Runs the cutover, and kills it without clean-up in the first step in which it has not been killed yet.
 * @param titles the steps in which it was already killed
 * @returns the title of the step; undefined when the cutover completed
 */
function killedInNextStep(direction: "run" | "roll-back", titles: ReadonlySet<string>): Promise<string | undefined> {
  const child = spawn(process.execPath, ["scripts/gvfx.mjs", "cutover", direction], {
    env: { ...process.env, ...GVFX_LAB },
    stdio: ["ignore", "pipe", "pipe"],
  });
  let said = "";
  let killedIn: string | undefined;
  return new Promise((done, failed) => {
    child.stdout.on("data", (chunk: Buffer) => void (said += chunk.toString("utf8")));
    child.stderr.on("data", (chunk: Buffer) => {
      said += chunk.toString("utf8");
      const steps = [...said.matchAll(/^\d+\/\d+ (.+)$/gm)].map(([, title]) => title);
      const left = steps.filter((title) => !titles.has(title));
      if (killedIn === undefined && left.length > 0) {
        killedIn = left[0];
        // Kills at a random point of the step: before its record, during its work, or after it.
        setTimeout(() => child.kill("SIGKILL"), Math.random() * 1_500);
      }
      // The next step has started too, and must not finish without being killed.
      if (left.length > 1) child.kill("SIGKILL");
      // No title follows the last step, which may end before the timer does.
      if (left.length > 0 && LAST_STEP_PASSED.test(said)) child.kill("SIGKILL");
    });
    child.once("error", failed);
    child.once("close", (code, signal) => {
      if (signal === "SIGKILL" || code === 0) done(code === 0 ? undefined : killedIn);
      else failed(new Error(`it ended with ${code}:\n${said}`));
    });
  });
}

/** Repeats the kills until the cutover completes. @returns the steps in which it was killed */
async function killedAtEveryStep(direction: "run" | "roll-back"): Promise<string[]> {
  const titles = new Set<string>();
  for (;;) {
    const title = await killedInNextStep(direction, titles);
    if (title === undefined) return [...titles];
    titles.add(title);
    says(`  killed in: ${title}`);
  }
}

/** No step in either direction may fail, lose or repeat a user's request. */
const NOTHING_LOST = { failed: 0, lost: 0, repeated: 0 };
type Suffered = Record<keyof typeof NOTHING_LOST, number>;

/** Starts simulated user traffic. @returns a function that stops it and returns the results */
async function load(): Promise<{ readonly end: () => Promise<Suffered> }> {
  const users = await startUsers();
  return {
    end: async () => {
      const { api, frontend, lost, repeated } = await users.end();
      says(`${formatLoadTestResult(api)}\n${formatLoadTestResult(frontend)}`);
      return { failed: api.failed + frontend.failed, lost, repeated };
    },
  };
}

describeUnless(dataTestsMissing() ?? loadMissing(), "cutover and rollback", () => {
  let before: { readonly traffic: string; readonly sections: string };
  let rehearsal: { readonly longGaps: readonly IngestionGap[] } | undefined;

  beforeAll(async () => {
    before = { traffic: await key(traffic), sections: await key(sections) };
    // Undoes the move of an aborted run. Any other journal belongs to an earlier lab and does not apply.
    if (listMoveIds(MOVES).length > 0) await gvfxData(["move", "undo", "--give-up-new-writes"], [0, 1, 2]);
    rmSync(MOVES, { recursive: true, force: true });
    await setKey(traffic, "legacy");
    await setKey(workerOwner, "legacy");
    await startLegacy();
    await clearHalt();
    // A lab that is used again may have been cut over before.
    if (!["none", "back"].includes((await status()).state)) await cutover(["roll-back"]);
    await gvfxData(["move", "--replace-everything"]);
    // Earlier test files may have left a gap in the feeds. Waits until it has left the window.
    await gvfxData(["backfill", "--gold", "--fresh"], [0, 1]);
    // Gaps that only Nomad's worker fills give status 1. The cutover's gates judge the data.
    await gvfxData(["coverage", "--gold", "--wait", "4m"], [0, 1]);
  }, DATA_MOVE_TIMEOUT_MS + BACKFILL_TIMEOUT_MS);
  afterAll(async () => {
    // Restores the lab's normal state, whatever a failure left behind.
    await startLegacy();
    await setKey(traffic, "legacy");
    await setKey(workerOwner, "legacy");
    const undone =
      listMoveIds(MOVES).length > 0 ? await gvfxData(["move", "undo", "--give-up-new-writes"], [0, 1, 2]) : undefined;
    await startLegacy();
    await clearHalt();
    await setKey(traffic, before.traffic);
    await setKey(sections, before.sections);
    await stopLegacyWorker();
    await setKey(workerOwner, "nomad");
    await eventually(90, async () => expect((await gvfxLease<{ healthy: boolean }>("status")).healthy).toBe(true));
    if (undone && undone.status !== 0) throw new Error(`the data move was not undone:\n${undone.said}`);
  }, 480_000);

  test("the runbook's checks of the read-only steps pass before the cutover", async () => {
    // The page allows status 1 for the gaps that only Nomad's worker fills.
    for (const command of PAGE.checksBefore)
      await gvfx(command, { accept: command.includes("coverage") ? [0, 1] : [0] });
  });

  test(
    "during a cutover to Nomad, a rollback and a second cutover under load, no request fails, no write is lost and workers never overlap",
    async () => {
      const under = await load();
      const [since, began] = [new Date(), Date.now()];
      const took = () => ((Date.now() - began) / 1_000).toFixed(0);
      let seconds = 0;
      let users: Suffered;
      try {
        for (const way of ["run", "roll-back", "run"] as const) {
          says(await cutover([way]));
          says(`${way}: at its end after ${took()} s`);
        }
        seconds = (Date.now() - began) / 1_000;
      } finally {
        users = await under.end();
      }
      const runs = await runsSince(since);
      rehearsal = { longGaps: findIngestionGaps(runs, INGESTION_GAP_GOAL_MS) };
      says(
        `rehearsal: ${seconds.toFixed(0)} s; ` +
          `${runs.length} ingestion runs of ${new Set(runs.map(({ instance }) => instance)).size} workers, ` +
          `longest gap ${Math.max(0, ...findIngestionGaps(runs, 0).map(({ ms }) => ms))} ms`,
      );
      expect(new Set(runs.map(({ instance }) => instance)).size).toBeGreaterThanOrEqual(4);
      expect({ overlaps: findIngestionOverlaps(runs), duplicateRuns: findDuplicateIngestionRuns(runs) }).toEqual({
        overlaps: [],
        duplicateRuns: [],
      });
      expect(users).toEqual(NOTHING_LOST);
      expect((await status()).state).toBe("done");
      expect([await key(traffic), await key(sections), await key(workerOwner)]).toEqual(["nomad", "open", "nomad"]);
    },
    3 * A_WAY_MS,
  );

  test(`during the cutover, rollback and second cutover, market data ingestion never pauses for more than ${INGESTION_GAP_GOAL_MS} ms`, () =>
    expect(rehearsal?.longGaps).toEqual([]));

  test("after the cutover, the runbook's checks pass for every step from the first one that makes a change", async () => {
    for (const command of PAGE.checksAfter) await gvfx(command);
  });

  test(
    "a rollback that is killed once in each step and rerun still completes, without failed requests or overlapping workers",
    async () => {
      const [since, under] = [new Date(), await load()];
      let killed: string[];
      let users: Suffered;
      try {
        killed = await killedAtEveryStep("roll-back");
      } finally {
        users = await under.end();
      }
      const { state, steps } = await status();
      expect([state, killed.length]).toEqual(["back", steps.length]);
      expect([await key(traffic), await key(workerOwner)]).toEqual(["legacy", "legacy"]);
      expect({ users, overlaps: findIngestionOverlaps(await runsSince(since)) }).toEqual({
        users: NOTHING_LOST,
        overlaps: [],
      });
    },
    A_WAY_MS,
  );

  test(
    "a cutover to Nomad that is killed once in each step and rerun still completes, without failed requests or overlapping workers",
    async () => {
      const [since, under] = [new Date(), await load()];
      let killed: string[];
      let users: Suffered;
      try {
        killed = await killedAtEveryStep("run");
      } finally {
        users = await under.end();
      }
      const { state, steps } = await status();
      expect([state, killed.length]).toEqual(["done", steps.length]);
      expect([await key(traffic), await key(sections), await key(workerOwner)]).toEqual(["nomad", "open", "nomad"]);
      expect({ users, overlaps: findIngestionOverlaps(await runsSince(since)) }).toEqual({
        users: NOTHING_LOST,
        overlaps: [],
      });
    },
    2 * A_WAY_MS,
  );
});
