/** Tests the preload's installation in each kind of process, with doubles of Bun, libc, /proc and the app. */
import fs from "node:fs";
import modules from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import threads from "node:worker_threads";
import { install, type Clock } from "@sinonjs/fake-timers";
import { MARKET_CORRECTIONS_ENV_VARIABLE, FLUSH_INTERVAL_ENV_VARIABLE } from "../../contracts/market-data-report";
import { POSITIONS_PATH } from "../../contracts/positions";
import type { RequestHandler } from "../../runtime/app-preload/api-handler";
import { readAppPositionsAndOrders } from "../../runtime/app-preload/app-books";
import { loadAppFunctions } from "../../runtime/app-preload/app-functions";
import { FUNDING_PATH, KLINES_PATH } from "../../runtime/app-preload/exchange-client";
import { startTcpKeepaliveTuning } from "../../runtime/app-preload/keepalive";
import { findSettingsWithMissingFiles } from "../../runtime/app-preload/missing-files";
import { MINUTE_MS } from "../../runtime/app-preload/time";
import {
  readAppStatusReport,
  MARKET_DATA_REPAIR_ENV_VARIABLE,
  APP_STATUS_DIR_ENV_VARIABLE,
  APP_STATUS_REPORT_HTTP_PATH,
  WORKER_ENTRY_POINT_ENV_VARIABLE,
} from "../../runtime/shared/work-report";
import { reload, replace } from "../support/replace-export";
import { createMarket, EXCHANGE_URL } from "./support/app-double";

const [API, WORKER, SCRIPT] = ["api/server", "jobs/worker", "script"].map((name) => `/app/src/${name}.ts`);
const START = Date.UTC(2027, 0, 31, 12, 0, 20);
let folder: string;
let clock: Clock;
let logged: string[];

/** Replaces a function of node:fs for the paths in /proc. */
function replaceProc(name: "readFileSync" | "readdirSync", answer: () => unknown): void {
  const original = fs[name] as (...args: unknown[]) => unknown;
  replace(fs, name, (path: unknown, ...rest: unknown[]) =>
    String(path).startsWith("/proc/") ? answer() : original(path, ...rest),
  );
}

beforeEach(() => {
  [folder, logged] = [fs.mkdtempSync(join(tmpdir(), "gvfx-preload-")), []];
  clock = install({ now: START, toFake: ["Date", "setTimeout", "clearTimeout", "setInterval", "clearInterval"] });
  replaceProc("readFileSync", () => `1 (bun) S ${"0 ".repeat(20)}`);
  for (const level of ["log", "warn", "error"]) replace(console, level, (line: string) => logged.push(line));
});
afterEach(() => {
  clock.uninstall();
  fs.rmSync(folder, { recursive: true });
});

function preload(main: string, env: Record<string, string> = {}, lacks?: string) {
  const market = createMarket();
  const sent: string[] = [];
  const send = (input: string | URL, init?: RequestInit) => {
    sent.push(String(init?.body ?? input));
    return init?.body ? Promise.resolve(Response.json({})) : market.send(input);
  };
  const bun = { main, serve: (options: { fetch?: RequestHandler }) => options, plugin: jest.fn() };
  const { serve } = bun;
  const app: Record<string, unknown> = { ...market.app, shouldRunIngestion: async () => ({ reason: "paused" }) };
  if (lacks) delete app[lacks];
  const loader = require.cache[require.resolve("../../runtime/app-preload/app-functions")]!;
  replace(loader, "exports", {
    loadAppFunctions,
    createAppModuleExportLoader: () => async (_: string, name: string) => app[name],
  });
  replace(globalThis, "Bun", bun);
  replace(globalThis, "fetch", send);
  replace(globalThis, "WebSocket", EventTarget);
  const own = {
    [APP_STATUS_DIR_ENV_VARIABLE]: folder,
    [WORKER_ENTRY_POINT_ENV_VARIABLE]: WORKER,
    BINGX_BASE_URL: EXCHANGE_URL,
  };
  replace(process, "env", { ...own, ...env });
  const upkeep = require.resolve("../../runtime/app-preload/worker-upkeep");
  reload(require.resolve("../../runtime/app-preload/main"));
  // It keeps a reference to the double of the loader.
  delete require.cache[upkeep];
  return { bun, sent, market, app, isWrapped: { fetch: globalThis.fetch !== send, serve: bun.serve !== serve } };
}

/** Returns the status of a request to a server that the app starts, and that itself always responds with 418. */
async function statusOf(bun: ReturnType<typeof preload>["bun"], path: string, headers = {}): Promise<number> {
  const handle = bun.serve({ fetch: () => new Response("", { status: 418 }) }).fetch!;
  return (await handle(new Request(`http://api${path}`, { headers }), undefined)).status;
}

/** Advances the clock by whole seconds, with time for the bodies of responses, which are read outside it. */
async function advance(seconds: number): Promise<void> {
  for (let second = 0; second < seconds; second++) await clock.tickAsync(1_000).then(() => new Promise(setImmediate));
}

test.each([
  [API, { serve: true, trigger: "manual", problems: ["NEWS_FEED_PATH"], upkeep: false }],
  [WORKER, { serve: false, trigger: "schedule", problems: ["NEWS_FEED_PATH"], upkeep: true }],
  [SCRIPT, { serve: false, trigger: "manual", problems: [], upkeep: false }],
])(
  "for the entry point %s, the preload enables only the features that this kind of process needs: %j",
  async (main, expected) => {
    const { sent, bun } = preload(main, { NEWS_FEED_PATH: join(folder, "missing") });
    await fetch("http://convex.invalid", { body: '{"path":"ingestion_runs:create","args":{"trigger":"schedule"}}' });
    const { problems, marketData } = readAppStatusReport(folder);
    expect({
      serve: (await statusOf(bun, APP_STATUS_REPORT_HTTP_PATH)) !== 418,
      trigger: JSON.parse(sent[0]).args.trigger,
      problems: Object.keys(problems),
      upkeep: marketData !== undefined,
    }).toEqual(expected);
    expect(bun.plugin).not.toHaveBeenCalled();
  },
);

test.each([API, WORKER, SCRIPT])("every route of a server in %s refuses a foreign Host or Origin", async (main) => {
  const { bun } = preload(main);
  for (const path of ["/trades", POSITIONS_PATH, APP_STATUS_REPORT_HTTP_PATH])
    for (const headers of [{ host: "rebound.test" }, { origin: "http://foreign.test" }])
      expect(await statusOf(bun, path, headers)).toBe(403);
});

test("the preload wraps neither fetch nor Bun.serve if its work folder variable is empty, or outside the main thread", () => {
  expect(preload(API, { [APP_STATUS_DIR_ENV_VARIABLE]: "" }).isWrapped).toEqual({ fetch: false, serve: false });
  replace(threads, "isMainThread", false);
  expect(preload(API).isWrapped).toEqual({ fetch: false, serve: false });
});

test("a user-declared job's process (GVFX_JOB is set) cannot start the trading worker: loading its entry point throws", () => {
  const onLoad = jest.fn();
  preload(SCRIPT, { GVFX_JOB: "report" }).bun.plugin.mock.calls[0][0].setup({ onLoad });
  const [{ filter }, load] = onLoad.mock.calls[0];
  expect([WORKER, API, `${WORKER}x`].map((path) => filter.test(path))).toEqual([true, false, false]);
  expect(load).toThrow("may not start the trading worker");
});

test("the preload adds a positions route that requires the API token, and leaves a Bun.serve call without a fetch handler unchanged", async () => {
  const { bun } = preload(API, { API_TOKEN: "token" });
  expect([await statusOf(bun, POSITIONS_PATH), await statusOf(bun, "/trades"), bun.serve({}).fetch]).toEqual([
    401,
    418,
    undefined,
  ]);
});

test.each([
  [WORKER, "on", 1],
  [API, "on", 1],
  [WORKER, "off", 2],
  [SCRIPT, "on", 2],
])(
  "the entry point %s, with the workarounds for the app's market data bugs %s, sends %d of two requests for a pair that the exchange has paused",
  async (main, value, count) => {
    const { sent, market } = preload(main, { [MARKET_CORRECTIONS_ENV_VARIABLE]: value });
    market.exchange.configure({ refusedSymbols: { "BTC-USDT": 109415 } });
    for (const path of [FUNDING_PATH, KLINES_PATH]) await fetch(`${EXCHANGE_URL}${path}?symbol=BTC-USDT`);
    expect(sent).toHaveLength(count);
  },
);

describe("the worker's market data maintenance", () => {
  const PAIRS = { BINGX_MARKET_DATA_PAIRS: " BTC-USDT,,BTC-USDT" };

  test("compares and repairs the configured series after 15 s, shortest interval first", async () => {
    const { market, sent } = preload(WORKER, { ...PAIRS, BINGX_MARKET_DATA_INTERVALS: "1h, 1y,5m" });
    for (const interval of ["1m", "5m", "1h"]) await market.storeShifted("BTC-USDT", interval, 3);
    await advance(14);
    expect([readAppStatusReport(folder).marketData, sent]).toEqual([
      { startedAt: START, missing: [], isPaused: false },
      [],
    ]);
    await advance(30);
    expect(readAppStatusReport(folder).marketData).toMatchObject({ comparison: { rows: 4 }, repair: { percent: 100 } });
    expect([...new Set(sent.map((url) => new URL(url).searchParams.get("interval")))]).toEqual(["5m", "1h"]);
  });

  test.each([
    [{}, 10_000],
    [{ [FLUSH_INTERVAL_ENV_VARIABLE]: "4000" }, 16_000],
  ])(
    "with the environment variables %j, a candle that differs from the exchange's is requested again after %d ms",
    async (env, ms) => {
      const { market } = preload(WORKER, { ...PAIRS, ...env });
      await market.storeShifted("BTC-USDT", "1d", 3);
      await advance(35);
      expect(Math.round((market.requests[1].at - market.requests[0].at) / 1_000) * 1_000).toBe(ms);
    },
  );

  test("reports a pair that the exchange refuses, and reports no repair progress while candle repair is disabled", async () => {
    const { market } = preload(WORKER, { ...PAIRS, [MARKET_DATA_REPAIR_ENV_VARIABLE]: "off" });
    await market.storeShifted("BTC-USDT", "1m", 3);
    market.exchange.configure({ refusedSymbols: { "BTC-USDT": 109415 } });
    await advance(25);
    const { exchangeFaults, isRepairOff, repair } = readAppStatusReport(folder).marketData!;
    expect([exchangeFaults, isRepairOff, repair]).toMatchObject([
      [{ kind: "symbol", pair: "BTC-USDT" }],
      true,
      undefined,
    ]);
  });

  test.each(["on", "off"])(
    "checks whether the app's kline (candle) parser is faulty only if the workarounds for its market data bugs are on (setting: %s)",
    async (value) => {
      const { app } = preload(WORKER, { ...PAIRS, [MARKET_CORRECTIONS_ENV_VARIABLE]: value });
      app.parseBingxWsMessage = () => [{ open_time: "2026-01-01T00:00:00.000Z" }];
      await advance(3);
      expect(logged.some((line) => line.includes("the app's parser is fixed"))).toBe(value === "on");
    },
  );

  test.each([
    [undefined, [], ["candles"]],
    ["listBingxCandles", [expect.stringContaining("listBingxCandles in")], []],
  ])(
    "reports a failing comparison with the exchange as a problem, unless the app lacks a required function (missing: %s)",
    async (lacks, missing, problems) => {
      preload(WORKER, { ...PAIRS, [MARKET_CORRECTIONS_ENV_VARIABLE]: "off", BINGX_MARKET_DATA_INTERVALS: "1m" }, lacks);
      await clock.tickAsync(16 * MINUTE_MS);
      const report = readAppStatusReport(folder);
      expect([report.marketData?.missing, Object.keys(report.problems)]).toEqual([missing, problems]);
    },
  );
});

test.each<[Record<string, string>, string[], string[]]>([
  [{}, [], []],
  [{ NEWS_FEED_PATH: "/feed" }, ["/feed"], []],
  [{ NEWS_FEED_PATH: "/feed" }, [], ["NEWS_FEED_PATH"]],
  [{ TRADINGVIEW_USE_BROWSER: "true" }, [], ["TRADINGVIEW_USE_BROWSER"]],
  [{ TRADINGVIEW_USE_BROWSER: "true" }, ["/usr/bin/google-chrome"], []],
  [{ TRADINGVIEW_USE_BROWSER: "true", TRADINGVIEW_PLAYWRIGHT_EXECUTABLE_PATH: "/own" }, ["/own"], []],
])(
  "with the app settings %j and the existing files %j, the settings reported as needing a file that is missing are %j",
  (env, files, problems) => {
    expect(Object.keys(findSettingsWithMissingFiles(env, (path) => files.includes(path)))).toEqual(problems);
  },
);

describe("the periodic scan that sets TCP keepalive options on the app's sockets", () => {
  test("sets each option once on connected sockets, except those to the exchange", () => {
    const ports: Record<number, number> = { 5: 5432, 6: 443 };
    const options = new Map<string, number>();
    const set = jest.fn((fd: number, level: number, option: number, [value]: Int32Array) =>
      options.set(`${fd} ${level} ${option}`, value),
    );
    const symbols = {
      getpeername: (fd: number, address: Buffer) => (fd in ports ? (address.writeUInt16BE(ports[fd], 2), 0) : -1),
      getsockopt: (fd: number, level: number, option: number, into: Int32Array) =>
        (into[0] = options.get(`${fd} ${level} ${option}`) ?? 60),
      setsockopt: set,
    };
    replace(modules, "createRequire", () => () => ({ dlopen: () => ({ symbols }) }));
    const listings = [undefined, ["4", "5", "6"], ["5"]];
    replaceProc("readdirSync", () => listings.shift() ?? fs.openSync(join(folder, "missing"), "r"));
    startTcpKeepaliveTuning(false);
    clock.tick(7_500);
    expect([Object.fromEntries(options), set.mock.calls.length, listings]).toEqual([
      { "5 6 4": 5, "5 6 5": 2, "5 6 6": 9 },
      3,
      [],
    ]);
  });

  test("logs one warning and stops if libc cannot be loaded", () => {
    startTcpKeepaliveTuning(false);
    clock.tick(10_000);
    expect([logged, clock.countTimers()]).toEqual([[expect.stringContaining("without libc")], 0]);
  });
});

test.each([
  [Promise.resolve([{ books: '{"isLive":true}' }]), { isLive: true }],
  [new Promise(() => undefined), "Error: Postgres did not answer within 5 s"],
])(
  "the app's positions are read on one connection without prepared statements, which is closed within five seconds (%#)",
  async (rows, result) => {
    const close = jest.fn(async () => Promise.reject(new Error("already closed")));
    const SQL = jest.fn(() => ({ unsafe: () => rows, close }));
    replace(globalThis, "Bun", { SQL });
    const reading = readAppPositionsAndOrders("postgres://app").catch(String);
    await clock.tickAsync(5_000);
    expect([await reading, close.mock.calls.length]).toEqual([result, 1]);
    expect(SQL).toHaveBeenCalledWith("postgres://app", {
      max: 1,
      prepare: false,
      connection: { statement_timeout: 5_000 },
    });
  },
);
