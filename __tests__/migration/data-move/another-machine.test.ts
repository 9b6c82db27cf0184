/**
 * Tests moves of one environment from several machines, each with its own journal, and changes made while a move is
 * suspended.
 */
import { performMove, undoMove } from "../../../migration/data-move/procedure";
import { replayJournal } from "../../../migration/data-move/state";
import { MemoryJournal, options } from "./support/run-move";
import { ClientsDouble } from "./support/clients-double";
import { moved, Operator } from "./support/operator";

/** Laptop A's move, which stopped at open orders: nothing is stopped yet. */
async function stoppedOnA(): Promise<{ readonly clients: ClientsDouble; readonly a: MemoryJournal }> {
  const clients = new ClientsDouble();
  clients.faults.ordersStay = true;
  const a = new MemoryJournal(clients);
  await expect(performMove(options(clients, a))).rejects.toThrow("trade-9");
  clients.faults = {};
  return { clients, a };
}

const moveOnB = (clients: ClientsDouble): Promise<void> =>
  performMove(options(clients, new MemoryJournal(clients, false, false, "m2"), { folder: "/moves/m2" }));

test("a second machine's move is refused while the first is unfinished, and the error names the first machine", async () => {
  const { clients, a } = await stoppedOnA();
  await expect(moveOnB(clients)).rejects.toThrow(/anna@laptop-a.*consul kv delete gvfx\/evidence\/data-move\.lock/s);
  expect(clients.state.running).toEqual({ worker: true, api: true });
  await undoMove(options(clients, a), false);
  await moveOnB(clients);
  expect(clients.state.lock).toBeUndefined();
});

test("an undo from one machine is refused during another machine's move", async () => {
  const { clients } = await stoppedOnA();
  await expect(undoMove(options(clients, new MemoryJournal(clients, false, false, "m0")), true)).rejects.toThrow(
    "anna@laptop-a",
  );
});

test("resuming a move overwrites nothing if an operator removed its lock and another move has completed since", async () => {
  const a = new Operator();
  const { faults, state } = a.clients;
  faults.ordersStay = true;
  await a.types("move");
  faults.ordersStay = false;
  state.lock = undefined;
  await moved(a.clients);
  const live = structuredClone(state.target.rows);
  await a.reads("another move was made meanwhile", "move", "--resume");
  expect([state.running, state.target.rows.trades]).toEqual([{ worker: true, api: true }, live.trades]);
});

/** Each change, with the text that identifies it in the refusal. */
const CHANGED: readonly (readonly [string, (clients: ClientsDouble) => void, string])[] = [
  ["the worker's owner", (clients) => (clients.state.owners.worker = "nomad"), "worker-owner"],
  [
    "the evidence",
    (clients) => (clients.state.evidence = { verdict: "pass", record: '{"move":"m0"}' }),
    "data-move: pass",
  ],
  ["the platform's Convex", (clients) => (clients.state.target.rows = { trades: ["t9"] }), "trades: 0 -> 1"],
  [
    "an env file",
    (clients) => (clients.state.files["backend/.env"] = "CONVEX_URL=http://100.64.0.99:3210\n"),
    "CONVEX_URL=http://100.64.0.99:3210",
  ],
];

describe.each(CHANGED)("a change to %s during a move", (_, change, known) => {
  test("makes the resumed move fail before it stops the legacy processes", async () => {
    const { clients, a } = await stoppedOnA();
    change(clients);
    await expect(performMove(options(clients, a))).rejects.toThrow(known);
    expect([replayJournal(a.entries()).failure?.step, clients.calls.includes("host.stop")]).toEqual(["stop", false]);
  });

  test("makes the move fail before it imports the data into the platform's Convex", async () => {
    const clients = new ClientsDouble();
    const { validate } = clients.snapshots;
    Object.assign(clients.snapshots, {
      validate: async (file: string) => {
        if (file.endsWith("legacy.zip")) change(clients);
        return validate(file);
      },
    });
    const journal = new MemoryJournal(clients);
    await expect(performMove(options(clients, journal))).rejects.toThrow(known);
    expect([replayJournal(journal.entries()).failure?.step, clients.calls.includes("nomad.importFrom")]).toEqual([
      "import",
      false,
    ]);
  });
});
