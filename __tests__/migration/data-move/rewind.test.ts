/** An undo after the thaw rewinds the trades, so it must leave a trading halt. The machines are in memory. */
import { formatKillSwitchReason, CIRCUIT_BREAKER_KILL_SWITCH_REASON } from "../../../runtime/guardian/halt-record";
import { performMove, undoMove } from "../../../migration/data-move/procedure";
import { MemoryJournal, options, revive, undoThroughDeath } from "./support/run-move";
import { ClientsDouble, NEW_URL } from "./support/clients-double";
import { moved, Operator } from "./support/operator";

const OFF = { enabled: false, reason: null };

async function finishMove(clients = new ClientsDouble()): Promise<{ clients: ClientsDouble; journal: MemoryJournal }> {
  const journal = new MemoryJournal(clients);
  await performMove(options(clients, journal));
  return { clients, journal };
}

/** Expects both layers, with a reason that `gvfx trading resume` clears. */
async function expectHalted({ state, api }: ClientsDouble): Promise<void> {
  expect(state.halt?.reason).toContain("discarded the trades");
  expect(await api.killSwitch()).toEqual({ enabled: true, reason: formatKillSwitchReason(state.halt!) });
}

test("undoing a finished move leaves trading halted in Consul and by the kill switch, and the output ends with why and how to resume", async () => {
  const operator = await moved();
  const { code, out } = await operator.types("move", "undo", "--give-up-new-writes");
  await expectHalted(operator.clients);
  expect(code).toBe(0);
  expect(out.split("\n").slice(-2)).toEqual([
    expect.stringMatching(/Trading is halted.*discarded the trades/),
    expect.stringMatching(/docs\/runbooks\/reconcile\.md.*trading resume$/),
  ]);
});

test("undoing a finished move with --json reports that trading is halted", async () => {
  const operator = await moved();
  const { out } = await operator.types("move", "undo", "--give-up-new-writes", "--json");
  expect(JSON.parse(out)).toMatchObject({ state: "undone", now: { halted: true }, halt: operator.clients.state.halt });
});

test("wherever an undo of a finished move is killed, legacy never runs on its old data without both the trading halt and the kill switch", async () => {
  const whole = await finishMove();
  const [calls, entries] = [whole.clients.calls.length, whole.journal.lines.length];
  await undoMove(options(whole.clients, whole.journal), true);
  const range = (from: number, to: number): number[] => Array.from({ length: to - from }, (_, at) => from + at + 1);
  const deaths = [
    ...range(calls, whole.clients.calls.length).flatMap((call) => [true, false].map((after) => ({ call, after }))),
    ...range(entries - 1, whole.journal.lines.length - 2),
  ];
  for (const death of deaths) {
    const { clients, journal } = await finishMove();
    if (typeof death === "number") journal.dieAfter = death;
    else clients.killAt = death;
    await undoMove(options(clients, journal), true).catch(() => undefined);
    expect(clients.dead).toBe(true);
    revive(clients, journal);
    const { files, running, halt } = clients.state;
    const isRewound = running.api && !files["backend/.env"].includes(NEW_URL);
    const isOpen = isRewound && !(halt && (await clients.api.killSwitch()).enabled);
    expect({ death, isOpen }).toEqual({ death, isOpen: false });
    await undoThroughDeath(clients, journal, true);
    await expectHalted(clients);
  }
});

test("an undo turns the kill switch in legacy's own database back on before it restarts legacy, if it was turned off there meanwhile", async () => {
  const clients = new ClientsDouble().withTimescale();
  clients.state.files["backend/.env"] += "\nTIMESCALE_RL_OPS_ENABLED=true\nTIMESCALE_URL=postgres://legacy/app\n";
  const operator = await moved(clients);
  clients.switches.legacy.killSwitch = OFF;
  const { start } = clients.host;
  const seen: unknown[] = [];
  Object.assign(clients.host, {
    start: (writers: never) => (seen.push(clients.switches.legacy.killSwitch.enabled), start(writers)),
  });
  clients.switches.nomad.killSwitch = OFF;
  Object.assign(clients.timescale!, { clear: async () => void (clients.switches.nomad.killSwitch = OFF) });
  await operator.types("move", "undo", "--give-up-new-writes");
  expect(seen).toEqual([true]);
  await expectHalted(clients);
  // The platform's database is rewound too.
  expect(clients.switches.nomad.killSwitch).toEqual(clients.switches.legacy.killSwitch);
});

test("an undo replaces a kill switch reason set by the app's circuit breaker with its own, so that the app does not resume trading itself", async () => {
  const { clients, journal } = await finishMove();
  await clients.api.setKillSwitch("agent", { enabled: true, reason: CIRCUIT_BREAKER_KILL_SWITCH_REASON });
  await undoMove(options(clients, journal), true);
  await expectHalted(clients);
});

test.each(["halt-again", "start", "stop", "halt-trading"])(
  "an undo that an earlier release left unfinished after the step %s ends with trading halted when it is resumed",
  async (last) => {
    const { clients, journal } = await finishMove();
    const say = (): void => {
      if (journal.lines.some((it) => it.event === "undo-done" && it.step === last)) throw new Error("power cut");
    };
    await expect(undoMove(options(clients, journal, { say }), true)).rejects.toThrow("power cut");
    // That release neither recorded a halt nor kept the switch on.
    const earlier = journal.lines.filter((it) => !("step" in it && it.step === "record-halt"));
    journal.lines.splice(0, Infinity, ...earlier);
    clients.state.halt = undefined;
    if (last === "halt-trading") await clients.api.setKillSwitch("agent", OFF);
    await undoMove(options(clients, journal), false);
    await expectHalted(clients);
  },
);

test("undoing a move before legacy has restarted on the new Convex leaves no trading halt, and turns the kill switch off", async () => {
  const operator = new Operator();
  const { api, faults, state } = operator.clients;
  faults.importLoses = "trades";
  await operator.types("move");
  expect((await operator.types("move", "undo")).out).not.toContain("trading resume");
  expect([state.halt, await api.killSwitch()]).toEqual([undefined, OFF]);
});
