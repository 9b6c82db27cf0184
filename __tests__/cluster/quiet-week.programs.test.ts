/** The whole guardian with its production intervals, for seven simulated days. */
import { HOUR, SECOND, Simulation } from "../guardian/simulation/support/simulation";

test("in a simulated week with a daily deploy and no incident, the guardian sends no alert or reminder and misses no heartbeat", async () => {
  const sim = await new Simulation().start();
  for (let day = 0; day < 7; day++) {
    await sim.advance(24 * HOUR);
    await sim.fail("worker", 15 * SECOND);
    sim.faults.clear();
    await sim.guardian.terminate();
    await sim.start();
  }
  expect([sim.attempts, (await sim.readPages()).pages]).toEqual([[], []]);
  expect(sim.heartbeats.filter((at, index) => at - sim.heartbeats[index - 1] > 60 * SECOND)).toEqual([]);
  // The checkpoint is written once a minute, and the time of the positions every ten.
  expect(sim.platform.stateWrites).toBeLessThan(7 * 24 * 67);
}, 1_800_000);
