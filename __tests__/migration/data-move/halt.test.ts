/** A data move and the operator's own trading halt. The machines are in memory. */
import { performMove, undoMove } from "../../../migration/data-move/procedure";
import { MemoryJournal, options } from "./support/run-move";
import { ClientsDouble } from "./support/clients-double";

const HALT = { since: "2026-02-01T11:00:00.000Z", reason: "bad fills" };
const MARKED = { enabled: true, reason: `gvfx-halt ${HALT.since}: bad fills` };

/** @returns every value that the move gives the kill switch */
function recordSwitches(clients: ClientsDouble): unknown[] {
  const written: unknown[] = [];
  const set = clients.api.setKillSwitch;
  Object.assign(clients, {
    api: { ...clients.api, setKillSwitch: (...args: Parameters<typeof set>) => (written.push(args[1]), set(...args)) },
  });
  return written;
}

test("a trading halt that was active before a data move keeps its kill switch and reason through the move and its undo", async () => {
  const clients = new ClientsDouble();
  const journal = new MemoryJournal(clients);
  clients.state.halt = HALT;
  await clients.api.setKillSwitch("agent", MARKED);
  const written = recordSwitches(clients);
  await performMove(options(clients, journal));
  expect(await clients.api.killSwitch()).toEqual(MARKED);
  await undoMove(options(clients, journal), true);
  expect(await clients.api.killSwitch()).toEqual(MARKED);
  expect(written).toEqual(written.map(() => MARKED));
});

test("if an operator halts trading while a move has legacy's API stopped, the move leaves the kill switch on with that halt's reason", async () => {
  const clients = new ClientsDouble();
  const written = recordSwitches(clients);
  const stop = clients.host.stop;
  Object.assign(clients, {
    host: { ...clients.host, stop: (writer: never) => ((clients.state.halt = HALT), stop(writer)) },
  });
  await performMove(options(clients, new MemoryJournal(clients)));
  expect(await clients.api.killSwitch()).toEqual(MARKED);
  expect(written).not.toContainEqual(expect.objectContaining({ enabled: false }));
});
