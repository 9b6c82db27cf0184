import { parsed } from "../../command/support/parsed";
import { expectTranscript, WITHOUT_CONSUL } from "../../command/support/transcript";
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Duration } from "../../../contracts/units";
import { FEED_DEFINITIONS, TABLE_NAME_BY_FEED, type Feed } from "../../../contracts/markets";
import { loadEnvironment } from "../../../environments/load";
import type { Environment } from "../../../environments/schema";
import type { ConvexObject } from "../../../lab/doubles/convex/values/value";
import { createIngestionClient } from "../../../scripts/systems/app/ingestion";
import { backfillCommands, type BackfillDependencies } from "../../../scripts/data/backfill/command";
import { createConvexQueryClient } from "../../../scripts/systems/convex/queries";
import { createConvexMarketDataReader } from "../../../scripts/data/backfill/convex-market-data";
import type { CoverageReport } from "../../../scripts/data/backfill/report";
import { isWorkComplete } from "../../../scripts/command/completion";
import { silentProgress } from "../../../scripts/command/progress";
import type { MarketDataReportOrError } from "../../../scripts/data/backfill/worker-report";
import { reportAt } from "../../health/acceptance/support/worker-report";
import { nonEmpty } from "../../support/non-empty";
import { startPlatform, TOKEN, type Platform } from "./support/platform";

const MINUTE = 60_000;
const lab = loadEnvironment("lab");
/** An environment whose coverage window spans consecutive funding settlements, but is small enough to fill quickly. */
const env: Environment = {
  ...lab,
  coverage: { ...lab.coverage, history: Duration.hours(9) },
  // Keeps the test from touching a lab that is running on this machine.
  backend: { kind: "local", folder: "/nowhere" },
};

let platform: Platform;
let folder: string;
let now: number;
let workerReport: MarketDataReportOrError;
let output: string[];
let errorLines: string[];
/** Whether the last command marked its work as complete, which ticks its step of the checklist. */
let isComplete: boolean;
beforeEach(async () => {
  platform = await startPlatform();
  folder = mkdtempSync(join(tmpdir(), "gvfx-coverage-"));
  now = Date.now();
  workerReport = undefined;
  [output, errorLines] = [[], []];
});
afterEach(async () => {
  await platform.close();
  rmSync(folder, { recursive: true, force: true });
  process.exitCode = 0;
});

const iso = (ms: number): string => new Date(ms).toISOString();

/**
 * Writes every expected row of a pair, as a worker without downtime would.
 * @param keep selects the rows to write
 */
async function fill(pair: string, keep: (feed: Feed, time: number) => boolean = () => true): Promise<void> {
  for (const feed of Object.keys(TABLE_NAME_BY_FEED) as Feed[]) {
    const step = feed === "candles" ? MINUTE : feed === "funding" ? 8 * 60 * MINUTE : 10_000;
    const back = feed === "candles" || feed === "funding" ? env.coverage.history.milliseconds : 3 * MINUTE;
    const times: number[] = [];
    for (let time = Math.floor(now / step) * step; time >= now - back; time -= step) times.push(time);
    await platform.store.insert(
      TABLE_NAME_BY_FEED[feed],
      times
        .filter((time) => keep(feed, time))
        .reverse()
        .map((time): ConvexObject => ({
          pair,
          [FEED_DEFINITIONS[feed].time]: iso(time),
          ...(feed === "candles" ? { interval: "1m" } : {}),
        })),
    );
  }
}

/** Compares the output with the command's transcript, masking the values that change while the test runs. */
const transcript = (words: string, scene = "", changing: readonly (readonly [string, string])[] = []): void =>
  expectTranscript(
    `data ${words.split(" ")[0]}`,
    words.split(" ").slice(1),
    { written: output.join("\n"), errorOutput: errorLines.join("\n"), status: process.exitCode },
    [
      ...changing,
      [folder, ".gvfx/lab/data"],
      [/\d{4}-\d\d-\d\dT\S+Z/g, "‹time›"],
      [/\d{4}-\d\d-\d\d \S+Z/g, "‹the date, the time›"],
      [/(?<=pass|FAIL) +[1-9]\d*(?= )/g, "      ‹n›"],
      [/(?<=none +)\S.*$/gm, "‹duration›"],
      [/\d+ calls?, \d+ rows/g, "‹n› calls, ‹n› rows"],
      WITHOUT_CONSUL,
    ],
    scene,
  );

async function gvfx(words: string, io: BackfillDependencies = {}): Promise<string> {
  const commands = backfillCommands(() => env, {
    write: (text) => output.push(text),
    logError: (text) => errorLines.push(text),
    progress: silentProgress,
    folder: () => folder,
    access: async (_env, _side, signal) => ({
      data: createConvexMarketDataReader(createConvexQueryClient(platform.convex, signal, Duration.ms(1))),
      readWorkerReport: async () => workerReport,
      api: async () => createIngestionClient(platform.api, TOKEN),
    }),
    wait: async () => void (await new Promise((done) => setTimeout(done, 2))),
    ...io,
  });
  const [name, ...args] = words.split(" ");
  const command = commands
    .find((one) => one.name() === name)!
    .exitOverride()
    .configureOutput({ writeErr: () => undefined });
  // This test has no Consul in which to take a claim.
  await parsed(command, name === "backfill" ? [...args, "--yes"] : args, (text) => void errorLines.push(text));
  isComplete = isWorkComplete(command);
  return output.at(-1) ?? "";
}

describe("the market data coverage command", () => {
  test("passes in all feeds for a pair with complete data, and saves the report", async () => {
    await fill("BTC-USDT");
    await gvfx("coverage --pairs btcusdt");
    expect(process.exitCode).toBe(0);
    transcript("coverage --pairs btcusdt");
    const [file] = readdirSync(join(folder, "coverage"));
    const report = JSON.parse(readFileSync(join(folder, "coverage", file), "utf8")) as CoverageReport;
    expect(report).toMatchObject({
      version: 1,
      environment: "lab",
      side: "nomad",
      verdict: "pass",
      pairs: ["BTC-USDT"],
    });
    expect(report.cells.find(({ feed }) => feed === "candles")!.series[0]).toMatchObject({
      interval: "1m",
      rows: 540,
      missing: 0,
    });
  });

  test("fails for one missing candle, and reports its position", async () => {
    const gone = Math.floor(now / MINUTE) * MINUTE - 77 * MINUTE;
    await fill("BTC-USDT", (feed, time) => feed !== "candles" || time !== gone);
    await gvfx("coverage --pairs BTC-USDT");
    expect(process.exitCode).toBe(1);
    transcript("coverage --pairs BTC-USDT", "one candle missing", [
      [iso(gone - MINUTE), "‹the one before›"],
      [iso(gone + MINUTE), "‹the one after›"],
    ]);
  });

  const withHole = (from: number): MarketDataReportOrError => ({
    ...reportAt(now),
    repair: {
      percent: 100,
      repairedRows: 0,
      unserved: [],
      holes: [{ pair: "BTC-USDT", interval: "1m", from, to: from + MINUTE }],
    },
  });
  test.each([
    ["coverage", "a hole of the exchange", withHole, 0],
    ["backfill", "a hole of the exchange", withHole, 0],
    ["coverage", "a gap beside a hole", (gone: number) => withHole(gone - MINUTE), 1],
    ["coverage", "a gap, and no report", () => new Error("no answer"), 1],
  ])("%s exits with the expected status and output, given %s", async (command, scene, report, status) => {
    const gone = Math.floor(now / MINUTE) * MINUTE - 77 * MINUTE;
    await fill("BTC-USDT", (feed, time) => feed !== "candles" || time !== gone);
    // With an older candle, the stored ones span the window, so the backfill leaves the gap.
    await platform.store.insert(TABLE_NAME_BY_FEED.candles, [
      { pair: "BTC-USDT", interval: "1m", open_time: iso(gone - 600 * MINUTE) },
    ]);
    workerReport = report(gone);
    await gvfx(`${command} --pairs BTC-USDT`);
    expect(process.exitCode).toBe(status);
    transcript(`${command} --pairs BTC-USDT`, scene);
  });

  test.each(["orderbook", "trades", "open_interest", "mark_index", "ticker", "funding"] as const)(
    "fails for the feed %s, and only for that feed, if its table is empty",
    async (empty) => {
      await fill("BTC-USDT", (feed) => feed !== empty);
      const { cells } = JSON.parse(await gvfx("coverage --pairs BTC-USDT --json")) as CoverageReport;
      expect(cells.filter(({ verdict }) => verdict !== "pass")).toMatchObject([{ feed: empty, series: [{ rows: 0 }] }]);
      expect(process.exitCode).toBe(1);
    },
  );

  test("exits 2 (inconclusive) when a Convex query for one feed fails", async () => {
    await fill("BTC-USDT");
    platform.refuse = (path, args) =>
      path === "data:query" && args.table === "bingx_trades" ? "Too many documents read" : undefined;
    await gvfx("coverage --pairs BTC-USDT");
    expect(process.exitCode).toBe(2);
    transcript("coverage --pairs BTC-USDT", "a query fails");
  });

  test("exits 2 without a report when Convex is unreachable", async () => {
    await platform.close();
    await gvfx("coverage --pairs BTC-USDT");
    transcript("coverage --pairs BTC-USDT", "Convex is away");
    expect(existsSync(join(folder, "coverage"))).toBe(false);
    platform = await startPlatform();
  });

  test("--wait repeats the check until it passes", async () => {
    let waits = 0;
    await gvfx("coverage --pairs BTC-USDT --wait 1m", {
      wait: async () => void (++waits === 2 && (await fill("BTC-USDT"))),
    });
    expect([process.exitCode, waits]).toEqual([0, 2]);
  });

  test("rejects --pairs values that are not in the market catalog, and names all of them", async () => {
    await gvfx("coverage --pairs DOGE-USDT,BTC-USDT,PEPE-USDT");
    transcript("coverage --pairs DOGE-USDT,BTC-USDT,PEPE-USDT", "pairs that are in no catalog");
  });

  test("checks only the crypto pairs by default, and also the gold pairs with --gold", async () => {
    const { pairs } = JSON.parse(await gvfx("coverage --json --gold")) as CoverageReport;
    expect(pairs).toEqual([...env.markets.crypto, ...env.markets.gold]);
    expect(JSON.parse(await gvfx("coverage --json"))).toMatchObject({ pairs: env.markets.crypto, verdict: "fail" });
  });
});

describe("the market data backfill command", () => {
  /** Returns backfill dependencies whose clock advances only during waits. */
  const quick = (clock = 0): BackfillDependencies => ({
    wait: async (time) => void (clock += time.milliseconds),
    clock: () => clock,
  });

  // In these tests the API double fetches 150 candles per batch, so a few calls fill nine hours.
  test("fills the gaps, and coverage then passes while the worker runs", async () => {
    await fill("BTC-USDT", (feed) => feed !== "candles" && feed !== "funding");
    await gvfx("backfill --pairs BTC-USDT --max-batches 4");
    expect(process.exitCode).toBe(0);
    transcript("backfill --pairs BTC-USDT --max-batches 4");
  });

  test("--wait repeats the coverage check until the polled feeds have filled their window", async () => {
    let waits = 0;
    await gvfx("backfill --pairs BTC-USDT --wait 1m", {
      wait: async (time) =>
        void (
          time.seconds === 15 &&
          ++waits === 2 &&
          (await fill("BTC-USDT", (feed) => feed !== "candles" && feed !== "funding"))
        ),
    });
    expect([process.exitCode, waits]).toEqual([0, 2]);
  });

  test("exits 1 if live feeds such as the ticker still fail the coverage check, even though the candle backfill succeeded", async () => {
    platform.network.push("cut");
    const result = JSON.parse(await gvfx("backfill --pairs BTC-USDT --max-batches 4 --json")) as {
      backfill: { outcome: string }[];
      coverage: CoverageReport;
    };
    expect(result.backfill).toMatchObject([{ outcome: "covered" }]);
    // A single snapshot does not cover two minutes of a feed.
    expect(result.coverage.cells.filter(({ verdict }) => verdict === "fail").map(({ feed }) => feed)).toEqual(
      expect.arrayContaining(["orderbook", "ticker"]),
    );
    expect([process.exitCode, isComplete]).toEqual([1, true]);
    expect(nonEmpty(output).every((text) => text.startsWith("{"))).toBe(true);
  });

  test("a pair that is not fully loaded exits 1 too, but leaves the work incomplete", async () => {
    await gvfx("backfill --pairs BTC-USDT --max-batches 1 --max-calls 1");
    expect([process.exitCode, isComplete]).toEqual([1, false]);
  });

  test("reports each pair's outcome when API requests or their responses are lost on the network", async () => {
    await fill("ETH-USDT", (feed) => feed !== "candles");
    platform.network.push("swallowed", "cut");
    await gvfx("backfill --pairs BTC-USDT,ETH-USDT", quick());
    transcript("backfill --pairs BTC-USDT,ETH-USDT", "answers are lost");
  });

  test("says how to resume after an interrupt, and resumes", async () => {
    const wait = async (_: Duration, signal: AbortSignal): Promise<void> => {
      process.emit("SIGINT");
      signal.throwIfAborted();
    };
    await fill("BTC-USDT", (feed) => feed !== "candles");
    platform.network.push("swallowed");
    await gvfx("backfill --pairs BTC-USDT", { wait });
    transcript("backfill --pairs BTC-USDT", "interrupted");
    [output, errorLines] = [[], []];
    await gvfx("backfill --pairs BTC-USDT", quick());
    transcript("backfill --pairs BTC-USDT", "after an interruption");
    expect(readdirSync(join(folder, "backfill")).filter((name) => name.endsWith(".pid"))).toEqual([]);
  });

  test.each(["0", "1.5", "many"])("--max-batches %s is refused", async (text) => {
    await expect(gvfx(`backfill --max-batches ${text}`)).rejects.toThrow(
      expect.objectContaining({ code: "commander.invalidArgument", message: expect.stringContaining("--max-batches") }),
    );
  });
});
