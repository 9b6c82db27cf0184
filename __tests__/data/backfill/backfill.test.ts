import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setImmediate } from "node:timers/promises";
import { Duration } from "../../../contracts/units";
import { loadEnvironment } from "../../../environments/load";
import { createIngestionClient } from "../../../scripts/systems/app/ingestion";
import { backfillMarketData } from "../../../scripts/data/backfill/backfill";
import { DatabaseMismatchError } from "../../../scripts/data/backfill/ingest-call";
import { createConvexQueryClient } from "../../../scripts/systems/convex/queries";
import { createConvexMarketDataReader } from "../../../scripts/data/backfill/convex-market-data";
import { openJournal, type PairBackfillResult } from "../../../scripts/data/backfill/journal";
import { INGEST_LOCK_FEED_NAME, type MarketDataReader } from "../../../scripts/data/backfill/market-data";
import { silentProgress } from "../../../scripts/command/progress";
import { problem } from "../../command/support/problem";
import { MemoryStore } from "../../lab/convex/support/memory-store";
import { ScheduledWorkerDouble } from "./support/scheduled-worker";
import { ROWS_AT_ONCE, startPlatform, TOKEN, type Platform } from "./support/platform";

const settings = { ...loadEnvironment("lab").coverage, history: Duration.hours(2), intervals: ["1m"] };
const SCOPE = { side: "nomad", pairs: ["BTC-USDT", "ETH-USDT"], intervals: settings.intervals, maxBatches: 1 };

let platform: Platform;
let folder: string;
const said: string[] = [];
beforeEach(async () => {
  platform = await startPlatform();
  folder = mkdtempSync(join(tmpdir(), "gvfx-backfill-"));
  said.length = 0;
});
afterEach(async () => {
  await platform.close();
  rmSync(folder, { recursive: true, force: true });
});

interface Circumstances {
  readonly data?: MarketDataReader;
  readonly token?: string;
  readonly pairs?: readonly string[];
  readonly maxCalls?: number;
  readonly signal?: AbortSignal;
  readonly on?: Platform;
  readonly runTimeout?: Duration;
  readonly onWait?: (time: Duration) => Promise<unknown>;
  /** Runs before each call reaches the API. */
  readonly onCall?: () => Promise<unknown>;
}

/** Runs the backfill once, like a new process. The clock advances only during waits. */
async function run({
  on = platform,
  data = createConvexMarketDataReader(createConvexQueryClient(on.convex, undefined, Duration.ms(1))),
  token = TOKEN,
  pairs = SCOPE.pairs,
  maxCalls = 5,
  runTimeout = Duration.minutes(30),
  onWait,
  onCall,
  signal,
}: Circumstances = {}): Promise<PairBackfillResult[]> {
  const journal = openJournal(folder, { ...SCOPE, pairs });
  let clock = 0;
  const api = createIngestionClient(on.api, token);
  const ingest: typeof api.ingest = async (...args) => {
    await onCall?.();
    return api.ingest(...args);
  };
  try {
    return await backfillMarketData(
      { api: { ...api, ingest }, data, journal },
      {
        pairs,
        settings,
        maxBatches: 1,
        maxCalls,
        runTimeout,
        progress: silentProgress,
        say: (line) => said.push(line),
        wait: async (time) => {
          signal?.throwIfAborted();
          clock += time.milliseconds;
          await onWait?.(time);
          await new Promise((done) => setTimeout(done, 2));
        },
        clock: () => clock,
        signal,
      },
    );
  } finally {
    journal.close();
  }
}

const lockRuns = (): unknown[] => platform.rows("ingestion_runs").filter(({ feed }) => feed === INGEST_LOCK_FEED_NAME);
const journalText = (): string =>
  readFileSync(
    join(
      folder,
      readdirSync(folder).find((name) => name.endsWith(".jsonl"))!,
    ),
    "utf8",
  );

test("the backfill fetches each pair's candles in one API call with a batch limit, and stops once the coverage window is filled", async () => {
  const results = await run();
  expect(results).toEqual([
    expect.objectContaining({ pair: "BTC-USDT", outcome: "covered", calls: 1 }),
    expect.objectContaining({ pair: "ETH-USDT", outcome: "covered", calls: 1 }),
  ]);
  expect(platform.calls).toEqual(SCOPE.pairs.map((pair) => ({ pairs: [pair], intervals: ["1m"], max_batches: 1 })));
  expect(platform.rows("bingx_candles").filter(({ pair }) => pair === "ETH-USDT")).toHaveLength(2 * ROWS_AT_ONCE);
  expect(results[0].rows).toBeGreaterThan(ROWS_AT_ONCE);
});

test.each(["cut", "gateway-timeout"] as const)(
  "if a backfill request's response is lost (%s), its outcome is read from the app's ingestion runs and it is not resent",
  async (network) => {
    platform.network.push(network);
    const [btc] = await run();
    expect(btc).toMatchObject({ outcome: "covered", calls: 1 });
    expect(btc.rows).toBeGreaterThan(ROWS_AT_ONCE);
    expect(platform.calls.map(({ pairs }) => pairs[0])).toEqual(["BTC-USDT", "ETH-USDT"]);
    expect(lockRuns()).toHaveLength(2);
  },
);

test("if a backfill request never reaches the API, that pair fails, the other pairs continue, and the next run retries it", async () => {
  platform.network.push("swallowed");
  expect(await run()).toEqual([
    expect.objectContaining({ pair: "BTC-USDT", outcome: "failed", calls: 1, rows: 0 }),
    expect.objectContaining({ pair: "ETH-USDT", outcome: "covered" }),
  ]);
  expect(await run()).toEqual([
    expect.objectContaining({ pair: "BTC-USDT", outcome: "covered" }),
    expect.objectContaining({ pair: "ETH-USDT", outcome: "covered" }),
  ]);
  expect(said).toContainEqual(expect.stringMatching(/\.jsonl: 1 of 2 /));
  expect(platform.calls.map(({ pairs }) => pairs[0])).toEqual(["ETH-USDT", "BTC-USDT"]);
});

test("after a backfill is aborted during an API request, the next run looks up that request's outcome before it sends another", async () => {
  const stop = new AbortController();
  const data = createConvexMarketDataReader(createConvexQueryClient(platform.convex, undefined, Duration.ms(1)));
  const running = run({ signal: stop.signal });
  while (platform.calls.length === 0) await setImmediate();
  stop.abort();
  await expect(running).rejects.toThrow(expect.objectContaining({ name: "AbortError" }));
  expect(journalText().trim().split("\n").at(-1)).toMatch(/"event":"calling","pair":"BTC-USDT"/);
  await run({ data });
  const outcomes = journalText()
    .trim()
    .split("\n")
    .map((line) => JSON.parse(line) as Record<string, unknown>)
    .filter(({ event }) => event === "called")
    .map(({ pair, outcome }) => `${String(pair)} ${String(outcome)}`);
  expect(outcomes[0]).toBe("BTC-USDT succeeded");
});

test("the backfill waits while the app's scheduled ingestion holds the ingestion lock, and sends its request once it is free", async () => {
  await platform.store.call("ingestion_runs:startIfIdle", {
    source_type: "bingx",
    source_id: null,
    feed: INGEST_LOCK_FEED_NAME,
    trigger: "schedule",
  });
  const [{ id }] = platform.rows("ingestion_runs");
  const onWait = () =>
    platform.store.call("ingestion_runs:complete", {
      id,
      status: "succeeded",
      new_count: 0,
      updated_count: 0,
      error_count: 0,
    });
  expect(await run({ pairs: ["BTC-USDT"], onWait })).toMatchObject([{ outcome: "covered", calls: 1 }]);
  expect(said[0]).toContain(`(run ${String(id)}, schedule)`);
});

describe("a backfill that competes with a worker that holds the ingestion lock most of the time", () => {
  const pairs = ["BTC-USDT"];
  const manualRuns = (): unknown[] =>
    platform
      .rows("ingestion_runs")
      .filter(({ feed, trigger }) => feed === INGEST_LOCK_FEED_NAME && trigger === "manual");

  test("sends its request in the gap between two worker polls, even if reading the database's clock takes much of that gap", async () => {
    const worker = new ScheduledWorkerDouble(platform.store, Duration.seconds(4), Duration.seconds(3));
    await worker.advance(Duration.seconds(4));
    const data = createConvexMarketDataReader(createConvexQueryClient(platform.convex));
    const slowNow = (): Promise<number> => worker.advance(Duration.ms(750)).then(data.now);
    const results = await run({ data: { ...data, now: slowNow }, onWait: (time) => worker.advance(time) });
    expect(results).toMatchObject([{ outcome: "covered" }, { outcome: "covered" }]);
    expect(platform.calls).toHaveLength(2);
  });

  /** The worker starts a cycle of one second just before each of the first `count` calls. */
  function loseRaces(count: number): Pick<Circumstances, "onCall" | "onWait"> {
    const worker = new ScheduledWorkerDouble(platform.store, Duration.hours(24), Duration.seconds(1));
    return {
      onCall: async () => platform.calls.length < count && worker.tick(),
      onWait: (time) => worker.advance(time),
    };
  }

  test("keeps retrying after the worker takes the lock first 25 times, and counts only the successful request", async () => {
    expect(await run({ pairs, ...loseRaces(25) })).toMatchObject([{ outcome: "covered", calls: 1 }]);
    expect(platform.calls).toHaveLength(26);
    expect(manualRuns()).toHaveLength(1);
  });

  test("resends a request that the API skipped because the lock was held, even if the API's response was lost", async () => {
    platform.network.push("cut");
    const { onCall, onWait } = loseRaces(1);
    // The worker's cycle lasts until the API has answered the call.
    const answered = (): boolean => platform.rows("ops_audit_events").length > 0;
    const results = await run({ pairs, onCall, onWait: async (time) => answered() && onWait!(time) });
    expect(results).toMatchObject([{ outcome: "covered", calls: 1 }]);
    expect(platform.calls).toHaveLength(2);
    expect(manualRuns()).toHaveLength(1);
  });

  test("keeps waiting through back-to-back worker polls, even for longer than the ingestion run timeout", async () => {
    const worker = new ScheduledWorkerDouble(platform.store, Duration.seconds(4), Duration.seconds(4));
    await worker.tick();
    const onWait = (time: Duration): Promise<void> => {
      if (lockRuns().length === 8) worker.stop();
      return worker.advance(time);
    };
    expect(await run({ pairs, onWait, runTimeout: Duration.seconds(20) })).toMatchObject([{ outcome: "covered" }]);
    expect(platform.calls).toHaveLength(1);
  });

  test("marks the pair as failed once both the retry limit and the ingestion run timeout are exceeded", async () => {
    const results = await run({ pairs, ...loseRaces(Infinity), runTimeout: Duration.minutes(1) });
    expect(results).toMatchObject([{ outcome: "failed", rows: 0 }]);
    expect(platform.calls).toHaveLength(21);
  });
});

test("the backfill fails and names the blocking ingestion run if that run never releases the ingestion lock", async () => {
  await platform.store.call("ingestion_runs:startIfIdle", {
    source_type: "bingx",
    source_id: null,
    feed: INGEST_LOCK_FEED_NAME,
    trigger: "schedule",
  });
  await expect(run({ runTimeout: Duration.seconds(20) })).rejects.toThrow(
    problem("ingest-busy", { run: platform.rows("ingestion_runs")[0].id }),
  );
  expect(platform.calls).toEqual([]);
});

test("a failure in the app is reported with its reason, and is not retried automatically", async () => {
  const away = platform.store.call.bind(platform.store);
  jest.spyOn(platform.store, "call").mockImplementation(async (path, args) => {
    if (path === "bingx_candles:upsertBatch") throw new Error("Convex is full");
    return away(path, args);
  });
  expect(await run({ pairs: ["BTC-USDT"] })).toEqual([
    expect.objectContaining({ outcome: "failed", note: expect.stringContaining("Convex is full") }),
  ]);
  expect(platform.calls).toHaveLength(1);
});

test("the backfill fails after its first request if the API writes to a different Convex database than the backfill reads", async () => {
  const elsewhere = await startPlatform({ otherStore: new MemoryStore() });
  try {
    await expect(run({ on: elsewhere })).rejects.toThrow(DatabaseMismatchError);
    expect(elsewhere.calls).toHaveLength(1);
  } finally {
    await elsewhere.close();
  }
});

test("a wrong API token ends the backfill at once, and leaves no pending request in its journal for the next run", async () => {
  await expect(run({ token: "wrong" })).rejects.toThrow(problem("backfill-refused", { status: 401 }));
  await run();
  expect(said).toEqual([expect.stringMatching(/\.jsonl: 0 of 2 /)]);
});

test("the backfill fails with an api-unreached error that names the address if it cannot connect to the API", async () => {
  const gone = await startPlatform();
  await gone.close();
  await expect(run({ on: { ...platform, api: gone.api } })).rejects.toThrow(
    problem("api-unreached", { address: gone.api }),
  );
});

test("a pair that the app rejects does not affect the other pairs", async () => {
  expect(await run({ pairs: ["DOGE-USDT", "BTC-USDT"] })).toMatchObject([
    { outcome: "refused", note: expect.stringMatching(/DOGE-USDT \(400\)/) },
    { outcome: "covered" },
  ]);
});

test("reports the incomplete intervals when the exchange has no more data or the call limit is reached", async () => {
  const long = { ...settings, history: Duration.days(30) };
  Object.assign(settings, { history: long.history });
  try {
    // The first call fetches all 200 minutes. The second fetches nothing, unless a minute ended between the calls.
    platform.listedAt = Date.now() - 200 * 60_000;
    const exhausted = await run({ pairs: ["BTC-USDT"] });
    expect(exhausted).toMatchObject([{ outcome: "exhausted", note: expect.stringMatching(/ 1m$/) }]);
    expect([2, 3]).toContain(exhausted[0].calls);
    expect(await run({ pairs: ["ETH-USDT"], maxCalls: 1 })).toMatchObject([
      {
        outcome: "calls-used-up",
        calls: 1,
        note: expect.stringMatching(/^1m .* 720h; .*--max-calls/),
      },
    ]);
  } finally {
    Object.assign(settings, { history: Duration.hours(2) });
  }
});

test("a second concurrent backfill is refused, and a dead process's lock is taken over", () => {
  writeFileSync(join(folder, "running.pid"), "1");
  expect(() => openJournal(folder, SCOPE)).toThrow(/\(PID 1\)/);
  writeFileSync(join(folder, "running.pid"), "999999999");
  openJournal(folder, SCOPE).close();
});

test("a backfill journal is not resumed if its run has ended, had different options, or is more than a day old", () => {
  const first = openJournal(folder, SCOPE, { now: () => new Date("2026-01-01T00:00:00Z") });
  first.write({ event: "pair", result: { pair: "BTC-USDT", outcome: "covered", calls: 1, rows: 5 } });
  first.close();
  const at = (text: string) => ({ now: () => new Date(text) });
  const again = openJournal(folder, SCOPE, at("2026-01-01T05:00:00Z"));
  expect([again.path, again.resumed, again.state.done]).toEqual([
    first.path,
    true,
    [expect.objectContaining({ pair: "BTC-USDT" })],
  ]);
  // A line that was cut off by a kill.
  writeFileSync(again.path, `${readFileSync(again.path, "utf8")}{"event":"pair","res`);
  again.close();
  const torn = openJournal(folder, SCOPE, at("2026-01-01T05:00:00Z"));
  torn.write({ event: "ended", at: "2026-01-01T06:00:00Z" });
  torn.close();
  for (const [scope, time] of [
    [SCOPE, "2026-01-01T07:00:00Z"],
    [{ ...SCOPE, maxBatches: 2 }, "2026-01-01T07:00:01Z"],
    [{ ...SCOPE, side: "legacy" }, "2026-01-03T00:00:00Z"],
  ] as const) {
    const other = openJournal(folder, scope, at(time));
    expect(other.resumed).toBe(false);
    other.close();
  }
  const old = openJournal(folder, { ...SCOPE, maxBatches: 2 }, at("2026-01-02T08:00:00Z"));
  expect(old.resumed).toBe(false);
  old.close();
});
