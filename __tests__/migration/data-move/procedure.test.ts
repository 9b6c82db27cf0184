import fc from "../../support/properties";
import { formatKillSwitchReason } from "../../../runtime/guardian/halt-record";
import { performMove, undoMove } from "../../../migration/data-move/procedure";
import { replayJournal, hasLegacyRestartBegun } from "../../../migration/data-move/state";
import { MOVE_STEPS } from "../../../migration/data-move/plan";
import { MemoryJournal, moveThroughDeath, options, revive, undoThroughDeath } from "./support/run-move";
import { KEPT_LINE } from "./support/fake-state";
import { ClientsDouble, Killed, NEW_URL } from "./support/clients-double";
import { Operator } from "./support/operator";

async function moved(): Promise<{ clients: ClientsDouble; journal: MemoryJournal }> {
  const clients = new ClientsDouble();
  const journal = new MemoryJournal(clients);
  await performMove(options(clients, journal));
  return { clients, journal };
}

/** Returns the double's state without the workers' rows, which depend on how long everything took. */
function settled(clients: ClientsDouble): unknown {
  const essence = clients.essence() as {
    target: { rows: Record<string, string[]> };
    source: { rows: Record<string, string[]> };
    evidence: { record?: string };
  };
  for (const { rows } of [essence.target, essence.source])
    if (rows.ingestion_runs) rows.ingestion_runs = rows.ingestion_runs.filter((run) => run < "2026-02");
  // An undo closes the runs that the stopped worker left in legacy's Convex.
  essence.source.rows.ingestion_runs = essence.source.rows.ingestion_runs?.map((run) =>
    run.replace("running", "failed"),
  );
  if (essence.evidence.record) essence.evidence.record = "(times)";
  return essence;
}

/** Returns the initial state with the halt that an undo after the thaw leaves, at the time that `clients` has. */
function haltedStart({ state }: ClientsDouble): unknown {
  const clients = new ClientsDouble();
  clients.state.halt = state.halt!;
  clients.switches.legacy.killSwitch = { enabled: true, reason: formatKillSwitchReason(state.halt!) };
  return settled(clients);
}

test("a finished move leaves the data in the new Convex and the legacy processes running against it, with only CONVEX_URL changed", async () => {
  const { clients, journal } = await moved();
  expect(replayJournal(journal.entries()).state).toBe("finished");
  const { state } = clients;
  expect(state.target.rows.trades).toEqual(["t1", "t2"]);
  expect(state.target.rows._storage).toEqual(["file1"]);
  expect(state.target.rows.ingestion_runs.slice(0, 2)).toEqual([
    "2026-01-01T00:00:00.000Z done",
    "2026-01-01T00:01:00.000Z failed",
  ]);
  expect(state.target.variables).toEqual({ MODEL_KEY: "s3cret-of-convex" });
  expect(state.target.functions).toBe("v2");
  expect(state.running).toEqual({ worker: true, api: true });
  expect(state.files["backend/.env"]).toBe(KEPT_LINE.replace("'http://127.0.0.1:3210'", NEW_URL));
  expect(state.files["backend/.env.before-move-m1"]).toBe(KEPT_LINE);
  expect(state.evidence.verdict).toBe("pass");
  const record = JSON.parse(state.evidence.record!) as {
    move: string;
    criticalTables: object;
    freeze: { stoppedSeconds: number; haltedSeconds: number };
    compared: object;
  };
  expect(record).toMatchObject({
    move: "m1",
    criticalTables: { trades: 2 },
    compared: { tables: 2, documents: 4, files: 1 },
  });
  expect(record.freeze.stoppedSeconds).toBeGreaterThan(0);
  expect(record.freeze.haltedSeconds).toBeGreaterThan(record.freeze.stoppedSeconds);
});

test("no secret is in the journal, the output or Consul", async () => {
  const { clients, journal } = await moved();
  const output = JSON.stringify([journal.lines, clients.said, clients.state.evidence]);
  expect(output).not.toContain("s3cret-of-convex");
  expect(output).not.toContain("t0p-secret");
});

test("trading halts before orders are reconciled, the worker stops before the API, and the export starts once both are confirmed dead", async () => {
  const { clients } = await moved();
  const at = (call: string): number => clients.calls.indexOf(call);
  expect(at("api.setKillSwitch")).toBeLessThan(at("api.reconcile"));
  expect(at("api.reconcile")).toBeLessThan(at("host.stop"));
  // The first export is the trial export.
  expect(at("host.stop")).toBeLessThan(clients.calls.indexOf("legacy.exportTo", at("legacy.exportTo") + 1));
  expect(at("keys.setEvidence")).toBeLessThan(at("host.replaceFile"));
  expect(at("host.replaceFile")).toBeLessThan(at("host.start"));
});

describe("a data move that is killed", () => {
  let ENTRIES = 0;
  let CALLS = 0;
  let end: unknown;
  beforeAll(async () => {
    const { clients, journal } = await moved();
    [ENTRIES, CALLS, end] = [journal.lines.length, clients.calls.length, settled(clients)];
  });

  test("after any journal entry can be resumed, and reaches the same end state as an uninterrupted move", async () => {
    for (let entry = 1; entry < ENTRIES; entry++) {
      const clients = new ClientsDouble();
      const journal = new MemoryJournal(clients);
      journal.dieAfter = entry;
      await moveThroughDeath(clients, journal);
      expect({ entry, end: settled(clients) }).toEqual({ entry, end });
    }
  });

  test("before or after any call to an external system can be resumed, and reaches the same end state as an uninterrupted move", async () => {
    for (let call = 1; call <= CALLS; call++) {
      for (const after of [false, true]) {
        const clients = new ClientsDouble();
        const journal = new MemoryJournal(clients);
        clients.killAt = { call, after };
        await moveThroughDeath(clients, journal);
        expect({ call: clients.calls[call - 1], end: settled(clients) }).toEqual({
          call: clients.calls[call - 1],
          end,
        });
      }
    }
  });

  test("at any call before legacy restarts on the new Convex is undone to the initial state, even if the undo is killed too", async () => {
    const start = settled(new ClientsDouble());
    await fc.assert(
      fc.asyncProperty(
        fc.integer({ min: 1, max: CALLS }),
        fc.boolean(),
        fc.option(fc.integer({ min: 1, max: 40 })),
        fc.boolean(),
        async (call, after, undoDies, undoAfter) => {
          const clients = new ClientsDouble();
          const journal = new MemoryJournal(clients);
          clients.killAt = { call, after };
          await performMove(options(clients, journal)).catch((error: unknown) => {
            if (!(error instanceof Killed)) throw error;
          });
          fc.pre(!hasLegacyRestartBegun(replayJournal(journal.entries())));
          revive(clients, journal);
          clients.killAt = undoDies === null ? undefined : { call: clients.calls.length + undoDies, after: undoAfter };
          await undoThroughDeath(clients, journal);
          expect(settled(clients)).toEqual(start);
        },
      ),
      { numRuns: 100 },
    );
  });

  test("after any journal entry before legacy restarts on the new Convex is undone to the initial state", async () => {
    const start = settled(new ClientsDouble());
    for (let entry = 1; entry < ENTRIES; entry++) {
      const clients = new ClientsDouble();
      const journal = new MemoryJournal(clients);
      journal.dieAfter = entry;
      await performMove(options(clients, journal)).catch((error: unknown) => {
        if (!(error instanceof Killed)) throw error;
      });
      if (hasLegacyRestartBegun(replayJournal(journal.entries()))) continue;
      revive(clients, journal);
      await undoMove(options(clients, journal), false);
      expect({ entry, state: settled(clients) }).toEqual({ entry, state: start });
    }
  });
});

test("undoing a failed move restores the rows that the target Convex had before the import", async () => {
  const clients = new ClientsDouble();
  clients.state.target.rows = { old: ["o1", "o2"] };
  const journal = new MemoryJournal(clients, true);
  clients.faults.importChanges = "trades";
  await expect(performMove(options(clients, journal))).rejects.toThrow(/trades.*t1/);
  await undoMove(options(clients, journal), false);
  expect(clients.state.target.rows).toEqual({ old: ["o1", "o2"] });
});

test("once legacy has restarted on the new Convex, an undo is refused unless --give-up-new-writes is passed", async () => {
  const operator = new Operator();
  const { disk, faults } = operator.clients;
  faults.workerWritesNothing = true;
  await operator.reads("a worker that writes nothing", "move");
  await operator.reads("after the thaw", "move undo");
  expect(await operator.state()).toBe("open");
  await operator.types("move", "undo", "--give-up-new-writes");
  expect(settled(operator.clients)).toEqual(haltedStart(operator.clients));
  expect([...disk].find(([path]) => path.endsWith("/given-up.zip"))?.[1].trades).toEqual(["t1", "t2"]);
});

test("a finished move is undone even if the undo is killed, and the new writes are saved to a file", async () => {
  const { clients: whole, journal: done } = await moved();
  const calls = whole.calls.length;
  await undoMove(options(whole, done), true);
  const start = haltedStart(whole);
  expect(settled(whole)).toEqual(start);
  for (let call = calls + 1; call <= whole.calls.length; call++) {
    const { clients, journal } = await moved();
    const written = clients.state.target.rows.ingestion_runs.length;
    clients.killAt = { call, after: true };
    await undoThroughDeath(clients, journal, true);
    expect({ call, state: settled(clients) }).toEqual({ call, state: start });
    expect(clients.disk.get("/moves/m1/given-up.zip")?.ingestion_runs).toHaveLength(written);
  }
});

test("an interrupt stops the move between two steps, and the journal matches the actual state", async () => {
  const [clients, stop] = [new ClientsDouble(), new AbortController()];
  const journal = new MemoryJournal(clients);
  const { title } = MOVE_STEPS.find(({ id }) => id === "announce")!;
  const said = (line: string): void => void (line.includes(title) && stop.abort());
  await expect(performMove(options(clients, journal, { signal: stop.signal, say: said }))).rejects.toThrow(/abort/i);
  expect(replayJournal(journal.entries()).done.has("announce")).toBe(true);
  expect(clients.state.running).toEqual({ worker: true, api: true });
});

test("the data move's step IDs are unique, and its phases run in the order prepare, freeze (stop legacy), thaw (restart it)", () => {
  expect(new Set(MOVE_STEPS.map(({ id }) => id)).size).toBe(MOVE_STEPS.length);
  expect(MOVE_STEPS.map(({ phase }) => phase).join(" ")).toMatch(/^(prepare ?)+(freeze ?)+(thaw ?)+$/);
});
