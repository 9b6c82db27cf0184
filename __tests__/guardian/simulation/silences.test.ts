/** Tests when a silence ends, and when it holds. */
import { HOUR, MINUTE, SECOND, Simulation } from "./support/simulation";

let sim: Simulation;
beforeEach(async () => {
  sim = await new Simulation().start();
  await sim.advance(2 * MINUTE);
});

const listSilences = async () => (await sim.readPages()).silences.map(({ id }) => id);
const listCritical = () => sim.received.filter(({ severity }) => severity === "critical");

describe("a silence of an open page", () => {
  beforeEach(async () => {
    await sim.fail("worker", MINUTE);
    await sim.silence("outage:worker", 4 * HOUR);
    await sim.advance(MINUTE);
  });

  test.each(["no", "an early", "a late"])(
    "ends 15 minutes after the recovery, so that the next dead worker pages at once (with %s restart)",
    async (restart) => {
      await sim.recover("worker", 5 * MINUTE);
      if (restart === "an early") await sim.start();
      await sim.advance(9 * MINUTE);
      expect(await listSilences()).toEqual(["outage:worker"]);
      await sim.advance(2 * MINUTE);
      if (restart === "a late") await sim.start();
      expect(await listSilences()).toEqual([]);
      await sim.fail("worker", 25 * SECOND);
      expect(sim.listChanges()).toEqual(["new outage", "resolved outage", "new outage"]);
    },
  );

  test("holds for a short return, and ends once a return has lasted 10 minutes", async () => {
    await sim.recover("worker", 5 * MINUTE);
    await sim.fail("worker", 9 * MINUTE);
    expect(listCritical()).toHaveLength(1);
    await sim.advance(2 * MINUTE);
    expect([listCritical().length, await listSilences()]).toEqual([2, []]);
  });

  test("holds for a return until it has lasted three times the longest earlier occurrence", async () => {
    await sim.advance(4 * MINUTE);
    await sim.recover("worker", 2 * MINUTE);
    await sim.fail("worker", 16 * MINUTE);
    expect(listCritical()).toHaveLength(1);
    await sim.advance(3 * MINUTE);
    expect([listCritical().length, await listSilences()]).toEqual([2, []]);
  });

  test("holds while its fault flaps, and ends when the page resolves", async () => {
    await sim.recover("worker", MINUTE);
    await sim.flap("worker", 3);
    await sim.advance(20 * MINUTE);
    await sim.flap("worker", 1);
    await sim.advance(28 * MINUTE);
    expect([listCritical().length, await listSilences()]).toEqual([1, ["outage:worker"]]);
    await sim.advance(2 * MINUTE);
    expect([await sim.listOpen(), await listSilences()]).toEqual([[], []]);
  });

  test("holds while the fault cannot be checked", async () => {
    await sim.fail("consul", 17 * MINUTE);
    await sim.recover("consul", 2 * MINUTE);
    expect((await sim.readPages()).pages).toMatchObject([{ id: "outage:worker", silencedUntil: expect.any(String) }]);
  });

  test("can be set again after it has ended", async () => {
    await sim.recover("worker", 16 * MINUTE);
    await sim.fail("worker", MINUTE);
    expect(listCritical()).toHaveLength(2);
    await sim.silence("outage:worker", HOUR);
    await sim.advance(MINUTE);
    expect((await sim.readPages()).pages).toMatchObject([{ silencedUntil: expect.any(String) }]);
  });
});

test("a silence that was set in advance holds through recoveries and restarts until it expires", async () => {
  await sim.silence("outage:node:server-2", 55 * MINUTE);
  await sim.advance(16 * MINUTE);
  await sim.flap("node:server-2", 1, 2 * MINUTE, 17 * MINUTE);
  await sim.start();
  await sim.fail("node:server-2", 19 * MINUTE);
  expect([sim.received, await listSilences()]).toEqual([[], ["outage:node:server-2"]]);
  await sim.advance(2 * MINUTE);
  expect(sim.received).toMatchObject([{ change: "new", causes: "node:server-2" }]);
});
