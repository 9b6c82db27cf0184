/**
 * Measures how fast the app's real worker fills the real Convex, with production's settings. The exchange is the lab's
 * double, on its ports 8080 and 8081. It needs Bun, and the backend's packages installed in the app's checkout.
 */
import { spawn, type ChildProcess } from "node:child_process";
import { openSync, readFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { JOB_BUILDERS } from "../../constructs/jobs/catalog";
import { UNPINNED_IMAGES } from "../../contracts/images";
import { marketCatalogToEnvVars } from "../../contracts/markets";
import { Duration } from "../../contracts/units";
import { waitForCandleBackfill } from "../../lab/bench/lab-growth/catch-up";
import { BUN } from "../data/convex/support/double-process";
import { log, step } from "../e2e/support/sequence";
import { environment } from "../jobs/support/example-environment";
import { eventually } from "../support/wait";
import { createClients } from "./support/backend";
import { APP } from "./support/inputs";
import { PlatformBackend } from "./support/platform-backend";

const MINUTES = 30;
const EXCHANGE = "127.0.0.1:8080";

const convex = new PlatformBackend();
const children: ChildProcess[] = [];
afterAll(async () => {
  for (const child of children) child.kill("SIGKILL");
  await convex.close();
});

/** Runs outside the checkout, so that Bun does not load the operator's .env files with their exchange keys. */
function startBun(program: string, variables: Record<string, string> = {}): void {
  const output = openSync(join(convex.folder, "bun.log"), "a");
  children.push(
    spawn(BUN, ["--no-install", program], {
      cwd: convex.folder,
      env: { PATH: process.env.PATH, ...variables },
      stdio: ["ignore", output, output],
    }),
  );
}

step("the worker catches up", 70, async () => {
  await convex.start();
  const { instance, cli } = createClients(convex.access("nomad"));
  await cli.deploy(APP);
  startBun(resolve("lab/doubles/exchange/server.ts"));
  const history = `http://${EXCHANGE}/lab/candle-history?from=${Date.now() - Duration.hours(1).milliseconds}`;
  await eventually(30, async () => expect((await fetch(history, { method: "PUT" })).status).toBe(200));
  startBun(join(APP, "backend/src/jobs/worker.ts"), {
    ...JOB_BUILDERS.worker(environment, UNPINNED_IMAGES).group.tasks[0].env,
    ...environment.tuning.worker,
    ...marketCatalogToEnvVars(environment.markets),
    METRICS_PORT: "0",
    CONVEX_URL: convex.address,
    TIMESCALE_URL: convex.appDatabaseUrl,
    RL_SERVICE_URL: `http://${EXCHANGE}/no-rl-service`,
    BINGX_BASE_URL: `http://${EXCHANGE}`,
    BINGX_WS_URL: `ws://${EXCHANGE}/ws`,
  });
  const exits = children.map(
    (child) => new Promise((done) => (child.exitCode === null ? child.once("exit", done) : done(0))),
  );
  const exitLog = Promise.race(exits).then(() => readFileSync(join(convex.folder, "bun.log"), "utf8").slice(-2_000));
  expect(await Promise.race([waitForCandleBackfill(instance, log), exitLog])).toBeUndefined();
});

step(`it keeps writing to Convex for ${MINUTES} minutes`, 2 * MINUTES, async () => {
  const { instance } = createClients(convex.access("nomad"));
  const [began, first, firstCounts] = [Date.now(), convex.readUsage(), await instance.counts()];
  const perHour = (amount: number) => (amount * 3_600_000) / (Date.now() - began);
  for (let minute = 5; minute <= MINUTES; minute += 5) {
    const runs = await instance.count("ingestion_runs");
    await sleep(Duration.minutes(5).milliseconds);
    expect(await instance.count("ingestion_runs")).toBeGreaterThan(runs);
    const usage = convex.readUsage();
    const rate = (key: keyof typeof usage) => (perHour(usage[key] - first[key]) / 2 ** 20).toFixed(1);
    log(
      `${minute} min, MiB/h: Convex ${rate("databaseBytes")}, market data ${rate("appBytes")}, WAL ${rate("walBytes")}`,
    );
  }
  for (const [table, rows] of await instance.counts())
    log(`${table}: ${perHour(rows - (firstCounts.get(table) ?? 0)).toFixed(0)} rows/h`);
  log(`Convex's peak memory: ${(convex.readPeakBytes() / 2 ** 20).toFixed(0)} MiB`);
});
