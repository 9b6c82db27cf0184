/**
 * Sets the thresholds in a real Postgres. The table and the status route's logic are those of the lab's backend double.
 */
import { execFileSync } from "node:child_process";
import { chmodSync, existsSync, mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { loadMarketDataSourceStatuses } from "../../lab/doubles/backend/source-status";
import { upsertRows, type BackendStore } from "../../lab/doubles/backend/store";
import { PostgresTradingStore } from "../../lab/doubles/backend/trading-store";
import type { SqlExecutor } from "../../lab/doubles/convex/store/sql";
import { createFreshnessThresholds, describeThresholds } from "../../migration/systems/thresholds";

const versions = existsSync("/usr/lib/postgresql") ? readdirSync("/usr/lib/postgresql") : [];
const programs = [
  ...(process.env.PATH ?? "").split(":"),
  ...versions.map((version) => `/usr/lib/postgresql/${version}/bin`),
].find((folder) => existsSync(join(folder, "initdb")));

const SOURCES = ["bingx_funding", "bingx_open_interest", "bingx_index_price", "bingx_trades"];
const INGESTED = ["BTC-USDT", "O'DD-USDT", "NEW-USDT"];

(programs ? describe : describe.skip)("the app's freshness thresholds", () => {
  let folder: string;
  /** Postgres refuses to run as root. */
  const asOwner = (program: string, ...args: string[]): void => {
    const wrapper = process.getuid?.() === 0 ? ["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups"] : [];
    const [first, ...rest] = [...wrapper, join(programs!, program), "-D", join(folder, "data"), ...args];
    execFileSync(first, rest, { stdio: "ignore", cwd: folder, env: { PATH: process.env.PATH, LC_ALL: "C" } });
  };
  const query = async (input: string): Promise<string[]> =>
    execFileSync("psql", ["-XAtq", "-vON_ERROR_STOP=1", "-Upostgres", "-h", folder], { input })
      .toString()
      .split("\n")
      .filter(Boolean);
  const sql = {
    all: async (text: string, values: readonly string[] = []) =>
      (await query(text.replace(/\$(\d)/g, (_, at) => `$v$${values[at - 1]}$v$`))).map((json) => ({ json })),
  } as SqlExecutor;
  // The app has seen every feed, except those of NEW-USDT.
  const seen = ["Gold-USDT", ...INGESTED.slice(0, 2)].flatMap((pair) =>
    SOURCES.map((source_type) => ({ pair, source_type, last_seen_at: new Date(0).toISOString() })),
  );
  const store = new PostgresTradingStore({ query: async () => ({ data: seen }) } as unknown as BackendStore, sql);
  const readApp = () => loadMarketDataSourceStatuses(store, ["Gold-USDT", ...INGESTED], 0);
  const thresholds = createFreshnessThresholds(readApp, { address: "test", query }, INGESTED);
  const setByOperator = (pair: string, source_type: string, enabled: boolean, freshness_threshold_seconds: number) =>
    upsertRows(
      store,
      "data_source_configs",
      [{ pair, source_type, enabled, freshness_threshold_seconds }],
      ["pair", "source_type"],
    );

  beforeAll(() => {
    folder = mkdtempSync(join(tmpdir(), "gvfx-pg-"));
    chmodSync(folder, 0o777);
    asOwner("initdb", "-U", "postgres", "-A", "trust", "--no-sync");
    asOwner("pg_ctl", "-w", "-o", `-k ${folder} -c listen_addresses= -c fsync=off`, "start");
  }, 60_000);
  afterAll(() => {
    asOwner("pg_ctl", "-m", "immediate", "stop");
    rmSync(folder, { recursive: true, force: true });
  });

  test("only seen feeds of ingested pairs without a row are set, even if the operator stores one meanwhile", async () => {
    await setByOperator("BTC-USDT", "bingx_trades", true, 90);
    await setByOperator("BTC-USDT", "bingx_trades", false, 120);
    const planned = await thresholds.read();
    expect(describeThresholds(planned).slice(-3)).toEqual([
      "bingx_trades: keeps its stored 120 s (300 s is advised), for BTC-USDT",
      "bingx_trades: 120 s -> 300 s, for O'DD-USDT",
      "bingx_trades: keeps 120 s until the app has seen the feed, for NEW-USDT",
    ]);
    await setByOperator("BTC-USDT", "bingx_funding", true, 7);
    await thresholds.store(planned.filter(({ state }) => state === "default"));
    expect(
      await query(
        "SELECT pair, source_type, enabled, freshness_threshold_seconds FROM data_source_configs ORDER BY 1, 2",
      ),
    ).toEqual([
      "BTC-USDT|bingx_funding|t|7",
      "BTC-USDT|bingx_index_price|t|300",
      "BTC-USDT|bingx_open_interest|t|300",
      "BTC-USDT|bingx_trades|f|120",
      "O'DD-USDT|bingx_funding|t|29400",
      "O'DD-USDT|bingx_index_price|t|300",
      "O'DD-USDT|bingx_open_interest|t|300",
      "O'DD-USDT|bingx_trades|t|300",
    ]);
    expect((await thresholds.read()).filter(({ state }) => state === "default")).toEqual([]);
    expect((await readApp()).filter(({ status }) => status !== "ok")).toEqual([]);
  }, 60_000);
});
