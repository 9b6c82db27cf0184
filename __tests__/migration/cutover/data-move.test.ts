/** Tests the parts of the data move that a cutover relies on. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { undoDataMove, toDataMoveStatus, isSnapshotIntact } from "../../../migration/cutover/adapters/data-move";
import { JournalFile } from "../../../migration/data-move/journal";
import { listStoredDataMoves } from "../../../migration/data-move/stored-moves";
import { performMove } from "../../../migration/data-move/procedure";
import type { SnapshotValidationReport } from "../../../migration/snapshot/types";
import { options } from "../data-move/support/run-move";
import { ClientsDouble } from "../data-move/support/clients-double";

let folder: string;
beforeEach(() => (folder = mkdtempSync(join(tmpdir(), "gvfx-moves-"))));
afterEach(() => rmSync(folder, { recursive: true }));

const commands = { status: "gvfx data move status", undo: "gvfx data move undo --give-up-new-writes" };
const never = () => Promise.reject(new Error("nothing was to be opened"));

test("the snapshot's path is derived from the move ID in the data move's Consul record, and is undefined without an ID", () => {
  expect(toDataMoveStatus({ verdict: "pass", record: JSON.stringify({ move: "20260101T120000Z" }) }, folder)).toEqual({
    verdict: "pass",
    snapshot: join(folder, "20260101T120000Z", "legacy.zip"),
  });
  expect(toDataMoveStatus({ verdict: undefined, record: undefined }, folder)).toEqual({
    verdict: undefined,
    snapshot: undefined,
  });
  expect(toDataMoveStatus({ verdict: "pass", record: "{}" }, folder).snapshot).toBeUndefined();
});

test("the data move's snapshot counts as intact only if its file exists and passes validation", async () => {
  const path = join(folder, "legacy.zip");
  const check = (problems: number) => () =>
    Promise.resolve({
      problems: Array.from({ length: problems }, () => ({ place: "trades", what: "torn", fix: "export again" })),
    } as unknown as SnapshotValidationReport);
  expect(await isSnapshotIntact(path, check(0))).toBe(false);
  writeFileSync(path, "zip");
  expect(await isSnapshotIntact(path, check(0))).toBe(true);
  expect(await isSnapshotIntact(path, check(1))).toBe(false);
});

const noEvidence = () => Promise.resolve({ verdict: undefined, record: undefined });

test("undoing the data move fails when this machine has no record of a move, and suggests the data move status command", async () => {
  expect(
    await undoDataMove({ folder, storedMoves: [], evidence: noEvidence, openMove: never, commands }),
  ).toMatchObject({
    verdict: "fail",
    fix: expect.stringContaining(commands.status),
  });
});

describe("a rollback's data undo, when a completed data move was followed by one that its preflight refused", () => {
  /** Creates the journal that `gvfx data move` leaves when its preflight finds a blocker. */
  const refused = (id: string): void => {
    mkdirSync(join(folder, id));
    const journal = new JournalFile(join(folder, id));
    const options = { replaceEverything: false, appCannotTrade: false, app: "a" };
    journal.append({ event: "start", move: id, environment: "production", options });
    journal.append({ event: "begin", step: "preflight" });
    journal.append({ event: "failed", step: "preflight", message: "its data has moved" });
    journal.append({ event: "undone" });
  };
  let clients: ClientsDouble;
  const back = () =>
    undoDataMove({
      folder,
      storedMoves: listStoredDataMoves(folder),
      evidence: clients.keys.evidence,
      openMove: async ({ journal, folder: own }) => options(clients, journal, { folder: own }),
      commands,
    });
  beforeEach(async () => {
    clients = new ClientsDouble();
    mkdirSync(join(folder, "m1"));
    const journal = new JournalFile(join(folder, "m1"));
    const begun = { replaceEverything: false, appCannotTrade: false, app: "abc of git" };
    journal.append({ event: "start", move: "m1", environment: "test", options: begun });
    await performMove(options(clients, journal, { folder: join(folder, "m1") }));
    refused("m2");
  });

  test("undoes the completed move, not the refused one, and points legacy back at its own Convex", async () => {
    expect(await back()).toMatchObject({ verdict: "pass", detail: expect.stringContaining(join(folder, "m1")) });
    expect(clients.state.files["backend/.env"]).toContain("CONVEX_URL='http://127.0.0.1:3210'");
    expect(await back()).toMatchObject({ verdict: "pass", detail: expect.stringMatching(/\bm1\b/) });
  });

  test("the undo fails when legacy's own Convex has lost rows of the snapshot", async () => {
    clients.state.source.rows.trades.pop();
    expect(await back()).toMatchObject({
      verdict: "fail",
      detail: expect.stringMatching(/trades: 2 .*\b1\b.*gvfx data import \S+legacy\.zip --to legacy/),
    });
    expect(clients.state.running).toEqual({ worker: true, api: true });
  });

  test("fails, naming the move, when Consul's record belongs to a move that was made on another machine", async () => {
    clients.state.evidence = { verdict: "pass", record: '{"move":"m9"}' };
    expect(await back()).toMatchObject({ verdict: "fail", detail: expect.stringContaining("m9") });
  });

  test("the undo leaves trading halted, and reports that until it is resumed", async () => {
    expect([await back(), await back()]).toMatchObject([{ facts: { halted: true } }, { facts: { halted: true } }]);
    expect([clients.state.halt?.reason, (await clients.api.killSwitch()).enabled]).toEqual([
      expect.stringContaining("m1"),
      true,
    ]);
    clients.state.halt = undefined;
    expect((await back()).facts).toBeUndefined();
  });
});
