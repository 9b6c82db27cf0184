/** Tests the incidents of PagerDuty's double in random histories. */
import { FAULTS } from "./support/faults";
import { checkHistories, History, limitMessages } from "./support/history";
import { MINUTE, Simulation } from "./support/simulation";

function checkEachFaultRings(history: History): void {
  const { incidents } = history.sim.pagerDuty;
  const { now } = history.sim.clock;
  for (const { fault, since } of history.owed.filter(({ at, canDeliver }) => at === now && canDeliver)) {
    const { page, text } = FAULTS[fault];
    const own = incidents.filter((it) => it.page === page);
    const report = (guarantee: string) =>
      history.violations.push({ guarantee, fault, at: new Date(now), own: structuredClone(own) });
    const hasRung = own.some(
      ({ severity, triggers: [{ at, details }] }) =>
        severity === "critical" && at >= since && text.test(JSON.stringify(details)),
    );
    if (!hasRung) report("each occurrence rings");
    if (!own.some(({ status }) => status === "triggered")) report("a lasting fault has an unacknowledged incident");
  }
}

async function checkSilencesAcknowledged(history: History): Promise<void> {
  const { sim } = history;
  const isRecent = ({ from }: { from: number }) => sim.clock.now - from < 3 * MINUTE;
  if (history.silences.length === 0 || history.silences.some(isRecent)) return;
  if (["destination", "very slow"].some((name) => history.heldWithin(name, 11 * MINUTE))) return;
  // The findings of an outage share an incident, so each of them must be silenced.
  const toPage = (id: string) => (id.startsWith("outage:") && id !== "outage:kill-switch" ? "outage" : id);
  const { pages } = await sim.readPages();
  for (const page of new Set(pages.map(({ id }) => toPage(id)))) {
    if (pages.some(({ id, silencedUntil }) => toPage(id) === page && !silencedUntil)) continue;
    // A finding that has just recovered is no longer listed, but keeps its page open.
    if (history.spans.some(({ fault, to }) => FAULTS[fault].page === page && to < Infinity && isRecent({ from: to })))
      continue;
    const open = sim.pagerDuty.listOpen().filter((it) => it.page === page);
    if (open.length > 0) history.seen.add("silenced incident");
    if (open.some(({ status }) => status !== "acknowledged"))
      history.violations.push({ guarantee: "a silenced page is acknowledged", page, at: new Date(sim.clock.now) });
  }
}

function checkIncidents(history: History): void {
  const { incidents, rejected } = history.sim.pagerDuty;
  if (rejected.length > 0) history.violations.push({ guarantee: "each event is well-formed", rejected });
  for (const page of new Set(incidents.flatMap((it) => it.page ?? []))) {
    const own = incidents.filter((it) => it.page === page);
    const report = (guarantee: string) => history.violations.push({ guarantee, page, own });
    if (own.some(({ status }) => status !== "resolved")) report("no incident remains open");
    if (new Set(own.map(({ key }) => key)).size < own.length) report("each incident has its own key");
    // The end of a silence rings again.
    const limit = limitMessages(history, page) + history.silences.filter(({ id }) => id.startsWith(page)).length;
    if (Object.values(FAULTS).some((it) => it.page === page) && own.length > limit)
      report("the number of incidents is bounded");
  }
}

test("in random histories, each occurrence rings, a silence acknowledges, each incident is resolved, and their number is bounded", async () => {
  const seen = await checkHistories(10, async (steps) => {
    const history = new History(new Simulation().usePagerDuty(), async (it) => {
      checkEachFaultRings(it);
      await checkSilencesAcknowledged(it);
    });
    await history.runAll(steps);
    checkIncidents(history);
    return history;
  });
  expect(seen).toEqual(expect.arrayContaining(["silenced incident", "owed after flapping", "clock step"]));
}, 3_600_000);
