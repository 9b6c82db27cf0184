/**
 * Runs the real procedures from terminals on two machines at once, with their calls in any order, kills and lost
 * responses. Two workers must never run, and no data may become unrecoverable.
 *
 * GVFX_ORDERS: how many orders are tried (default 200; CI tries 1000).
 */
import fc from "../../support/properties";
import type { StoredDataMove } from "../../../migration/data-move/stored-moves";
import { Machines } from "./support/machines";
import { Processes, type Fate } from "./support/processes";

const COMMANDS = ["data move", "data move undo", "cutover run", "roll-back", "roll-back --data", "give nomad"] as const;
type Command = (typeof COMMANDS)[number];
interface Typed {
  readonly command: Command;
  readonly fate: Fate;
}
type Terminal = readonly Typed[];

const HEALTHY: Fate = { at: 0, what: "nothing" };

function perform(
  machines: Machines,
  processes: Processes,
  { command, fate }: Typed,
  terminal: number,
  kept: StoredDataMove[],
): Promise<void> {
  return processes.start(terminal, fate, (process) => {
    switch (command) {
      case "data move":
        return machines.move(process, processes, kept);
      case "data move undo":
        return machines.undo(process, processes, kept);
      case "cutover run":
        return machines.cutover(process, processes, "forward", kept);
      case "roll-back":
        return machines.cutover(process, processes, "roll-back", kept);
      case "roll-back --data":
        return machines.cutover(process, processes, "roll-back", kept, true);
      case "give nomad":
        return machines.give(process, processes);
    }
  });
}

/** The command that a refusal tells the operator to run, for each kind of half-done procedure. */
const GOES_ON: Readonly<Partial<Record<string, Command>>> = {
  "data-move": "data move",
  cutover: "cutover run",
  "roll-back": "roll-back",
};

/**
 * Runs the terminals' commands interleaved.
 * @param stretches the number of calls that each terminal makes, in turn
 * @returns the violations found
 */
async function play(terminals: readonly Terminal[], stretches: readonly number[], broken = false): Promise<string[]> {
  const machines = new Machines(broken);
  const processes = new Processes(stretches, machines.check);
  const homes = terminals.map((): StoredDataMove[] => []);
  const type = async (terminal: Terminal, index: number): Promise<void> => {
    for (const typed of terminal) await perform(machines, processes, typed, index, homes[index]);
  };
  await processes.run(Promise.all(terminals.map(type)));
  const recover = async (): Promise<void> => {
    for (let tries = 0; tries < 6 && machines.claims.length > 0; tries++)
      for (const { kind, id } of machines.claims) {
        // A move resumes on the machine that has its journal. The files that a rollback needs are there too.
        const its = homes.findIndex((kept) => kept.some((move) => move.id === id));
        const home = its < 0 ? tries % homes.length : its;
        // The next operator's command removes any claim that ended with its process.
        await perform(
          machines,
          processes,
          { command: GOES_ON[kind] ?? "give nomad", fate: HEALTHY },
          home,
          homes[home],
        );
      }
  };
  await processes.run(recover());
  machines.startByHand();
  return [
    ...(machines.mostWorkers > 1 ? ["two workers ran"] : []),
    ...(machines.workers.length === 1 ? [] : [`${machines.workers.length} workers run at the end`]),
    ...(machines.claims.length > 0 ? [`nobody can end ${machines.claims[0].kind}: ${processes.said}`] : []),
    ...machines.lost().map((row) => `lost: ${row}`),
  ];
}

const fate = fc.record({
  at: fc.integer({ min: 1, max: 120 }),
  what: fc.constantFrom<Fate["what"]>("nothing", "killed before", "killed after", "answer lost"),
});
const typed = fc.record({ command: fc.constantFrom(...COMMANDS), fate });
const terminal = fc.array(typed, { minLength: 1, maxLength: 4 });
const stretches = fc.array(fc.integer({ min: 0, max: 90 }), { minLength: 4, maxLength: 12 });

test("however the migration commands of two operators interleave or fail, at most one worker runs and no data is lost", async () => {
  const inAnyOrder = fc.asyncProperty(terminal, terminal, stretches, async (one, other, order) =>
    expect(await play([one, other], order)).toEqual([]),
  );
  await fc.assert(inAnyOrder, { numRuns: Number(process.env.GVFX_ORDERS ?? 200) });
});

/** Gives the worker to Nomad at each call of a data move, whose thaw starts legacy's worker. Returns the violations. */
async function givenAway(broken?: boolean): Promise<Set<string>> {
  const [move, give] = (["data move", "give nomad"] as const).map((command): Terminal => [{ command, fate: HEALTHY }]);
  const wrong = new Set<string>();
  for (let at = 0; at < 120; at++) for (const what of await play([move, give], [at, 40], broken)) wrong.add(what);
  return wrong;
}

test("giving the worker to Nomad during a data move never runs two workers", async () => {
  expect(await givenAway()).toEqual(new Set());
});

test("the model detects two running workers when procedure locks and the worker owner check are disabled", async () => {
  expect(await givenAway(true)).toContain("two workers ran");
});
