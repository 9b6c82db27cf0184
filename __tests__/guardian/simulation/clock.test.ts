/** Tests the guardian on a node whose wall clock steps, or differs from the others'. */
import { HOUR, MINUTE, SECOND, Simulation } from "./support/simulation";

let sim: Simulation;
beforeEach(async () => {
  sim = await new Simulation().start();
  await sim.advance(2 * MINUTE);
});

const listAbout = (page: string) => sim.listChanges().filter((change) => change.endsWith(` ${page}`));

describe.each([-10, 10, -1_440, 1_440])("a clock step of %i minutes", (minutes) => {
  const step = () => void (sim.clock.skewMs += minutes * MINUTE);

  test("delays no heartbeat", async () => {
    step();
    await sim.advance(3 * MINUTE);
    const times = [...sim.heartbeats, sim.clock.now];
    const gaps = times.slice(1).map((at, index) => at - times[index]);
    expect(Math.max(...gaps)).toBeLessThanOrEqual(40 * SECOND);
  });

  test("neither delays nor hastens a pending page", async () => {
    await sim.fail("worker", 10 * SECOND);
    step();
    await sim.advance(5 * SECOND);
    expect(listAbout("outage")).toEqual([]);
    await sim.advance(10 * SECOND);
    expect(listAbout("outage")).toEqual(["new outage"]);
  });

  test.each([
    ["exchange", "outage"],
    ["long", "positions:books"],
    ["orders", "measured:OrdersFailed"],
    ["candles:BTC-USDT", "market-data:differing"],
  ])("does not hide %s", async (fault, page) => {
    step();
    await sim.fail(fault, 2 * MINUTE);
    expect(listAbout(page)).toEqual([`new ${page}`]);
  });

  test("does not move a reminder", async () => {
    sim.settings.alerts.repeatIntervalMs = 5 * MINUTE;
    await sim.start();
    await sim.fail("worker", 2 * MINUTE);
    step();
    await sim.advance(3 * MINUTE);
    expect(listAbout("outage")).toEqual(["new outage"]);
    await sim.advance(MINUTE);
    expect(sim.received.filter(({ change }) => change === "reminder")[0]?.pages).toContainEqual({
      id: "outage",
      revision: 1,
    });
  });

  test("does not delay the next attempt to deliver a page", async () => {
    sim.destination = () => ({ status: 503 });
    await sim.fail("worker", MINUTE);
    step();
    sim.destination = undefined;
    await sim.advance(MINUTE);
    expect(listAbout("outage")).toEqual(["new outage"]);
  });
});

describe("a silence of five minutes ends after five minutes", () => {
  const PAGE = "outage:node:server-2";
  async function expectEndAfter(ms: number): Promise<void> {
    await sim.fail("node:server-2", ms - 30 * SECOND);
    expect(listAbout("outage")).toEqual([]);
    await sim.advance(MINUTE);
    expect([listAbout("outage"), (await sim.readPages()).silences]).toEqual([["new outage"], []]);
  }

  test("if the guardian's clock steps back", async () => {
    await sim.silence(PAGE, 5 * MINUTE);
    await sim.advance(MINUTE);
    sim.clock.skewMs = -HOUR;
    await expectEndAfter(4 * MINUTE);
  });

  test("if the guardian's clock was behind from its start", async () => {
    sim.clock.skewMs = -HOUR;
    await sim.start();
    await sim.silence(PAGE, 5 * MINUTE);
    await expectEndAfter(5 * MINUTE);
  });

  test.each([false, true])("if the operator's clock is ahead (restart: %s)", async (restarts) => {
    await sim.silence(PAGE, 5 * MINUTE, HOUR);
    await sim.advance(2 * MINUTE);
    if (restarts) await sim.start();
    await expectEndAfter(3 * MINUTE);
  });
});

test("a successor whose clock is a day behind reminds within the interval, and resolves the page", async () => {
  sim.settings.alerts.repeatIntervalMs = 5 * MINUTE;
  await sim.fail("worker", MINUTE);
  sim.clock.skewMs = -24 * HOUR;
  await sim.start("server-1");
  await sim.advance(6 * MINUTE);
  await sim.recover("worker", MINUTE);
  const alerts = sim.received.filter(({ pages }) => pages?.some(({ id }) => id === "outage"));
  expect(alerts.map(({ change }) => change)).toEqual(["new", "reminder", "resolved"]);
});

test.each([-10, 0, 10])("a silent backup stream pages and stays open with a skew of %i minutes", async (minutes) => {
  sim.clock.skewMs = minutes * MINUTE;
  await sim.fail("stream", 5 * MINUTE);
  expect(listAbout("backup-stream")).toEqual(["new backup-stream"]);
});
