/** Tests the pages for faults that come and go, or keep growing. */
import { limitDaily, NTFY_DAILY_QUOTA } from "./support/destinations";
import { MINUTE, SECOND, Simulation } from "./support/simulation";

let sim: Simulation;
beforeEach(async () => {
  sim = await new Simulation().start();
  await sim.advance(2 * MINUTE);
});

const listAbout = (page: string) => sim.received.filter(({ pages }) => pages?.some(({ id }) => id === page));
const listCritical = (page: string) => listAbout(page).filter(({ severity }) => severity === "critical");
const FLAPPING = /^Flapping/;

describe("a fault that comes and goes", () => {
  test("market data that is off and on by the minute sends three critical messages in an hour, and one last resolution", async () => {
    await sim.flap("exchange", 30);
    expect(listAbout("outage")).toMatchObject([
      { change: "new", summary: expect.not.stringMatching(/flapping/i) },
      { change: "resolved" },
      { change: "new", summary: expect.stringContaining("may be flapping") },
      { change: "resolved" },
      { severity: "critical", summary: expect.stringMatching(FLAPPING) },
    ]);
    expect(sim.received).toHaveLength(5);
    await sim.advance(28 * MINUTE);
    expect([await sim.listOpen(), sim.received.length]).toEqual([["outage:data"], 5]);
    await sim.advance(2 * MINUTE);
    expect([await sim.listOpen(), sim.listChanges().slice(5)]).toEqual([[], ["resolved outage"]]);
  });

  test.each([
    ["worker", "outage", 1],
    ["kill-switch", "outage:kill-switch", 1],
    ["orders", "measured:OrdersFailed", 1],
    ["backup-run", "backup:failed", 1],
    ["late-backup", "late:backup", 1],
    ["key", "positions:key", 2],
    ["long", "positions:books", 2],
    ["candles:BTC-USDT", "market-data:differing", 2],
  ])("%s pages three times, and then stays open as %s", async (fault, page, minutes) => {
    await sim.flap(fault, 5, minutes * MINUTE, MINUTE);
    expect(listCritical(page).map(({ summary }) => FLAPPING.test(summary))).toEqual([false, false, true]);
    expect(listAbout(page)).toHaveLength(5);
    expect(await sim.listOpen()).toEqual([expect.stringContaining(page)]);
  });

  test("adds no permanent ledger entries for further cycles", async () => {
    const pruned = ["summary", "verdict", "trading"];
    const listEntries = () =>
      [...sim.platform.variables].flatMap(([path, { kind }]) =>
        path.startsWith(sim.settings.ledger) && !pruned.includes(kind) ? [kind] : [],
      );
    await sim.flap("exchange", 5);
    const entries = listEntries();
    await sim.flap("exchange", 5);
    expect(entries).toContain("outage");
    expect(listEntries()).toEqual(entries);
  });

  test("leaves the day's quota for a later position difference", async () => {
    // One tenth of the quota is left, so that the test needs one tenth of the time.
    sim.destination = limitDaily(NTFY_DAILY_QUOTA / 10);
    await sim.flap("exchange", 15);
    await sim.fail("long", 2 * MINUTE);
    expect(sim.listChanges().at(-1)).toBe("new positions:books");
  });

  test("is a first occurrence again if it was absent for more than 30 minutes", async () => {
    await sim.flap("frontend", 2);
    await sim.advance(30 * MINUTE);
    await sim.flap("frontend", 1);
    expect(listAbout("outage").slice(4)).toMatchObject([
      { change: "new", summary: expect.not.stringMatching(/flapping/i) },
      { change: "resolved" },
    ]);
  });

  test("does not count a return that comes with a new cause, such as a lost node", async () => {
    await sim.flap("worker", 2);
    await sim.flap("node:server-1 worker", 1);
    expect(sim.received.slice(4)).toMatchObject([
      { change: "new", causes: "node:server-1", summary: expect.not.stringMatching(FLAPPING) },
      { change: "resolved" },
    ]);
    expect(await sim.listOpen()).toEqual([]);
  });

  test("keeps its count through restarts", async () => {
    for (let cycle = 0; cycle < 5; cycle++) {
      await sim.flap("frontend", 1);
      await sim.start();
    }
    await sim.advance(MINUTE);
    expect(listCritical("outage").map(({ summary }) => FLAPPING.test(summary))).toEqual([false, false, true]);
    expect([sim.received.length, await sim.listOpen()]).toEqual([5, ["outage:frontend"]]);
  });

  test("has reminders that say so, and are sent only while the fault is present", async () => {
    sim.settings.alerts.repeatIntervalMs = 10 * MINUTE;
    await sim.start();
    await sim.flap("frontend", 3);
    await sim.advance(15 * MINUTE);
    expect(sim.received).toHaveLength(5);
    await sim.flap("frontend", 1);
    expect(sim.received.slice(5)).toMatchObject([{ change: "reminder", summary: expect.stringContaining("Flapping") }]);
  });

  test.each([
    [1, 10],
    [5, 15],
  ])("after occurrences of %i min, pages once more when it has lasted %i min", async (minutes, limit) => {
    await sim.flap("frontend", 3, minutes * MINUTE, MINUTE);
    await sim.fail("frontend", (limit - 1.5) * MINUTE);
    expect(sim.received).toHaveLength(5);
    await sim.advance(2.5 * MINUTE);
    expect(sim.received.slice(5)).toMatchObject([{ change: "worse", severity: "critical", symptoms: "frontend" }]);
    await sim.advance(11 * MINUTE);
    expect(sim.received).toHaveLength(6);
  });

  test.each([
    ["frontend", "worker", 25, /NO WORKER RUNS/],
    ["long", "short", 95, /short is 50/],
  ])("%s does not delay a new condition of its page (%s)", async (flapping, fault, seconds, summary) => {
    await sim.flap(flapping, 4, 2 * MINUTE, MINUTE);
    await sim.fail(fault, seconds * SECOND);
    expect(sim.received.slice(5)).toMatchObject([{ severity: "critical", summary: expect.stringMatching(summary) }]);
  });

  test.each([
    ["exchange", "feed:ticker", "measured:FeedsSilent", 1],
    ["exchange", "candles:BTC-USDT", "market-data:differing", 1],
    ["postgres", "late-backup", "late:backup", 1],
    ["frontend", "errors", "measured:ErrorsForUsers", 0],
  ])("between the occurrences of %s, %s sends as %s %i critical message(s)", async (cause, fault, page, count) => {
    await sim.flap(cause, 3, MINUTE, 3 * MINUTE);
    sim.faults.add(fault);
    await sim.flap(cause, 3, MINUTE, 3 * MINUTE);
    expect(listCritical(page)).toHaveLength(count);
  });
});

describe("a fault that keeps getting worse", () => {
  /** Returns the position differences that paged. */
  async function growDifference(amounts: readonly number[]): Promise<number[]> {
    const paged = [];
    for (const amount of amounts) {
      const before = sim.received.length;
      sim.platform.sizes.long = sim.platform.sizes.app + amount;
      await sim.fail("long", 2 * MINUTE);
      if (sim.received.length > before) paged.push(amount);
    }
    return paged;
  }

  test("a position difference pages at its first increase, and then at 4 and 16 times the last paged amount", async () => {
    expect(await growDifference([10, 11, 20, 35, 43, 44, 80, 150, 280, 500, 700, 704])).toEqual([10, 11, 44, 704]);
  });

  test("a position difference pages when it doubles in one step", async () => {
    expect(await growDifference([10, 11, 12, 24, 25])).toEqual([10, 11, 24]);
  });

  test("a position difference pages when it exceeds its silence", async () => {
    expect(await growDifference([10, 11, 12])).toEqual([10, 11]);
    await sim.silence("positions:books", 60 * MINUTE);
    expect(await growDifference([12, 13, 14])).toEqual([13]);
  });

  test("each documented threshold of a Prometheus rule pages", async () => {
    for (const orders of [1, 2, 3, 5, 10, 20, 50, 100, 500]) {
      sim.values.orders = orders;
      await sim.fail("orders", 90 * SECOND);
    }
    expect(sim.received.map(({ change }) => change)).toEqual(["new", ...Array(6).fill("worse")]);
  });

  test("a page whose cause keeps changing waits 1, 2, 4 and 8 minutes after its twelfth message", async () => {
    for (const letter of "ghijklmnopqrstuvwxyzGHIJKLMNOPQRSTUVWXYZ") {
      sim.platform.cause = `no volume ${letter}${letter}`;
      await sim.fail("backup-run", 30 * SECOND);
    }
    await sim.advance(2 * MINUTE);
    const times = sim.received.map(({ receivedAt }) => receivedAt);
    const waits = times.slice(1).map((at, index) => Math.floor((at - times[index]) / MINUTE));
    expect(waits).toEqual([...Array(11).fill(0), 1, 2, 4, 8]);
    expect(sim.received.at(-1)?.summary).toContain(sim.platform.cause);
  });
});
