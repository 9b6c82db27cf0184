/** An undo after the thaw rewinds the trades, so it must leave a trading halt. The machines are in memory. */
import { formatKillSwitchReason, CIRCUIT_BREAKER_REASON } from "../../../runtime/guardian/halt-record";
import { performMove, undoMove } from "../../../scripts/migration/data-move/procedure";
import { MemoryJournal, options, revive, undoThroughDeath } from "./drive";
import { FakeWorld, NEW_URL } from "./fake-world";
import { moved, Operator } from "./operator";

const OFF = { enabled: false, reason: null };

async function finishMove(world = new FakeWorld()): Promise<{ world: FakeWorld; journal: MemoryJournal }> {
  const journal = new MemoryJournal(world);
  await performMove(options(world, journal));
  return { world, journal };
}

/** Expects both layers, with a reason that `gvfx trading resume` clears. */
async function expectHalted({ state, api }: FakeWorld): Promise<void> {
  expect(state.halt?.reason).toContain("discarded the trades");
  expect(await api.killSwitch()).toEqual({ enabled: true, reason: formatKillSwitchReason(state.halt!) });
}

test("the undo leaves both layers halted, and its last lines say why and what to do", async () => {
  const operator = await moved();
  const { code, out } = await operator.types("move", "undo", "--give-up-new-writes");
  await expectHalted(operator.world);
  expect(code).toBe(0);
  expect(out.split("\n").slice(-2)).toEqual([
    expect.stringMatching(/Trading is halted.*discarded the trades/),
    expect.stringMatching(/docs\/runbooks\/reconcile\.md.*trading resume$/),
  ]);
});

test("with --json, the undo reports the halt", async () => {
  const operator = await moved();
  const { out } = await operator.types("move", "undo", "--give-up-new-writes", "--json");
  expect(JSON.parse(out)).toMatchObject({ state: "undone", now: { halted: true }, halt: operator.world.state.halt });
});

test("wherever the undo is killed, legacy never runs on its own data without both layers", async () => {
  const whole = await finishMove();
  const [calls, entries] = [whole.world.calls.length, whole.journal.lines.length];
  await undoMove(options(whole.world, whole.journal), true);
  const range = (from: number, to: number): number[] => Array.from({ length: to - from }, (_, at) => from + at + 1);
  const deaths = [
    ...range(calls, whole.world.calls.length).flatMap((call) => [true, false].map((after) => ({ call, after }))),
    ...range(entries - 1, whole.journal.lines.length - 2),
  ];
  for (const death of deaths) {
    const { world, journal } = await finishMove();
    if (typeof death === "number") journal.dieAfter = death;
    else world.killAt = death;
    await undoMove(options(world, journal), true).catch(() => undefined);
    expect(world.dead).toBe(true);
    revive(world, journal);
    const { files, running, halt } = world.state;
    const isRewound = running.api && !files["backend/.env"].includes(NEW_URL);
    const isOpen = isRewound && !(halt && (await world.api.killSwitch()).enabled);
    expect({ death, isOpen }).toEqual({ death, isOpen: false });
    await undoThroughDeath(world, journal, true);
    await expectHalted(world);
  }
});

test("a kill switch that was turned off during the freeze is on again before legacy starts", async () => {
  const world = new FakeWorld().withTimescale();
  world.state.files["backend/.env"] += "\nTIMESCALE_RL_OPS_ENABLED=true\nTIMESCALE_URL=postgres://legacy/app\n";
  const operator = await moved(world);
  world.switches.legacy.killSwitch = OFF;
  const { start } = world.host;
  const seen: unknown[] = [];
  Object.assign(world.host, {
    start: (writers: never) => (seen.push(world.switches.legacy.killSwitch.enabled), start(writers)),
  });
  world.switches.nomad.killSwitch = OFF;
  Object.assign(world.timescale!, { clear: async () => void (world.switches.nomad.killSwitch = OFF) });
  await operator.types("move", "undo", "--give-up-new-writes");
  expect(seen).toEqual([true]);
  await expectHalted(world);
  // The platform's database is rewound too.
  expect(world.switches.nomad.killSwitch).toEqual(world.switches.legacy.killSwitch);
});

test("the circuit breaker's reason is not kept, because the app would turn that switch off", async () => {
  const { world, journal } = await finishMove();
  await world.api.setKillSwitch("agent", { enabled: true, reason: CIRCUIT_BREAKER_REASON });
  await undoMove(options(world, journal), true);
  await expectHalted(world);
});

test.each(["halt-again", "start", "stop", "halt-trading"])(
  "an undo that an earlier release left after %s ends with a halt",
  async (last) => {
    const { world, journal } = await finishMove();
    const say = (): void => {
      if (journal.lines.some((it) => it.event === "undo-done" && it.step === last)) throw new Error("power cut");
    };
    await expect(undoMove(options(world, journal, { say }), true)).rejects.toThrow("power cut");
    // That release neither recorded a halt nor kept the switch on.
    const earlier = journal.lines.filter((it) => !("step" in it && it.step === "record-halt"));
    journal.lines.splice(0, Infinity, ...earlier);
    world.state.halt = undefined;
    if (last === "halt-trading") await world.api.setKillSwitch("agent", OFF);
    await undoMove(options(world, journal), false);
    await expectHalted(world);
  },
);

test("an undo before the thaw rewinds nothing, and trading resumes", async () => {
  const operator = new Operator();
  const { api, faults, state } = operator.world;
  faults.importLoses = "trades";
  await operator.types("move");
  expect((await operator.types("move", "undo")).out).not.toContain("trading resume");
  expect([state.halt, await api.killSwitch()]).toEqual([undefined, OFF]);
});
