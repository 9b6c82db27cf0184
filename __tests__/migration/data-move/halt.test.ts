/** A data move and the operator's own trading halt. The machines are in memory. */
import { performMove, undoMove } from "../../../scripts/migration/data-move/procedure";
import { MemoryJournal, options } from "./drive";
import { FakeWorld } from "./fake-world";

const HALT = { since: "2026-02-01T11:00:00.000Z", reason: "bad fills" };
const MARKED = { enabled: true, reason: `gvfx-halt ${HALT.since}: bad fills` };

/** @returns every value that the move gives the kill switch */
function recordSwitches(world: FakeWorld): unknown[] {
  const written: unknown[] = [];
  const set = world.api.setKillSwitch;
  Object.assign(world, {
    api: { ...world.api, setKillSwitch: (...args: Parameters<typeof set>) => (written.push(args[1]), set(...args)) },
  });
  return written;
}

test("an earlier halt keeps its reason through the move and its undo", async () => {
  const world = new FakeWorld();
  const journal = new MemoryJournal(world);
  world.state.halt = HALT;
  await world.api.setKillSwitch("agent", MARKED);
  const written = recordSwitches(world);
  await performMove(options(world, journal));
  expect(await world.api.killSwitch()).toEqual(MARKED);
  await undoMove(options(world, journal), true);
  expect(await world.api.killSwitch()).toEqual(MARKED);
  expect(written).toEqual(written.map(() => MARKED));
});

test("a halt ordered while legacy's API is stopped takes over the kill switch, which is never turned off", async () => {
  const world = new FakeWorld();
  const written = recordSwitches(world);
  const stop = world.host.stop;
  Object.assign(world, {
    host: { ...world.host, stop: (writer: never) => ((world.state.halt = HALT), stop(writer)) },
  });
  await performMove(options(world, new MemoryJournal(world)));
  expect(await world.api.killSwitch()).toEqual(MARKED);
  expect(written).not.toContainEqual(expect.objectContaining({ enabled: false }));
});
