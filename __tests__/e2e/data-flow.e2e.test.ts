/** The worker's ingestion and the API's orders, counted in the database and at the exchange. */
import { readFileSync } from "node:fs";
import {
  findDuplicateIngestionRuns,
  findIngestionGaps,
  findIngestionOverlaps,
} from "../../lab/doubles/backend/ingestion-faults";
import { TABLE_NAME_BY_FEED } from "../../contracts/markets";
import { JOBS } from "../../contracts/services";
import { kvPaths } from "../../contracts/kv";
import { request } from "../../scripts/systems/http";
import { run } from "../../scripts/systems/run";
import { describeUnless } from "../systems/terraform/support/terraform";
import { expectEqualBooks, flattenBooks } from "./support/exchange-account";
import {
  apiToken,
  requestApp,
  requestConsul,
  CONVEX,
  environment,
  eventually,
  gvfxLab,
  inTask,
  labMissing,
  namespace,
  query,
  runsSince,
} from "./support/lab-fixture";

const EXCHANGE = "http://127.0.0.1:18080";
const GATEWAY = "http://127.0.0.1:18787";

const trades = async (): Promise<number> => Number((await requestApp("SELECT count(*) FROM bingx_trades"))[0]);

describeUnless(labMissing(), "ingestion and orders", () => {
  test("every market data table has rows for every configured pair, with Gold-USDT stored as XAUTUSDT", async () => {
    const pairs = [...environment.markets.gold, ...environment.markets.crypto]
      .filter((pair) => pair !== "Gold-USDT")
      .sort();
    expect(pairs).toHaveLength(8);
    await eventually(60, async () => {
      for (const table of Object.values(TABLE_NAME_BY_FEED))
        expect([table, (await requestApp(`SELECT DISTINCT pair FROM ${table}`)).sort()]).toEqual([table, pairs]);
    });
  }, 90_000);

  test("a single worker does all ingestion: runs of a feed never overlap, none is recorded twice, and no gap exceeds 5 s", async () => {
    const since = new Date();
    await new Promise((done) => setTimeout(done, 35_000));
    const runs = await runsSince(since);
    expect(runs.length).toBeGreaterThan(7);
    expect(findIngestionOverlaps(runs)).toEqual([]);
    expect(findDuplicateIngestionRuns(runs)).toEqual([]);
    expect(findIngestionGaps(runs, 5_000)).toEqual([]);
    expect(new Set(runs.map((row) => row.instance)).size).toBe(1);
  }, 60_000);

  test.each(["restart", "kill"])(
    "%s of Convex under load loses no row, and ingestion continues",
    async (action) => {
      const ids = async () =>
        new Set(
          (
            await query<{ data: readonly { readonly id: string }[] }>("data:query", {
              table: "ingestion_runs",
              filters: [],
              select: ["id"],
            })
          ).data.map(({ id }) => id),
        );
      const [before, known] = [await ids(), await trades()];
      expect(before.size).toBeGreaterThan(0);
      await gvfxLab("break", action, JOBS.convex);
      await eventually(90, async () => expect((await ids()).size).toBeGreaterThan(before.size));
      const after = await ids();
      expect([...before].filter((id) => !after.has(id))).toEqual([]);
      expect(await trades()).toBeGreaterThan(known);
      await eventually(60, async () => void (await gvfxLab("status")));
    },
    180_000,
  );

  test("an order placed through the gateway reaches the exchange once, with a client order id", async () => {
    const { traffic } = kvPaths(namespace);
    await requestConsul(`/v1/kv/${traffic}`, { method: "PUT", body: "nomad" });
    await eventually(30, async () =>
      expect(JSON.parse((await request(`${GATEWAY}/health`)).text)).toMatchObject({
        status: "ok",
        version: expect.stringMatching(/^\d+$/),
      }),
    );
    const headers = { authorization: `Bearer ${await apiToken()}`, "content-type": "application/json" };
    const call = async (path: string, body: unknown) =>
      request(GATEWAY + path, { method: "POST", headers, body: JSON.stringify(body) });
    expect(
      (await request(`${GATEWAY}/agents/gold-agent/runs/e2e/decisions`, { method: "POST", body: "{}" })).status,
    ).toBe(401);
    const ids: string[] = [];
    for (let n = 0; n < 5; n++) {
      const answer = await call("/agents/gold-agent/runs/e2e/decisions", { market: { candles: [], lastPrice: 1 } });
      expect([answer.status, answer.text]).toEqual([expect.any(Number), expect.stringContaining("clientOrderId")]);
      ids.push(/"clientOrderId":"([^"]+)"/.exec(answer.text)![1]);
    }
    const orders = (await request(`${EXCHANGE}/lab/orders`)).text;
    for (const id of ids) expect(orders.split(`"${id}"`).length - 1).toBeGreaterThanOrEqual(1);
    expect((JSON.parse(orders) as { duplicates: unknown[] }).duplicates).toEqual([]);
    await expectEqualBooks();
    // A later data move replaces these trades.
    await flattenBooks();
  }, 90_000);

  test("the real convex CLI exports what the platform wrote, files included", async () => {
    const stored = await request(`${CONVEX}/api/action`, {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: JSON.stringify({
        path: "storage:storeTextFile",
        args: { content: "a model artefact", contentType: "text/plain", filename: "artefact.txt" },
        format: "json",
      }),
    });
    const { storageId } = (JSON.parse(stored.text) as { value: { storageId: string } }).value;
    const key = (await inTask(JOBS.convex, "convex", "./generate_admin_key.sh")).output.trim().split("\n").at(-1)!;
    const folder = (await run("mktemp", ["-d"])).output.trim();
    const { output } = await run(
      "npx",
      ["--no-install", "convex", "export", "--path", `${folder}/snapshot.zip`, "--include-file-storage"],
      { env: { CI: "1", CONVEX_SELF_HOSTED_URL: CONVEX, CONVEX_SELF_HOSTED_ADMIN_KEY: key } },
    );
    expect(output + readFileSync(`${folder}/snapshot.zip`).subarray(0, 2).toString()).toMatch(/PK$/);
    const names = (
      await run("python3", [
        "-c",
        "import sys, zipfile; print('\\n'.join(zipfile.ZipFile(sys.argv[1]).namelist()))",
        `${folder}/snapshot.zip`,
      ])
    ).output;
    expect(names).toContain("ingestion_runs/documents.jsonl");
    expect(names).toMatch(new RegExp(`^_storage/${storageId}`, "m"));
  }, 180_000);
});
