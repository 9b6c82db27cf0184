/** Tests a guardian that finds a damaged, a very large, or an earlier release's state. */
import { INCIDENTS_VARIABLE } from "../../../contracts/variables";
import { SILENCES_VARIABLE } from "../../../runtime/guardian/paging/silences";
import release130 from "./state-of-1.3.0.json";
import { MINUTE, SECOND, Simulation } from "./support/simulation";

let sim: Simulation;
beforeEach(() => void (sim = new Simulation()));

const store = (state: string) => sim.platform.variables.set(INCIDENTS_VARIABLE, { state });
const readStored = () => JSON.parse(sim.platform.variables.get(INCIDENTS_VARIABLE)!.state);
const listDamage = () => sim.received.filter(({ kind }) => kind === "damaged-state");

/** Returns copies of a JSON value, each with one part replaced by a value of another type, and that part's path. */
function listMutations(value: unknown, path = "state"): [string, unknown][] {
  if (typeof value !== "object" || value === null) return [[path, { wrong: null }]];
  const parts = Object.entries(value).slice(0, Array.isArray(value) ? 1 : undefined);
  const replace = (key: string, part: unknown) => Object.assign(structuredClone(value), { [key]: part });
  return [
    [path, 7],
    ...parts.flatMap(([key, part]) =>
      listMutations(part, `${path}.${key}`).map(([at, it]): [string, unknown] => [at, replace(key, it)]),
    ),
  ];
}

describe("a damaged state", () => {
  test.each([
    '{"paging":{"pag',
    "null",
    "[1]",
    '{"paging":{"pages":7,"alerts":{}}}',
    '{"paging":{"pages":[null],"alerts":[null]}}',
    '{"paging":{"pages":[{"id":"outage","conditions":"x"}],"alerts":[]}}',
    '{"pages":"outage"}',
    '{"positions":null}',
    '{"positions":{"known":{"at":"x","positions":7}},"pauses":{"r1":null},"runs":{"job":{"handled":1}}}',
  ])("%s is reported once and replaced, and hides no page", async (state) => {
    store(state);
    await sim.start();
    await sim.fail("worker", MINUTE);
    await sim.start();
    await sim.advance(MINUTE);
    expect(sim.received).toMatchObject([
      { kind: "damaged-state", severity: "warning" },
      { change: "new", symptoms: "worker" },
    ]);
    expect(await sim.readPages()).toMatchObject({ isComplete: true, pages: [{ id: "outage:worker" }] });
  });

  test("keeps its sound parts", async () => {
    await sim.start();
    await sim.fail("worker late-backup", MINUTE);
    store(JSON.stringify({ ...readStored(), positions: 7 }));
    await sim.start();
    await sim.advance(MINUTE);
    expect(sim.received.slice(2)).toMatchObject([{ kind: "damaged-state" }]);
    expect((await sim.listOpen()).sort()).toEqual(["late:backup", "outage:worker"]);
  });

  test("with a wrong type at any depth is reported, and stops neither the guardian nor its pages", async () => {
    await sim.start();
    await sim.flap("frontend", 3, 30 * SECOND);
    await sim.silence("outage:frontend", 60 * MINUTE);
    sim.destination = () => ({ status: 503 });
    await sim.flap("late-backup", 1, 10 * SECOND);
    await sim.fail("backup-run", 10 * SECOND);
    const [{ now }, variables] = [sim.clock, [...sim.platform.variables]];
    // The further fields of an alert have no fixed types.
    const isFree = /\.facts\.|\.(recoveryPoint|copied|lastSuccess|lastFailure|failure)$/;
    const mutations = listMutations(readStored()).filter(([path]) => !isFree.test(path));
    const failures = [];
    for (const [path, state] of mutations) {
      sim = new Simulation();
      sim.clock.now = now;
      for (const [name, items] of variables) sim.platform.variables.set(name, items);
      store(JSON.stringify(state));
      await sim.start();
      await sim.fail("node:server-1", 10 * SECOND);
      const hasPaged = sim.received.some(({ causes }) => causes === "node:server-1");
      if (!hasPaged || listDamage().length !== 1) failures.push({ path, hasPaged, warnings: listDamage().length });
    }
    expect([mutations.length > 30, failures]).toEqual([true, []]);
  });
});

test("500 open pages are stored, listed by the successor without paging again, and resolved by it", async () => {
  await sim.start();
  sim.fullDisks = 500;
  await sim.advance(30 * SECOND);
  const [ids, sent] = [(await sim.listOpen()).sort(), sim.received.length];
  await sim.start();
  expect([ids.length, (await sim.listOpen()).sort()]).toEqual([500, ids]);
  await sim.advance(2 * MINUTE);
  expect(sim.received).toHaveLength(sent);
  sim.fullDisks = 0;
  await sim.advance(MINUTE);
  const resolved = sim.received.slice(sent).flatMap(({ pages = [] }) => pages.map(({ id }) => id));
  expect([await sim.listOpen(), resolved.sort()]).toEqual([[], ids]);
});

describe("the state of release 1.3.0", () => {
  // The file is what that release's guardian stored in this simulation, and left open in PagerDuty's double. In its
  // last three minutes the destination was down, while an order failed, a late backup caught up and a backup failed.
  const FAULTS = "frontend kill-switch long short disk volume backup-run";
  const OPEN = [
    "backup:failed",
    "measured:DiskFull:server-1:/dev/sda1",
    "outage:frontend",
    "outage:kill-switch",
    "positions:books",
    "storage:backup:filling",
  ];
  async function upgrade(): Promise<void> {
    sim.clock.now = release130.stoppedAt + 10 * SECOND;
    store(JSON.stringify(release130.state));
    sim.platform.variables.set(SILENCES_VARIABLE, { silences: JSON.stringify(release130.silences) });
    for (const incident of release130.incidents)
      sim.pagerDuty.incidents.push({ ...incident, status: "triggered", triggers: [] });
    for (const fault of FAULTS.split(" ")) sim.faults.add(fault);
    await sim.start();
    await sim.advance(4 * MINUTE);
  }

  test("keeps its pages open without paging again, and has its queued alerts delivered", async () => {
    await upgrade();
    expect((await sim.listOpen()).sort()).toEqual(OPEN);
    expect(sim.received).toMatchObject([
      { severity: "critical", pages: [{ id: "backup:failed" }] },
      { kind: "summary", severity: "warning", summary: expect.stringContaining("Failed orders") },
    ]);
    expect(sim.received[1].pages?.map(({ id }) => id).sort()).toEqual(["late:backup", "measured:OrdersFailed"]);
    await sim.recover(FAULTS, 2 * MINUTE);
    const resolved = sim.received.slice(2).flatMap(({ change, pages }) => (change === "resolved" ? pages : []));
    expect([await sim.listOpen(), resolved.length]).toEqual([[], OPEN.length]);
  });

  test("keeps its silences, of which only that of an open page ends with the recovery", async () => {
    await upgrade();
    const silenced = (await sim.readPages()).pages.filter(({ silencedUntil }) => silencedUntil);
    expect(silenced).toMatchObject([{ id: "outage:kill-switch", silencedUntil: release130.silences[0].until }]);
    await sim.recover(FAULTS, 17 * MINUTE);
    expect((await sim.readPages()).silences).toMatchObject([{ id: "outage:node:server-2" }]);
  });

  test("has its incidents in PagerDuty acknowledged, escalated and resolved by their keys", async () => {
    sim.usePagerDuty();
    await upgrade();
    expect(sim.pagerDuty.listStatuses()).toEqual([
      "resolved late:backup",
      "triggered storage:backup:filling",
      "triggered measured:DiskFull:server-1:/dev/sda1",
      "triggered outage",
      "acknowledged outage:kill-switch",
      "triggered positions:books",
      "triggered backup:failed",
      "triggered summary",
    ]);
    await sim.fail("worker", MINUTE);
    const outages = sim.pagerDuty.incidents.filter(({ page }) => page === "outage");
    expect(outages.map(({ status }) => status)).toEqual(["resolved", "triggered"]);
    await sim.recover(`${FAULTS} worker`, 2 * MINUTE);
    expect(sim.pagerDuty.listOpen().filter(({ page }) => page)).toEqual([]);
  });
});
