/**
 * The app's real backend against the exchange's double at 300 ms per request: the cutover, a paper agent, and each
 * fault of market data through to its page. Legacy and Convex are doubles too.
 * Run it with `GVFX_APP_SOURCE=CHECKOUT npm run test:exchange`.
 */
import { execFileSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { DAY_MS } from "../../contracts/candle-interval";
import { MARKET_CORRECTIONS_ENV_VARIABLE } from "../../contracts/market-data-report";
import { JOBS } from "../../contracts/services";
import { TRADING_AGENT_API_PATH } from "../../runtime/guardian/agent-runs";
import { readAppCheckoutSettings } from "../../lab/commands/app-source";
import { getDataMovesFolder } from "../../migration/data-move/journal";
import { findFaultStatement } from "../market-data/support/fault-guide";
import { describeUnless } from "../systems/terraform/support/terraform";
import {
  awaitFreshFeeds,
  callApp,
  compareCandles,
  configureExchange,
  readRun,
  startPaperAgent,
} from "./support/app-work";
import { gvfx, interruptCommands, readCutover, runCli } from "./support/lab-cli";
import {
  requestApp,
  requestNomad,
  environment,
  eventually,
  labMissing,
  namespace,
  nomadJson,
} from "./support/lab-fixture";
import { awaitAlert, readAlerts, type ReceivedAlert } from "./support/received-alerts";
import { check, log, step } from "./support/sequence";

const MINUTE_MS = 60_000;
const PAIR = "XAUTUSDT";
const source = readAppCheckoutSettings(process.env);

const isPage = ({ severity }: ReceivedAlert) => severity === "critical";
const readStatus = async (exit: number) => JSON.parse((await runCli("status --json", { accept: [exit] })).output);
const awaitHealthyStatus = () => eventually(420, async () => void (await pause(5_000), await runCli("status")));

/** Runs the queries of "Known faults of the app" that count shifted candles and single gaps. */
function runFaultQueries(): Promise<string[][]> {
  return Promise.all(["AS shifted", "AS single_gaps"].map((column) => requestApp(findFaultStatement(column))));
}

/** Sets the variable that `marketDataCorrections` sets, without editing the lab's environment file. */
async function setCorrections(value: "on" | "off"): Promise<void> {
  type WorkerJob = { TaskGroups: { Tasks: { Env: Record<string, string> }[] }[] };
  const Job = await nomadJson<WorkerJob>(`/v1/job/${JOBS.worker}?namespace=${namespace}`);
  const { Env } = Job.TaskGroups[0].Tasks[0];
  if (value === "off") Env[MARKET_CORRECTIONS_ENV_VARIABLE] = value;
  else delete Env[MARKET_CORRECTIONS_ENV_VARIABLE];
  expect((await requestNomad("/v1/jobs", { method: "POST", body: { Job } })).status).toBe(200);
}

describeUnless(labMissing() ?? (source ? undefined : "GVFX_APP_SOURCE is not set"), "the real backend", () => {
  const began = Date.now();
  afterAll(interruptCommands);

  step(
    "the data move copies the legacy host's faulty candles (time-shifted, with gaps) to the platform",
    30,
    async () => {
      rmSync(getDataMovesFolder(environment.name), { recursive: true, force: true });
      await gvfx("lab up --owner legacy");
      const hole = { from: began - 300 * MINUTE_MS, to: began - 295 * MINUTE_MS };
      await configureExchange({
        latencyMs: 300,
        exclusiveEndTime: true,
        candlesFrom: began - 2 * DAY_MS,
        holes: [hole],
      });
      await gvfx("data move");
      // Gaps that only Nomad's worker fills give status 1.
      await runCli("data backfill --gold --fresh", { accept: [0, 1] });
      const [shifted, singleGaps] = await runFaultQueries();
      expect(shifted).toEqual([expect.stringMatching(/^1m\|[1-9]/)]);
      expect(singleGaps).not.toEqual([]);
    },
  );

  step("cutover: runs to completion", 25, async () => {
    await gvfx("cutover run");
    expect((await readCutover()).state).toBe("done");
  });

  check(
    "a paper-trading agent runs for 15 minutes with the freshness thresholds that the cutover has set, without a pause or a critical alert",
    25,
    async () => {
      await awaitFreshFeeds(PAIR);
      const since = new Date();
      await startPaperAgent(PAIR);
      const { updated_at } = await readRun();
      await pause(15 * MINUTE_MS);
      expect(await readRun()).toMatchObject({ status: "running", updated_at });
      expect((await readAlerts(since)).filter(isPage)).toEqual([]);
      await callApp("POST", `${TRADING_AGENT_API_PATH}/stop`);
    },
  );

  check(
    "after the cutover, the stored candle history equals the exchange's, and gvfx status shows the candle repair as complete",
    3,
    async () => {
      const { wrong, count } = await compareCandles(began - 600 * MINUTE_MS, Date.now() - 7 * MINUTE_MS);
      expect([wrong, count > 5_000]).toEqual([[], true]);
      log(await gvfx("status"));
      expect((await readStatus(0)).marketData).toMatchObject({ value: { repair: { percent: 100 } } });
      const [shifted, singleGaps] = await runFaultQueries();
      expect([shifted, singleGaps]).toEqual([[], []]);
    },
  );

  check(
    "with market data corrections off, time-shifted candles send one critical alert, which gvfx status lists until it resolves",
    15,
    async () => {
      const since = new Date();
      const isDifference = (alert: ReceivedAlert) => alert.kind === "market-data" && isPage(alert);
      try {
        await setCorrections("off");
        const page = (await awaitAlert(since, 300, isDifference)).find(isDifference)!;
        log(`  paged after ${page.afterSeconds} s: ${page.summary}`);
        expect(page.summary).toMatch(/ 1h\b/);
        expect(JSON.stringify((await readStatus(1)).problems)).toContain("1h");
      } finally {
        await setCorrections("on");
      }
      await awaitHealthyStatus();
      expect((await readAlerts(since)).filter(isDifference)).toHaveLength(1);
    },
  );

  check(
    "when the exchange bans the worker, a critical alert names the stale feeds, and gvfx status lists it",
    20,
    async () => {
      const since = new Date();
      const isStale = (alert: ReceivedAlert) => isPage(alert) && /BTC-USDT/.test(alert.summary);
      // The worker waits for the announced end, so the ban is not lifted early.
      const bannedUntil = Date.now() + 7 * MINUTE_MS;
      await configureExchange({ bannedUntil });
      const page = (await awaitAlert(since, 420, isStale)).find(isStale)!;
      log(`  paged after ${page.afterSeconds} s: ${page.summary}`);
      expect(page.summary).toMatch(/open_interest|trades/);
      expect(JSON.stringify((await readStatus(1)).pages)).toContain("BTC-USDT");
      await pause(Math.max(0, bannedUntil - Date.now()));
      await awaitHealthyStatus();
    },
  );

  check(
    "a release that renames an app function that the platform's preload script needs fails, naming the function, and is rolled back",
    25,
    async () => {
      const app = mkdtempSync(join(tmpdir(), "gvfx-app-"));
      const git = (...args: string[]) => execFileSync("git", ["-C", app, ...args], { encoding: "utf8" });
      try {
        git("clone", "--quiet", source!.checkout, ".");
        for (const file of git("grep", "-l", "runBingxMarketDataIngest", "backend").trim().split("\n")) {
          const text = readFileSync(join(app, file), "utf8");
          writeFileSync(join(app, file), text.replaceAll("runBingxMarketDataIngest", "runIngest"));
        }
        git("-c", "user.name=test", "-c", "user.email=test@example.com", "commit", "-qam", "Rename");
        const ca = source!.caFile ? ` --ca-file ${source!.caFile}` : "";
        const output = await gvfx(`release --yes --source ${app} --build-arg TORCH=cpu FONTS=system${ca}`, {
          accept: [1],
        });
        expect(output).toMatch(/the app lacks runBingxMarketDataIngest[^]*rolled back/i);
      } finally {
        rmSync(app, { recursive: true, force: true });
      }
      await awaitHealthyStatus();
    },
  );
});
