/** Tests that the incidents in PagerDuty's double mirror the guardian's pages. */
import { TOKENS } from "../support/doubles";
import { answerAfter } from "./support/destinations";
import { MINUTE, SECOND, Simulation } from "./support/simulation";

const ORDERS = "measured:OrdersFailed";

let sim: Simulation;
beforeEach(async () => {
  sim = await new Simulation().usePagerDuty().start();
  await sim.advance(2 * MINUTE);
});
afterEach(() => expect(sim.pagerDuty.rejected).toEqual([]));

const listStatuses = () => sim.pagerDuty.listStatuses();

test("each occurrence and each escalation rings with a key of its own", async () => {
  await sim.flap("frontend", 1);
  await sim.fail("frontend", MINUTE);
  await sim.fail("worker", MINUTE);
  expect(listStatuses()).toEqual(["resolved outage", "resolved outage", "triggered outage"]);
  const keys = sim.pagerDuty.incidents.map(({ key }) => key);
  expect([...new Set(keys)]).toEqual(Array(3).fill(expect.stringMatching(`^${sim.settings.environment}/\\d+$`)));
  await sim.recover("frontend worker", MINUTE);
  expect(sim.pagerDuty.listOpen()).toEqual([]);
});

test("a flapping fault rings three times, and its last incident stays open until the page resolves", async () => {
  await sim.flap("frontend", 6);
  expect(listStatuses()).toEqual(["resolved outage", "resolved outage", "triggered outage"]);
  await sim.advance(30 * MINUTE);
  expect(listStatuses()).toEqual(Array(3).fill("resolved outage"));
});

test("a reminder has its page's own title and severity, and reopens an incident that was resolved by hand", async () => {
  sim.settings.alerts.repeatIntervalMs = 10 * MINUTE;
  await sim.start();
  await sim.fail("orders worker volume", 2 * MINUTE);
  sim.pagerDuty.incidents.find(({ page }) => page === ORDERS)!.status = "resolved";
  await sim.advance(11 * MINUTE);
  const open = Object.fromEntries(sim.pagerDuty.listOpen().map((it) => [it.page, it]));
  expect(open).toMatchObject({
    [ORDERS]: { severity: "critical", title: expect.stringMatching(/^(?!.*NO WORKER).*Failed orders/s) },
    outage: { triggers: Array(2).fill({ title: expect.stringMatching(/^(?!.*Failed orders).*NO WORKER/s) }) },
    "storage:backup:filling": { severity: "warning" },
  });
});

test("each of 70 pages that open together has its own incident", async () => {
  sim.fullDisks = 70;
  await sim.advance(30 * SECOND);
  expect(new Set(sim.pagerDuty.listOpen().map(({ page }) => page)).size).toBe(70);
  sim.fullDisks = 0;
  await sim.advance(30 * SECOND);
  expect([sim.pagerDuty.incidents.length, sim.pagerDuty.listOpen()]).toEqual([70, []]);
});

describe("a silence", () => {
  beforeEach(async () => {
    await sim.fail("worker", MINUTE);
    await sim.silence("outage:worker", 5 * MINUTE);
    await sim.advance(15 * SECOND);
  });

  test("acknowledges the incident, which the recovery resolves", async () => {
    expect(listStatuses()).toEqual(["acknowledged outage"]);
    await sim.recover("worker", MINUTE);
    expect(listStatuses()).toEqual(["resolved outage"]);
  });

  test.each([false, true])("that ends while the page is open rings again (restart: %s)", async (restarts) => {
    if (restarts) await sim.start();
    await sim.advance(5 * MINUTE);
    expect(listStatuses()).toEqual(["resolved outage", "triggered outage"]);
  });

  test("does not keep a new condition of the page from ringing", async () => {
    await sim.fail("frontend", MINUTE);
    expect(listStatuses()).toEqual(["resolved outage", "triggered outage"]);
  });
});

describe("a guardian that is lost while Nomad is down", () => {
  // The successor also reports the monitoring gap, whose incident the operator resolves.
  const listOpen = () =>
    sim.pagerDuty.listOpen().filter(({ triggers }) => triggers[0].details.kind !== "monitoring-gap");

  test.each([1, 2])("leaves no incident open, and the next outage rings (%i lost)", async (guardians) => {
    for (let lost = 0; lost < guardians; lost++) {
      await sim.fail("nomad", MINUTE);
      if (lost < guardians - 1) await sim.start();
    }
    expect(listOpen()).not.toEqual([]);
    sim.faults.clear();
    await sim.start();
    await sim.advance(2 * MINUTE);
    expect(listOpen()).toEqual([]);
    const before = sim.pagerDuty.incidents.length;
    await sim.fail("worker", 30 * SECOND);
    expect(listStatuses().slice(before)).toEqual(["triggered outage"]);
  });

  test("leaves none of 20 incidents open", async () => {
    sim.fullDisks = 19;
    await sim.fail("nomad", MINUTE);
    expect(listOpen()).toHaveLength(20);
    sim.fullDisks = 0;
    sim.faults.clear();
    await sim.start();
    await sim.advance(2 * MINUTE);
    expect(listOpen()).toEqual([]);
  });

  test("has a successor whose own page rings and stays open, although Nomad is still down", async () => {
    await sim.fail("nomad", MINUTE);
    await sim.start();
    await sim.advance(MINUTE);
    await sim.start();
    await sim.fail("orders", 2 * MINUTE);
    await sim.recover("nomad", 2 * MINUTE);
    expect(listOpen()).toMatchObject([{ page: ORDERS, status: "triggered" }]);
    await sim.recover("orders", MINUTE);
    expect(listOpen()).toEqual([]);
  });
});

test("a restart neither resolves an open page's incident nor rings again", async () => {
  await sim.fail("worker", MINUTE);
  await sim.start();
  await sim.advance(2 * MINUTE);
  expect(listStatuses()).toEqual(["triggered outage"]);
});

test("the resolutions of a new guardian do not delay a page, even if each is answered slowly", async () => {
  sim.destination = answerAfter(11 * SECOND);
  await sim.start();
  await sim.fail("worker", 27 * SECOND);
  expect(listStatuses()).toEqual(["triggered outage"]);
});

test("after PagerDuty's outage, ended pages are resolved, and one that never rang opens a warning", async () => {
  await sim.fail("frontend", MINUTE);
  sim.destination = () => ({ status: 503 });
  await sim.flap("orders", 1);
  await sim.recover("frontend", MINUTE);
  await sim.start();
  sim.destination = undefined;
  await sim.advance(2 * MINUTE);
  expect(sim.pagerDuty.incidents).toMatchObject([
    { page: "outage", status: "resolved" },
    { status: "triggered", severity: "warning", title: expect.stringContaining("Failed orders") },
  ]);
});

test("a restart does not resolve the incident of a notice", async () => {
  const reply = sim.guardian.call("POST", "/alerts/test", { authorization: `Bearer ${TOKENS.API_TOKEN}` });
  await sim.advance(MINUTE);
  await reply;
  await sim.start();
  await sim.advance(MINUTE);
  expect(listStatuses()).toEqual(["triggered test"]);
});
