/** Tests that no fault pages later than it did in release 1.3.0. */
import { MINUTE, SECOND, Simulation } from "./support/simulation";

// The figures are those of that release's guardian in this simulation. Prometheus' alerts have none, because that
// release received them in another way.
test.each([
  ["worker", 24, 24],
  ["frontend", 24, 24],
  ["postgres", 24, 24],
  ["node:server-1", 4, 4],
  ["nomad", 24, 24],
  ["consul", 24, 24],
  ["exchange", 36, 36],
  ["kill-switch", 24, 24],
  ["long", 76, 88],
  ["key", 44, 52],
  ["agent", 28, 20],
  ["candles:BTC-USDT", 13, 5],
  ["late-backup", 4, 4],
  ["backup-run", 4, 4],
])("%s pages within %i s, and within %i s when it returns", async (fault, ...limits) => {
  const sim = await new Simulation().start();
  await sim.advance(2 * MINUTE);
  for (const seconds of limits) {
    const since = sim.clock.now;
    await sim.flap(fault, 1, Math.ceil(seconds / 60) * MINUTE, MINUTE);
    const page = sim.received.find(({ severity, receivedAt }) => severity === "critical" && receivedAt > since);
    expect(((page?.receivedAt ?? Infinity) - since) / SECOND).toBeLessThanOrEqual(seconds);
  }
});
