/** Backfills market data through the app's own ingestion, and verifies it in the tables. */
import { kvPaths } from "../../contracts/kv";
import { request } from "../../scripts/systems/http";
import { SERVED_BY_HEADER } from "../../constructs/gateway/haproxy";
import type { CoverageReport } from "../../scripts/data/backfill/report";
import { describeUnless } from "../systems/terraform/support/terraform";
import { requestConsul, environment, eventually, gvfxData, dataTestsMissing, namespace } from "./support/lab-fixture";

const PAIRS = [...environment.markets.gold, ...environment.markets.crypto];
const FEEDS = 7;
const GATEWAYS = ["http://127.0.0.1:18787", "http://127.0.0.1:28787"];
const TRAFFIC = `/v1/kv/${kvPaths(namespace).traffic}`;

/** Returns a command's JSON output, whatever its verdict. Throws its messages if there is no output. */
async function json<T>(...args: string[]): Promise<T> {
  const { output, said } = await gvfxData([...args, "--json"], [0, 1, 2]);
  if (output.trim() === "") throw new Error(said);
  return JSON.parse(output) as T;
}

describeUnless(dataTestsMissing(), "backfill and coverage", () => {
  let traffic: string;

  beforeAll(async () => {
    traffic = (await requestConsul(`${TRAFFIC}?raw`)).text;
    // Legacy's API ingests into its own Convex: the backfill must reach Nomad's in spite of the switch.
    await requestConsul(TRAFFIC, { method: "PUT", body: "legacy" });
    await eventually(30, async () => {
      for (const gateway of GATEWAYS)
        expect((await request(`${gateway}/health`)).headers[SERVED_BY_HEADER]).not.toBe("nomad");
    });
  }, 60_000);
  afterAll(async () => void (await requestConsul(TRAFFIC, { method: "PUT", body: traffic })));

  test("gvfx data backfill reports every configured crypto and gold pair as covered", async () => {
    const { backfill } = await json<{
      backfill: readonly { readonly pair: string; readonly outcome: string; readonly calls: number }[];
    }>("backfill", "--gold", "--fresh");
    expect(backfill.map(({ pair, outcome }) => [pair, outcome])).toEqual(backfill.map(({ pair }) => [pair, "covered"]));
    expect(backfill.map(({ pair }) => pair).sort()).toEqual([...PAIRS].sort());
  }, 420_000);

  test("gvfx data coverage passes, and finds rows in every market data feed of every pair", async () => {
    const report = await json<CoverageReport>("coverage", "--gold", "--wait", "4m");
    expect(
      report.cells.flatMap(({ pair, feed, reasons }) => reasons.map((reason) => `${pair} ${feed}: ${reason}`)),
    ).toEqual([]);
    expect(report.verdict).toBe("pass");
    expect(report.cells).toHaveLength(PAIRS.length * FEEDS);
    for (const { series } of report.cells) for (const { rows } of series) expect(rows).toBeGreaterThan(0);
  }, 300_000);
});
