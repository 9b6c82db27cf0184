/** Tests the queue of alerts with destinations that are down, slow or flooded. */
import { answerAfter } from "./support/destinations";
import { MINUTE, SECOND, Simulation, type Destination } from "./support/simulation";

const ORDERS = "measured:OrdersFailed";
const DOWN: Destination = () => ({ status: 503 });

let sim: Simulation;
beforeEach(async () => {
  sim = await new Simulation().start();
  await sim.advance(2 * MINUTE);
});

const listIds = (index: number) => sim.received[index].pages?.map(({ id }) => id).sort();

describe("after an outage of the destination", () => {
  beforeEach(() => void (sim.destination = DOWN));
  async function restore(): Promise<void> {
    sim.destination = undefined;
    await sim.advance(MINUTE);
  }

  test("open critical pages go first, and an ended page is quoted in one summary, although the frontend flapped", async () => {
    await sim.flap("orders", 1, 2 * MINUTE);
    await sim.flap("frontend", 15);
    await sim.fail("long", 2 * MINUTE);
    await restore();
    expect(sim.received).toMatchObject([
      { severity: "critical" },
      { severity: "critical" },
      { kind: "summary", change: "resolved", severity: "warning", pages: [{ id: ORDERS }] },
    ]);
    expect([listIds(0), listIds(1)].flat().sort()).toEqual(["outage", "positions:books"]);
    expect(sim.received[2].summary).toContain("Failed orders");
  });

  test("a page that got worse is one message with its current text, which counts those that it replaces", async () => {
    for (const orders of [1, 5, 20]) {
      sim.values.orders = orders;
      await sim.fail("orders", 90 * SECOND);
    }
    expect((await sim.readPages()).undelivered?.count).toBe(1);
    await restore();
    expect(sim.received).toMatchObject([
      { severity: "critical", replaces: 2, summary: expect.stringContaining(": 20") },
    ]);
  });

  test("the resolutions of pages that the operator has seen are one notice", async () => {
    sim.destination = undefined;
    await sim.fail("orders frontend late-backup", MINUTE);
    sim.destination = DOWN;
    await sim.recover("orders frontend late-backup", 2 * MINUTE);
    await restore();
    expect(sim.received.slice(3)).toMatchObject([{ kind: "summary", change: "resolved", severity: "info" }]);
    expect(listIds(3)).toEqual(["late:backup", ORDERS, "outage"]);
  });

  test("no message resolves a page that is open again", async () => {
    await sim.flap("orders late-backup", 1);
    await sim.fail("orders", MINUTE);
    await restore();
    expect(sim.listChanges()).toEqual([`new ${ORDERS}`, "resolved late:backup"]);
  });

  test("500 pages that have ended are one summary, which a restart does not lose", async () => {
    sim.fullDisks = 500;
    await sim.advance(20 * SECOND);
    sim.fullDisks = 0;
    await sim.advance(20 * SECOND);
    await sim.start();
    await restore();
    expect(sim.received).toMatchObject([{ kind: "summary", severity: "warning" }]);
    const counts = sim.received[0].summary.match(/\b\d+\b/g)!.map(Number);
    const listed = sim.received[0].pages?.length ?? 0;
    // The summary lists each page, or counts those that it does not list.
    expect([0, ...counts].some((count) => count === 500 || count + listed === 500)).toBe(true);
  });
});

describe("a slow destination", () => {
  test.each([11, 50])("that answers after %i s gets each message once", async (seconds) => {
    sim.destination = answerAfter(seconds * SECOND);
    await sim.flap("frontend", 1, 2 * MINUTE);
    await sim.fail("long", 4 * MINUTE);
    expect(sim.listChanges()).toEqual(["new outage", "resolved outage", "new positions:books"]);
    expect(await sim.readPages()).not.toHaveProperty("undelivered");
  });

  test("that answers after 100 s gets one repetition, 55 s after the first request", async () => {
    sim.destination = answerAfter(100 * SECOND);
    await sim.fail("frontend", 6 * MINUTE);
    expect(sim.listChanges()).toEqual(["new outage", "new outage"]);
    expect(sim.attempts[1] - sim.attempts[0]).toBeGreaterThanOrEqual(55 * SECOND);
    expect(sim.attempts[1] - sim.attempts[0]).toBeLessThanOrEqual(MINUTE);
  });

  test("delays each further message by at most a second", async () => {
    sim.destination = answerAfter(50 * SECOND);
    sim.fullDisks = 3;
    await sim.advance(30 * SECOND);
    expect(sim.received).toHaveLength(3);
    expect(sim.attempts[2] - sim.attempts[0]).toBeLessThanOrEqual(2 * SECOND);
  });
});

test.each([
  ["never answered", 0],
  ["rejected as invalid", 400],
  ["answered with a server error", 500],
])("a message that is %s does not delay another page", async (_, status) => {
  sim.destination = ({ body }) => ({ status: body.includes(ORDERS) ? status : 200 });
  await sim.fail("orders", 3 * MINUTE);
  await sim.fail("worker", 27 * SECOND);
  expect(sim.listChanges()).toEqual(["new outage"]);
});

describe("many pages", () => {
  test.each([
    [10, 10],
    [11, 1],
    [500, 1],
  ])("%i that open together send %i message(s), which list them all", async (pages, messages) => {
    sim.fullDisks = pages;
    await sim.advance(20 * SECOND);
    expect(sim.received.map(({ kind }) => kind)).toEqual(Array(messages).fill(messages > 1 ? "measured" : "storm"));
    expect(new Set(sim.received.flatMap((_, index) => listIds(index))).size).toBe(pages);
  });

  test("after 60 messages in an hour, critical ones are grouped once a minute, and warnings wait", async () => {
    for (; sim.fullDisks < 100; await sim.advance(15 * SECOND)) {
      sim.fullDisks += 4;
      if (sim.fullDisks === 80) sim.faults.add("volume");
    }
    await sim.advance(MINUTE);
    const critical = sim.received.filter(({ severity }) => severity === "critical");
    const times = critical.slice(60).map(({ receivedAt }) => receivedAt);
    expect(Math.min(...times.slice(1).map((at, index) => at - times[index]))).toBeGreaterThanOrEqual(55 * SECOND);
    expect(new Set(critical.flatMap(({ pages = [] }) => pages.map(({ id }) => id))).size).toBe(100);
    await sim.advance(14 * MINUTE);
    expect(sim.listChanges()).toContain("new storage:backup:filling");
  });
});

test("alerts and heartbeats have a User-Agent", async () => {
  await sim.fail("worker", MINUTE);
  expect([sim.received.length, sim.heartbeats.length > 0]).toEqual([1, true]);
  expect(sim.requests.filter(({ headers }) => !headers?.["user-agent"])).toEqual([]);
});
