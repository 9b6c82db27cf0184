/**
 * The real app keeps its paper agent running, on correct candles, through routine operations. Convex and the exchange
 * are doubles. Run it with `GVFX_APP_SOURCE=CHECKOUT npm run test:app-work`.
 */
import { execFileSync } from "node:child_process";
import { appendFileSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { kvPaths } from "../../contracts/kv";
import { JOBS } from "../../contracts/services";
import { TRADING_AGENT_API_PATH } from "../../runtime/guardian/agent-runs";
import { readAppCheckoutSettings } from "../../lab/commands/app-source";
import { request } from "../../scripts/systems/http";
import { describeUnless } from "../systems/terraform/support/terraform";
import {
  awaitFreshFeeds,
  callApp,
  compareCandles,
  delayBackfill,
  EXCHANGE,
  expectPauseReported,
  fetchClosedCandles,
  findHolder,
  isAgentPage,
  killHolderAndExpectRelease,
  listOpenLocks,
  readLockStatus,
  readRun,
  readTradingStatus,
  startLongBackfill,
  startPaperAgent,
  WITHIN_S,
} from "./support/app-work";
import { awaitHealthy, gvfx, interruptCommands } from "./support/lab-cli";
import {
  allocations,
  requestApp,
  requestConsul,
  environment,
  eventually,
  inTask,
  labMissing,
  namespace,
  onLegacy,
} from "./support/lab-fixture";
import { readAlerts } from "./support/received-alerts";
import { check, log, secondsSince, step } from "./support/sequence";

const MINUTE_MS = 60_000;
const PAIR = "XAUTUSDT";
const KEYS = kvPaths(namespace);
const source = readAppCheckoutSettings(process.env);
const missing = source && !source.only ? undefined : "GVFX_APP_SOURCE does not give all three images";

describeUnless(
  labMissing() ?? missing,
  "the real app's paper-trading agent and market data during routine operations",
  () => {
    const began = new Date();
    let app: string;
    let recoveredAt = Date.now();

    function release(onLine?: (line: string) => void): Promise<string> {
      appendFileSync(join(app, "backend/src/api/server.ts"), `// ${Date.now()}\n`);
      execFileSync("git", [
        "-C",
        app,
        "-c",
        "user.name=test",
        "-c",
        "user.email=test@example.com",
        "commit",
        "-qam",
        "Edit",
      ]);
      const ca = source!.caFile ? ` --ca-file ${source!.caFile}` : "";
      return gvfx(`release --yes --source ${app} --build-arg TORCH=cpu FONTS=system${ca}`, { onLine });
    }

    beforeAll(() => {
      app = mkdtempSync(join(tmpdir(), "gvfx-app-"));
      execFileSync("git", ["clone", "--quiet", source!.checkout, app]);
    });
    afterAll(() => {
      interruptCommands();
      rmSync(app, { recursive: true, force: true });
    });

    step("deploy: Nomad runs the app, and legacy is stopped", 40, async () => {
      await gvfx("lab up --owner legacy");
      // The worker would backfill years of candles.
      await request(`${EXCHANGE}/lab/candle-history?from=${Date.now() - 1_500 * MINUTE_MS}`, { method: "PUT" });
      await onLegacy("scripts/one-process.sh stop worker", "scripts/one-process.sh stop api");
      await requestConsul(`/v1/kv/${KEYS.traffic}`, { method: "PUT", body: "nomad" });
      await requestConsul(`/v1/kv/${KEYS.sections}`, { method: "PUT", body: "open" });
      await gvfx("lease give nomad --legacy-worker-stopped");
    });

    step("start: a paper agent runs with the app's default thresholds", 8, async () => {
      await awaitFreshFeeds(PAIR);
      await startPaperAgent(PAIR);
      expect(await readTradingStatus()).toContain(`on ${PAIR} is running`);
      const cookies = [{ name: "sessionid", value: "lab", url: environment.tuning.api.TRADINGVIEW_PROFILE_URL }];
      await gvfx("secrets put TRADINGVIEW_COOKIES --overwrite --file -", { input: JSON.stringify(cookies) });
    });

    check("an ordinary release does not pause the trading agent", 20, async () => {
      await release();
      expect(await settle()).toBe("running");
    });

    check(
      "the TradingView sync ingests every idea from a JavaScript-rendered profile page, including the one that needs login cookies",
      3,
      async () => {
        const since = new Date().toISOString();
        await callApp("POST", "/ingestion/tradingview/sync", { full_content: false });
        const { data } = await callApp("GET", "/ideas?page_size=50&include_duplicates=true");
        expect(data.filter((idea: { ingested_at: string }) => idea.ingested_at >= since)).toHaveLength(11);
      },
    );

    check(
      "gvfx data backfill does not pause the trading agent, and stores no candles under the alias pair Gold-USDT",
      15,
      async () => {
        await gvfx("data backfill --gold --fresh --wait 4m");
        await gvfx("sections");
        expect(await requestApp("SELECT count(*) FROM bingx_candles WHERE pair = 'Gold-USDT'")).toEqual(["0"]);
        expect(await settle()).toBe("running");
      },
    );

    check(
      "a release lets a running backfill finish on the draining API replica, even after the backfill's client has disconnected",
      25,
      async () => {
        let backfill: Promise<unknown> | undefined;
        await release((line) => {
          if (/Deploy .*\.\.\./.test(line)) backfill ??= backfillThroughDrain().catch((error: unknown) => error);
        });
        expect(await backfill).toEqual(["running", "succeeded"]);
        await settle();
      },
    );

    check("when the API replica that runs a backfill is killed, its ingestion lock is released", 10, async () => {
      await killHolderAndExpectRelease(await startLongBackfill(5_000));
      await awaitHealthy();
      await settle();
    });

    check(
      "a worker handover that spans the end of a minute leaves incomplete candles that differ from the exchange's",
      10,
      async () => {
        await pause(MINUTE_MS - ((Date.now() + 20_000) % MINUTE_MS));
        await requestConsul(`/v1/kv/${KEYS.workerOwner}`, { method: "PUT", body: "nobody" });
        await pause(MINUTE_MS + 3_000 - (Date.now() % MINUTE_MS));
        const { wrong } = await compareCandles(Date.now() - 2 * MINUTE_MS, Date.now());
        await gvfx("lease give nomad --legacy-worker-stopped");
        log(`  the handover truncated ${wrong.length} candles`);
        expect(wrong).not.toEqual([]);
        await settle();
      },
    );

    check("reboot: the platform recovers after the data node is down for 100 s", 15, async () => {
      await gvfx(`lab break kill ${environment.dataPlane.node} --for 100s`);
      recoveredAt = Date.now();
      await awaitHealthy();
      await settle();
    });

    check(
      "within 15 minutes of the data node's reboot, every closed candle equals the exchange's, and so does a dataset built from them",
      18,
      async () => {
        const [from, to] = [began.getTime() - 60 * MINUTE_MS, Date.now()];
        await eventually(900 - (to - recoveredAt) / 1_000, async () => {
          await pause(15_000);
          const { wrong, count } = await compareCandles(from, to);
          expect(wrong).toEqual([]);
          expect(count).toBeGreaterThan(500);
          log(`  ${count} candles are equal, ${secondsSince(recoveredAt)} s after the boot`);
        });
        const range = { startAt: new Date(from), endAt: new Date(to - MINUTE_MS) };
        const input = JSON.stringify({ pair: PAIR, interval: "1m", ...range });
        const script = `const app = await import("/app/src/services/dataset_service.ts");
      const { features } = await app.buildDatasetFeaturesWithProvenance(${input});
      console.log(JSON.stringify(features.map((f) => [Date.parse(f.timestamp), f.open, f.high, f.low, f.close, f.volume].join())));
      process.exit(0);`;
        const { output } = await inTask(JOBS.api, "api", "bun", "-e", script);
        expect(JSON.parse(output.trim().split("\n").at(-1)!)).toEqual(await fetchClosedCandles(PAIR, "1m", from, to));
      },
    );

    check("steady state: the agent runs for 15 minutes without a pause", 18, async () => {
      const { updated_at } = await readRun();
      await pause(Math.max(Date.parse(updated_at), settledAt) + 15 * MINUTE_MS - Date.now());
      expect(await readRun()).toMatchObject({ status: "running", updated_at });
    });

    check(
      "neither an operator pausing the trading agent nor running the app's fix_locks.ts script sends a page",
      5,
      async () => {
        const since = new Date();
        await callApp("POST", `${TRADING_AGENT_API_PATH}/pause`);
        const lock = await startLongBackfill(5_000);
        await gvfx("exec gvfx-api -- bun run scripts/fix_locks.ts");
        await pause(75_000);
        expect(await readLockStatus(lock)).toBe("abandoned");
        await delayBackfill(0);
        expect(await readTradingStatus()).toContain("paused by the operator");
        expect((await readAlerts(since)).filter((alert) => isAgentPage(alert) || alert.kind === "verdict")).toEqual([]);
      },
    );
  },
);

/** Starts a backfill, and lets it finish a minute into its API's drain. Returns its status before and after. */
async function backfillThroughDrain() {
  const lock = await startLongBackfill(5_000);
  const { ID } = await findHolder(lock);
  await eventually(420, async () =>
    expect(await allocations(JOBS.api)).toContainEqual(expect.objectContaining({ ID, DesiredStatus: "stop" })),
  );
  await pause(MINUTE_MS);
  const during = await readLockStatus(lock);
  await delayBackfill(0);
  await eventually(WITHIN_S, async () => expect(await readLockStatus(lock)).not.toBe("running"));
  return [during, await readLockStatus(lock)];
}

let settledAt = 0;

/** Asserts that no dead lock remains, and that the agent runs or its pause was reported. Then resumes it. */
async function settle(): Promise<string> {
  const now = new Date().toISOString();
  await eventually(WITHIN_S, async () =>
    expect((await listOpenLocks()).filter(({ started_at }) => started_at < now)).toEqual([]),
  );
  await awaitFreshFeeds(PAIR);
  // The app's monitor, which pauses runs, touches this source.
  await eventually(WITHIN_S, async () => {
    await pause(2_000);
    const sources: Record<string, string>[] = await callApp("GET", `/data-sources/status?pair=${PAIR}`);
    expect(sources.find(({ source_type }) => source_type === "trades")!.updated_at > now).toBe(true);
  });
  await pause(5_000);
  const { status } = await readRun();
  log(`  the agent is ${status}`);
  if (status === "paused") {
    await expectPauseReported();
    await awaitFreshFeeds(PAIR);
    await callApp("POST", `${TRADING_AGENT_API_PATH}/resume`);
  }
  settledAt = Date.now();
  return status;
}
