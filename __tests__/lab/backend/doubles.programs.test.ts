/** The doubles' images together: ingestion, orders, faults, as Nomad would run them. */
import {
  findDuplicateRows,
  findIngestionGaps,
  countMissingTrades,
  findIngestionOverlaps,
  type IngestionRun,
} from "../../../lab/doubles/backend/ingestion-faults";
import { TABLE_NAME_BY_FEED, type Feed } from "../../../contracts/markets";
import { APP_TRADING_STATE_SQL } from "../../../contracts/positions";
import { describeUnless } from "../../systems/terraform/support/terraform";
import { buildLabImage, docker, Engine, imagesMissing, POSTGRES } from "./support/engine";
import { eventually } from "../../support/wait";

const TOKEN = "a-token-of-this-test";
const ENV = {
  CONVEX_URL: "http://convex:3210",
  TIMESCALE_URL: "postgres://app@postgres/app",
  DISABLE_TEST_DATA_IN_DB: "true",
  BINGX_BASE_URL: "http://exchange:8080",
  BINGX_API_KEY: "key",
  BINGX_SECRET_KEY: "secret",
  RL_SERVICE_URL: "http://rl-service:9101",
};
const WORKER_COMMAND = ["bun", "run", "src/jobs/worker.ts"];
const CRASHING = { tag: "doubles-test-crash", buildArgs: { LAB_FAULT: "crash", LAB_VERSION: "2" } };

async function json<T>(url: string, init: RequestInit = {}): Promise<T> {
  const response = await fetch(url, {
    ...init,
    headers: { authorization: `Bearer ${TOKEN}`, ...init.headers },
    signal: AbortSignal.timeout(20_000),
  });
  const text = await response.text();
  if (!response.ok) throw new Error(`${url} answered ${response.status}: ${text.slice(0, 300)}`);
  return JSON.parse(text) as T;
}

describeUnless(imagesMissing(), "the doubles' images", () => {
  const engine = new Engine();
  let exchange: string;
  let convex: string;
  let api: string;
  const backend = "gvfx-lab/backend:lab";

  const startWorker = (name: string) =>
    engine.start(name, backend, {
      env: { ...ENV, BINGX_WS_URL: "ws://exchange:8080/ws", METRICS_PORT: "9464" },
      port: 9464,
      command: WORKER_COMMAND,
    });
  const startApi = (name: string, env: Record<string, string> = {}) =>
    engine.start(name, backend, { env: { ...ENV, API_TOKEN: TOKEN, ...env }, port: 8787 });

  const call = async <T>(kind: "query" | "mutation", path: string, args: object): Promise<T> =>
    (
      await json<{ value: T }>(`${convex}/api/${kind}`, {
        method: "POST",
        body: JSON.stringify({ path, args, format: "json" }),
        headers: { "content-type": "application/json" },
      })
    ).value;
  const table = async <T>(name: string): Promise<T[]> =>
    (await call<{ data: T[] }>("query", "data:query", { table: name, filters: [] })).data;
  const runs = async (): Promise<IngestionRun[]> =>
    (await table<IngestionRun>("ingestion_runs")).filter((run) => run.source_id === "worker");

  beforeAll(async () => {
    await buildLabImage("exchange");
    await buildLabImage("backend");
    await engine.open();
    exchange = await engine.start("exchange", "gvfx-lab/exchange:lab", {
      env: { EXCHANGE_API_KEY: ENV.BINGX_API_KEY, EXCHANGE_SECRET_KEY: ENV.BINGX_SECRET_KEY, EXCHANGE_LENIENT: "true" },
      port: 8080,
    });
    convex = await engine.start("convex", "gvfx-lab/convex:lab", {
      env: { INSTANCE_NAME: "doubles", INSTANCE_SECRET: "ab".repeat(32) },
      port: 3210,
    });
    api = await startApi("api");
    await startWorker("worker-a");
    await eventually(60, async () => json(`${api}/health`));
  }, 180_000);
  afterAll(() => engine.close(), 60_000);

  test("the worker double stores market data for every pair and feed, using both REST and the exchange's WebSocket stream", async () => {
    await eventually(60, async () => {
      for (const feed of Object.keys(TABLE_NAME_BY_FEED) as Feed[])
        expect([
          feed,
          new Set((await table<{ pair: string }>(TABLE_NAME_BY_FEED[feed])).map((row) => row.pair)).size,
        ]).toEqual([feed, 8]);
    });
    expect((await json<{ connections: unknown[] }>(`${exchange}/lab/connections`)).connections).toHaveLength(1);
    await eventually(30, async () => {
      const sources = (
        await json<{ source_type: string; last_seen_at: string | null; status: string }[]>(`${api}/data-sources/status`)
      ).filter(({ source_type }) => source_type.startsWith("bingx_"));
      expect(sources.map(({ last_seen_at, status }) => [last_seen_at !== null, status])).toEqual(
        Array(8 * 8).fill([true, "ok"]),
      );
    });
  }, 100_000);

  test("the exchange receives an order once, under the client order id that the API returned", async () => {
    const decided = await json<{ clientOrderId: string }>(`${api}/agents/gold-rl-agent/runs/r/decisions`, {
      method: "POST",
      body: JSON.stringify({ market: { candles: [], lastPrice: 1 } }),
      headers: { "x-request-id": "doubles-order" },
    });
    expect(await json(`${exchange}/lab/orders`)).toMatchObject({
      received: 1,
      duplicates: [],
      byClientOrderId: { [decided.clientOrderId]: 1 },
    });
    expect(await json(`${exchange}/lab/echo?prefix=doubles-order`)).toMatchObject({ received: 1, duplicates: [] });
  });

  test("an API that starts before Postgres creates its trading tables by itself, and its positions match the exchange's", async () => {
    await json(`${exchange}/lab/account`, { method: "PUT", body: '{"positions":[]}' });
    const trader = await startApi("api-postgres", { TIMESCALE_RL_OPS_ENABLED: "true" });
    await engine.start("postgres", POSTGRES, {
      env: { POSTGRES_USER: "app", POSTGRES_HOST_AUTH_METHOD: "trust" },
      port: 5432,
    });
    const readBooks = async () =>
      JSON.parse(await engine.exec("postgres", "psql", "-U", "app", "-XAtc", APP_TRADING_STATE_SQL));
    await eventually(60, async () => expect(await readBooks()).toEqual({ isLive: false, positions: [], orders: [] }));

    const post = <T>(path: string, body: object) =>
      json<T>(trader + path, { method: "POST", body: JSON.stringify(body) });
    const run = await post<{ id: string }>("/agents/a/start", { mode: "live", pair: "BTC-USDT" });
    const { trade } = await post<{ trade: { id: string } }>(`/agents/a/runs/${run.id}/decisions`, {
      market: { candles: [] },
    });
    await post(`/trades/${trade.id}/close`, { quantity: 0.25 });
    const positions = [{ symbol: "BTC-USDT", side: "long", size: 0.75 }];
    expect(await readBooks()).toEqual({ isLive: true, positions, orders: [] });
    expect(await json(`${exchange}/lab/account`)).toMatchObject({ positions });
    expect(await post("/agents/a/stop", {})).toMatchObject({ id: run.id, status: "stopped" });
  }, 100_000);

  test("a request id that two API instances receive counts as a duplicate, even after the first instance has stopped", async () => {
    const second = await startApi("api-2");
    await eventually(30, async () => json(`${second}/health`));
    const echo = (base: string) =>
      json(`${base}/lab/echo`, { method: "POST", body: JSON.stringify({ id: "doubles-echo" }) });
    await echo(api);
    await engine.kill("api", "SIGTERM");
    // There is no signal handler, so the process exits at once.
    expect(await engine.exitCode("api")).toBe(143);
    expect(await echo(second)).toMatchObject({ count: 2, here: 1 });
    api = second;
  });

  test("when a killed worker is replaced, the ingestion runs show a gap but no overlap, and no trade is missing", async () => {
    await engine.kill("worker-a", "SIGKILL");
    await new Promise((done) => setTimeout(done, 5_000));
    // Ends the running runs, as the lease program does for the next holder.
    for (const { id } of (await runs()).filter(({ status }) => status === "running"))
      await call("mutation", "ingestion_runs:complete", {
        id,
        status: "abandoned",
        new_count: 0,
        updated_count: 0,
        error_count: 0,
      });
    await startWorker("worker-b");
    await eventually(60, async () => {
      const now = await runs();
      expect(new Set(now.map((run) => run.instance)).size).toBe(2);
      expect(findIngestionGaps(now, 4_000).filter(({ where }) => where === "between")).toHaveLength(7);
    });
    expect(findIngestionOverlaps(await runs())).toEqual([]);
    await eventually(40, async () => {
      const missing = Object.values(
        countMissingTrades(await table<{ pair: string; trade_id: string }>(TABLE_NAME_BY_FEED.trades)),
      );
      expect(missing).toEqual(Array(8).fill(0));
    });
  }, 130_000);

  test("two workers running at once are detected as overlapping in every feed, and write duplicate order book snapshots", async () => {
    await startWorker("worker-c");
    await eventually(60, async () => {
      expect(new Set(findIngestionOverlaps(await runs()).map(({ series }) => series.split("/")[2]))).toEqual(
        new Set(Object.keys(TABLE_NAME_BY_FEED)),
      );
      expect(
        findDuplicateRows(await table<{ pair: string; captured_at: string }>(TABLE_NAME_BY_FEED.orderbook), [
          "pair",
          "captured_at",
        ]).length,
      ).toBeGreaterThan(0);
    });
    await engine.kill("worker-c", "SIGTERM");
    expect(await engine.exitCode("worker-c")).toBe(143);
  });

  test("invalid environment variables end the process with status 1, and the log names every key but no value", async () => {
    await engine.start("wrong", backend, { env: { BINGX_BASE_URL: "hunter2", API_TOKEN: TOKEN } });
    expect(await engine.exitCode("wrong")).toBe(1);
    const said = await engine.logs("wrong");
    for (const key of ["CONVEX_URL", "TIMESCALE_URL", "BINGX_BASE_URL", "DISABLE_TEST_DATA_IN_DB"])
      expect(said).toContain(key);
    expect(said).not.toMatch(new RegExp(`hunter2|${TOKEN}`));
  });

  test("an image built with LAB_FAULT=crash logs its own version, and exits with status 1", async () => {
    const image = await buildLabImage("backend", CRASHING);
    try {
      await engine.start("crash", image, { env: { ...ENV, API_TOKEN: TOKEN } });
      expect(await engine.exitCode("crash")).toBe(1);
      expect(await engine.logs("crash")).toMatch(/version 2.*LAB_FAULT=crash[^]*ends on purpose/);
    } finally {
      await docker(
        "rm",
        "--force",
        ...(await docker("ps", "--all", "--quiet", "--filter", `ancestor=${image}`)).split("\n").filter(Boolean),
      );
      await docker("rmi", image);
    }
  }, 120_000);

  test("/health always fails with LAB_FAULT=unhealthy, and fails every second time after a healthy start with LAB_FAULT=half", async () => {
    const [unhealthy, half] = [
      await startApi("unhealthy", { LAB_FAULT: "unhealthy" }),
      await startApi("half", { LAB_FAULT: "half" }),
    ];
    const status = async (url: string): Promise<number> => (await fetch(`${url}/health`)).status;
    await eventually(20, async () => expect(await status(unhealthy)).toBe(503));
    await eventually(20, async () => expect(await status(half)).toBe(200));
    await eventually(40, async () => expect(await status(half)).toBe(500));
    expect([await status(half), await status(half), await status(half), await status(half)].sort()).toEqual([
      200, 200, 500, 500,
    ]);
  });
});
