/** The move's archive, its import mode and its warning about positions, with doubles of all systems. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { POSTGRES_STORAGE_FLAGS } from "../../../contracts/app-store";
import { production } from "../../../environments/example";
import { parseEnvironment } from "../../../environments/parse";
import { copySnapshotWithEmptiedTables } from "../../../migration/snapshot/reduce";
import { validateSnapshot } from "../../../migration/snapshot/validate";
import { performMove, undoMove } from "../../../migration/data-move/procedure";
import { replayJournal } from "../../../migration/data-move/state";
import { computeDataMoveStatus } from "../../../migration/data-move/status";
import type { DataMoveSettings } from "../../../migration/data-move/step";
import { MemoryJournal, options, problems, revive } from "./support/run-move";
import { ClientsDouble, SETTINGS } from "./support/clients-double";

const SWITCH = POSTGRES_STORAGE_FLAGS.marketData;
const settings = { ...SETTINGS, archiveMarketData: true, switchesOn: [SWITCH] };

function setUp(overrides = {}) {
  const clients = new ClientsDouble().withTimescale();
  clients.state.files["backend/.env"] += `\n${SWITCH}=true\nTIMESCALE_URL=postgres://127.0.0.1/legacy\n`;
  clients.state.source.rows.bingx_candles = ["c1", "c2"];
  clients.hasChangeLog = true;
  const journal = new MemoryJournal(clients);
  return { clients, journal, run: options(clients, journal, { settings, ...overrides }) };
}

test.each([true, false])(
  "with archiveMarketData, market data is archived instead of imported, and the move can be undone (Convex change log available: %s)",
  async (hasChangeLog) => {
    const { clients, run } = setUp();
    clients.hasChangeLog = hasChangeLog;
    const { source, target } = clients.state;
    const rows = structuredClone(source.rows);
    await performMove(run);
    expect([target.rows.trades, target.rows.bingx_candles]).toEqual([rows.trades, undefined]);
    expect([source.rows, clients.disk.get(clients.nodes.archived!)]).toMatchObject(
      Array(2).fill({ bingx_candles: rows.bingx_candles, trades: rows.trades }),
    );
    expect(clients.calls.filter((call) => call === "legacy.exportTo")).toHaveLength(hasChangeLog ? 2 : 3);
    expect(clients.said.join("\n")).toMatch(/A full import: .* With the market tables archived[^]*bingx_candles 2/);
    expect(clients.nodes.importMode).toBe(false);
    await undoMove(run, true);
    expect(target.rows).toEqual({});
  },
);

test.each<[string, (clients: ClientsDouble) => unknown]>([
  ["changed by the import", (clients) => (clients.faults.importChanges = "trades")],
  ["the digests differ", (clients) => (clients.snapshots.reduce = async (_, to) => void clients.disk.set(to, {}))],
  [
    "bingx_candles: written since",
    (clients) => (clients.target.closeRuns = async () => ((clients.state.source.rows.bingx_candles[0] = "new"), 0)),
  ],
  ["import failed", (clients) => (clients.target.importFrom = () => Promise.reject(new Error("import failed")))],
])(
  "a failed move records no pass verdict, and turns off the Postgres tuning for imports (failure: %s)",
  async (message, plant) => {
    const { clients, run } = setUp();
    plant(clients);
    await expect(performMove(run)).rejects.toThrow(message);
    expect([clients.state.evidence.verdict, clients.nodes.importMode]).toEqual([undefined, false]);
  },
);

test.each(["resume", "undo"])(
  "after a move is killed during the import, the %s turns off the Postgres tuning for imports, and ignores a changed archiveMarketData",
  async (next) => {
    const whole = setUp();
    await performMove(whole.run);
    const { clients, journal, run } = setUp();
    clients.killAt = { call: whole.clients.calls.indexOf("nomad.importFrom") + 1, after: true };
    await performMove(run).catch(() => revive(clients, journal));
    expect(clients.nodes.importMode).toBe(true);
    const edited = { ...run, settings: { ...settings, archiveMarketData: false } };
    await (next === "undo" ? undoMove(edited, false) : performMove(edited));
    const { bingx_candles, trades = [] } = clients.state.target.rows;
    expect([clients.nodes.importMode, bingx_candles, trades.length]).toEqual([
      false,
      undefined,
      next === "undo" ? 0 : 2,
    ]);
  },
);

describe("without archiveMarketData", () => {
  const automatic = { ...settings, archiveMarketData: undefined };

  test("market data that the app reads from Postgres is archived, and the status says where", async () => {
    const { clients, journal, run } = setUp({ settings: automatic });
    await performMove(run);
    expect(clients.state.target.rows.bingx_candles).toBeUndefined();
    expect(clients.disk.get(clients.nodes.archived!)).toMatchObject({ bingx_candles: ["c1", "c2"] });
    expect(computeDataMoveStatus(journal.entries(), settings, new Date()).archive).not.toHaveLength(0);
    expect(replayJournal(journal.entries()).done.get("preflight")).toMatchObject({
      estimate: { size: { imported: expect.anything() } },
    });
  });

  test.each<[string, Partial<DataMoveSettings>, (clients: ClientsDouble) => unknown]>([
    ["archiveMarketData is false", { archiveMarketData: false }, () => undefined],
    ["criticalTables names a market table", { criticalTables: ["bingx_candles"] }, () => undefined],
    ["the running processes have the flag off", {}, (clients) => (clients.processVariables[SWITCH] = "false")],
    [
      "only the running processes have the flag on",
      {},
      ({ state, processVariables }) => {
        state.files["backend/.env"] = state.files["backend/.env"].replace(`${SWITCH}=true`, "");
        processVariables[SWITCH] = "true";
      },
    ],
    [
      "the app reads market data from Convex",
      { switchesOn: [] },
      ({ state }) => (state.files["backend/.env"] = state.files["backend/.env"].replace(`${SWITCH}=true`, "")),
    ],
  ])("everything is imported if %s", async (_, changed, plant) => {
    const { clients, run } = setUp({ settings: { ...automatic, ...changed } });
    plant(clients);
    await performMove(run);
    expect(clients.state.target.rows.bingx_candles).toEqual(["c1", "c2"]);
    expect(clients.nodes.archived).toBeUndefined();
  });

  test.each(["legacy.exportTo", "nomad.importFrom"])(
    "a move that began with a full import, as in 1.3.0, and was killed at %s, resumes with one",
    async (call) => {
      const full = { settings: { ...settings, archiveMarketData: false } };
      const whole = setUp(full);
      await performMove(whole.run);
      const { clients, journal, run } = setUp(full);
      clients.killAt = { call: whole.clients.calls.indexOf(call) + 1, after: true };
      await expect(performMove(run)).rejects.toThrow();
      revive(clients, journal);
      await performMove({ ...run, settings: automatic });
      expect(clients.state.target.rows.bingx_candles).toEqual(["c1", "c2"]);
    },
  );
});

test("archiveMarketData is refused when the legacy app or the platform's app still reads market data from Convex", async () => {
  expect(await problems(() => undefined, settings)).toEqual([expect.stringContaining("Do not switch it on")]);
  const off = { [SWITCH]: "false" };
  const dataMove = { ...production.dataMove, archiveMarketData: true };
  expect(() => parseEnvironment("test", { ...production, dataMove, tuning: { api: off, worker: off } })).toThrow(
    "dataMove.archiveMarketData",
  );
});

test.each(["open", "unreadable"])(
  "with %s positions, the move stops before its trading halt unless the operator consents, at a terminal or by a flag",
  async (state) => {
    const { clients, run } = setUp({ consent: { ask: async () => "" } });
    clients.positions = [{ id: "t1", instrument: "XAUTUSDT", side: "long", size: 2 }];
    if (state === "unreadable") clients.api.livePositions = () => Promise.reject(new Error("timeout"));
    await expect(performMove(run)).rejects.toThrow("declined");
    await expect(performMove({ ...run, consent: undefined })).rejects.toThrow("add --accept-open-positions");
    expect(clients.calls).not.toContain("api.setKillSwitch");
    await performMove({ ...run, consent: { accepted: true } });
    expect(clients.said.find((line) => line.startsWith("data move m1"))).toMatch(
      /Estimated trading halt.*Warning: .*(XAUTUSDT long 2|timeout).*orderbook/,
    );
  },
);

test("a copy of a Convex export with one table emptied is still a valid snapshot", async () => {
  const folder = mkdtempSync(join(tmpdir(), "gvfx-reduce-"));
  const [from, to] = ["__tests__/data/snapshot/exports/convex-export-2026-08.zip", join(folder, "reduced.zip")];
  const { tables, files } = await validateSnapshot(from);
  await copySnapshotWithEmptiedTables(from, to, []);
  expect(await validateSnapshot(to)).toMatchObject({ problems: [], tables, files });
  await copySnapshotWithEmptiedTables(from, to, ["trades"]);
  expect(await validateSnapshot(to)).toMatchObject({
    problems: [],
    tables: [{ name: "trades", documents: 0 }],
    files,
  });
  rmSync(folder, { recursive: true });
});

test("when storing the market data archive fails, the move stays unfinished, but trading has already resumed", async () => {
  const { clients, journal, run } = setUp();
  clients.nodes.keepArchive = () => Promise.reject(new Error("no route"));
  await expect(performMove(run)).rejects.toThrow("no route");
  expect(journal.entries().at(-1)).toMatchObject({ event: "failed", step: "archive" });
  expect((await clients.api.killSwitch()).enabled).toBe(false);
});
