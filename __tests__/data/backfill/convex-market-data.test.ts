import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import fc from "../../support/properties";
import { Duration } from "../../../contracts/units";
import { createConvexQueryClient, QueryFailed, type ConvexQueryClient } from "../../../scripts/systems/convex/queries";
import { createConvexMarketDataReader } from "../../../scripts/data/backfill/convex-market-data";
import { problem } from "../../command/support/problem";

const BEGIN = Date.parse("2026-01-01T00:00:00Z");
const iso = (ms: number): string => new Date(ms).toISOString();
type Args = Record<string, unknown> & { readonly start?: string; readonly limit: number };

function calls(
  query: (path: string, args: Args, adminKey: string | undefined) => unknown,
): ConvexQueryClient & { readonly requested: string[] } {
  const requested: string[] = [];
  return {
    requested,
    address: "http://convex.test",
    clockAhead: async () => 0,
    query: async (path, args, { adminKey } = {}) => {
      requested.push(path);
      return query(path, args as Args, adminKey);
    },
  };
}

describe("paginated reads of market data from Convex", () => {
  const offsets = fc.array(fc.integer({ min: -50, max: 500 }), { maxLength: 120 });

  test("returns every candle since the window's start exactly once, for any page size", async () => {
    await fc.assert(
      fc.asyncProperty(offsets, fc.integer({ min: 2, max: 30 }), async (minutes, rowsAtOnce) => {
        const opens = [...new Set(minutes)].sort((a, b) => a - b).map((minute) => BEGIN + minute * 60_000);
        const convex = calls((_, { start, limit }) =>
          opens
            .map(iso)
            .filter((time) => time >= start!)
            .slice(0, limit),
        );
        expect(
          await createConvexMarketDataReader(convex, undefined, rowsAtOnce).openTimes("BTC-USDT", "1m", BEGIN),
        ).toEqual(opens.filter((open) => open >= BEGIN));
      }),
    );
  });

  test("returns every row of a non-candle feed (the ticker) since the window's start exactly once, for any page size", async () => {
    await fc.assert(
      fc.asyncProperty(offsets, fc.integer({ min: 2, max: 30 }), async (seconds, rowsAtOnce) => {
        const times = [...new Set(seconds)].sort((a, b) => a - b).map((second) => BEGIN + second * 1_000);
        const convex = calls((_, { start, limit }) =>
          times
            .map(iso)
            .filter((time) => time >= start!)
            .slice(0, limit)
            .map((captured_at) => ({ captured_at, pair: "BTC-USDT" })),
        );
        expect(
          await createConvexMarketDataReader(convex, undefined, rowsAtOnce).times("ticker", "BTC-USDT", BEGIN),
        ).toEqual(times.filter((time) => time >= BEGIN));
      }),
    );
  });

  test("rows that all have the same time cause an error instead of a loop or lost rows", async () => {
    const convex = calls(() => [iso(BEGIN), iso(BEGIN), iso(BEGIN)]);
    await expect(createConvexMarketDataReader(convex, undefined, 3).openTimes("BTC-USDT", "1m", BEGIN)).rejects.toThrow(
      problem("rows-of-one-time", { time: "2026-01-01T00:00:00.000Z" }),
    );
  });
});

test("a row without a time causes an error instead of being ignored", async () => {
  await expect(
    createConvexMarketDataReader(calls(() => [{ captured_at: null }])).times("ticker", "BTC-USDT", BEGIN),
  ).rejects.toThrow(problem("no-time", { table: "bingx_tickers", field: "captured_at" }));
});

describe("a table that is too large for the app's own query", () => {
  const rows = Array.from({ length: 1_200 }, (_, i) => ({
    pair: i % 2 === 0 ? "BTC-USDT" : "ETH-USDT",
    executed_at: iso(BEGIN + i * 100 - 60_000),
    _creationTime: BEGIN + i * 100 - 59_000,
  })).reverse();
  const large = () =>
    calls((path, args, adminKey) => {
      if (path === "data:query")
        throw new QueryFailed(path, "Too many documents read in a single function execution (limit: 32000)");
      expect([path, adminKey, args.table, args.order]).toEqual([
        "_system/cli/tableData:default",
        "nomad|01aa",
        "bingx_trades",
        "desc",
      ]);
      const { cursor, numItems } = args.paginationOpts as { cursor: string | null; numItems: number };
      const from = Number(cursor ?? "0");
      return {
        page: rows.slice(from, from + numItems),
        isDone: from + numItems >= rows.length,
        continueCursor: String(from + numItems),
      };
    });

  test("is read newest first through Convex's admin table listing instead, in one pass for all pairs", async () => {
    const convex = large();
    const data = createConvexMarketDataReader(convex, async () => "nomad|01aa");
    const from = BEGIN + 30_000;
    const [btc, eth] = [await data.times("trades", "BTC-USDT", from), await data.times("trades", "ETH-USDT", from)];
    expect(btc).toEqual(
      rows
        .filter(({ pair, executed_at }) => pair === "BTC-USDT" && Date.parse(executed_at) >= from)
        .map(({ executed_at }) => Date.parse(executed_at))
        .reverse(),
    );
    expect(btc.length + eth.length).toBe(300);
    // One page of 500 rows covers the whole window. The second pair needs no request, and the refused query is not
    // retried.
    expect(convex.requested).toEqual(["data:query", "_system/cli/tableData:default"]);
  });

  test("causes an error if the Convex admin key is unavailable, which names both the failed query and the missing credential", async () => {
    await expect(createConvexMarketDataReader(large()).times("trades", "BTC-USDT", BEGIN)).rejects.toThrow(QueryFailed);
    const data = createConvexMarketDataReader(large(), () => Promise.reject(new Error("VAULT_TOKEN is not set")));
    await expect(data.times("trades", "BTC-USDT", BEGIN)).rejects.toThrow(
      /data:query: Too many documents read.* VAULT_TOKEN is not set/,
    );
  });
});

test("lockRuns reads the app's ingestion runs from Convex with their status, times, row counts and errors", async () => {
  const run = {
    id: "1",
    trigger: "manual",
    status: "running",
    started_at: iso(BEGIN),
    finished_at: null,
    new_count: 3,
    updated_count: 4,
    error_summary: null,
  };
  const convex = calls((path, args) => {
    expect([path, args.feed, args.source_type]).toEqual(["ingestion_runs:list", "__bingx_cycle_lock__", "bingx"]);
    return {
      data: [run, { ...run, id: "2", status: "failed", finished_at: iso(BEGIN), error_summary: "timeout" }],
      count: null,
    };
  });
  expect(await createConvexMarketDataReader(convex).lockRuns()).toEqual([
    { id: "1", trigger: "manual", status: "running", startedAt: BEGIN, finished: false, rows: 7, error: undefined },
    {
      id: "2",
      trigger: "manual",
      status: "failed",
      startedAt: BEGIN,
      finished: true,
      finishedAt: BEGIN,
      rows: 7,
      error: "timeout",
    },
  ]);
});

describe("errors of the Convex query client", () => {
  const answers: { status: number; body: unknown }[] = [];
  const server = createServer((_, response) => {
    const { status, body } = answers.shift() ?? { status: 200, body: { status: "success", value: 1 } };
    response.writeHead(status).end(JSON.stringify(body));
  });
  let convex: ConvexQueryClient;
  beforeAll(async () => {
    await new Promise<void>((done) => server.listen(0, "127.0.0.1", done));
    convex = createConvexQueryClient(
      `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
      undefined,
      Duration.ms(1),
    );
  });
  afterAll(() => new Promise((done) => server.close(done)));

  test("a Convex query that gets HTTP 503, as during a restart, is attempted at most three times", async () => {
    answers.push({ status: 503, body: "" }, { status: 503, body: "" });
    expect(await convex.query("e2e:ping", {})).toBe(1);
    answers.push(...Array.from({ length: 3 }, () => ({ status: 503, body: "" })));
    await expect(convex.query("e2e:ping", {})).rejects.toThrow(expect.objectContaining({ status: 503 }));
    expect(answers).toEqual([]);
  });

  test("a Convex error response is reported with its reason and not retried, and a missing function adds a deployment hint", async () => {
    answers.push({
      status: 200,
      body: {
        status: "error",
        errorMessage:
          "[Request ID: 5f2c] Server Error\nCould not find public function for 'bingx_trades:latestTime'.\n  at handler",
      },
    });
    await expect(convex.query("bingx_trades:latestTime", {})).rejects.toThrow(
      /bingx_trades:latestTime: Could not find public function for 'bingx_trades:latestTime'\. \(.+\)$/,
    );
    expect(answers).toEqual([]);
  });
});
