/** Tests the messages that a JSON destination receives in random histories. */
import { FAULTS } from "./support/faults";
import { checkHistories, History, limitMessages } from "./support/history";
import { HOUR, MINUTE, SECOND, Simulation, type Received } from "./support/simulation";

const REMINDER_WITHIN = HOUR + 5 * MINUTE + 30 * SECOND;

const isNaming = (fault: string) => (alert: Received) =>
  alert.severity === "critical" && FAULTS[fault].text.test(JSON.stringify(alert));
/** Returns whether a message says that it stands for others. */
const isCombined = ({ kind, replaces }: Received) => ["summary", "storm"].includes(kind) || Boolean(replaces);

/** Returns the messages about a page, without the repetitions of an unanswered request. */
function listAbout({ received }: Simulation, page: string): Received[] {
  const alerts = received.filter((it) => it.pages?.some(({ id }) => id === page) && it.change !== "update");
  return alerts.filter(
    (it, index) =>
      !alerts
        .slice(0, index)
        .some(({ at, change, summary }) => at === it.at && change === it.change && summary === it.summary),
  );
}

function checkEachFaultDelivered(history: History): void {
  for (const { fault, at, canDeliver, since } of history.owed) {
    const all = listAbout(history.sim, FAULTS[fault].page);
    const earlier = all.filter(({ receivedAt }) => receivedAt <= at);
    const incident = earlier.slice(earlier.findLastIndex(({ change }) => change === "resolved") + 1);
    const report = (guarantee: string) => history.violations.push({ guarantee, fault, at: new Date(at), all });
    const isNamed = incident.filter(({ receivedAt }) => receivedAt >= since).some(isNaming(fault));
    if (canDeliver) {
      const withinMs = REMINDER_WITHIN + history.measureClockError(at - 2 * HOUR, at);
      if (!isNamed) report("a lasting fault pages");
      else if (at - incident.at(-1)!.receivedAt > withinMs) report("an open page is repeated");
      continue;
    }
    const later = history.sim.received.filter(({ receivedAt }) => receivedAt > at);
    // A summary does not list a page that is open again, but names it.
    const isReported = (it: Received) =>
      all.includes(it)
        ? isNaming(fault)(it) || (isCombined(it) && it.severity !== "info")
        : it.kind === "summary" && it.severity === "warning" && it.summary.includes(FAULTS[fault].page);
    if (!isNamed && !later.some(isReported)) report("an undelivered page is reported later");
  }
}

function checkNoEarlyRepeat(history: History, page: string): void {
  const alerts = listAbout(history.sim, page);
  const report = (guarantee: string, alert?: Received) => history.violations.push({ guarantee, page, alert, alerts });
  alerts.forEach((alert, index) => {
    const before = alerts[index - 1];
    const isOpen = before !== undefined && before.change !== "resolved";
    // A summary names, but does not list, a page that has ended and opened again.
    const hasReopened = history.sim.received.some(
      ({ kind, summary, receivedAt }) => kind === "summary" && receivedAt >= alert.receivedAt && summary.includes(page),
    );
    if ((alert.change === "new") === isOpen && !isCombined(alert) && !(isOpen && hasReopened))
      report("a page is new, open, then resolved", alert);
    if (alert.change === "reminder" && before) {
      const intervalMs = HOUR - history.measureClockError(before.receivedAt, alert.receivedAt);
      if (alert.receivedAt - before.receivedAt < intervalMs) report("no early reminder", alert);
    }
    if (alert.change !== "resolved") return;
    const incident = alerts.slice(alerts.findLastIndex((it, at) => at < index && it.change === "resolved") + 1, index);
    const isLasting = history.spans.some(({ fault, from, to }) => {
      const isNamed = (it: Received) =>
        history.toTrueTime(it) > from + MINUTE && it.change !== "reminder" && isNaming(fault)(it);
      return FAULTS[fault].page === page && to > history.toTrueTime(alert) && incident.some(isNamed);
    });
    if (isLasting) report("no resolution while a named fault lasts", alert);
  });
  if (alerts.at(-1)?.change !== "resolved") report("each page is resolved");
  if (!Object.values(FAULTS).some((it) => it.page === page)) return;
  const silences = history.silences.filter(({ id }) => id.startsWith(page)).length;
  const count = alerts.filter(({ change }) => change === "new" || change === "worse").length;
  // A silence that ends because its fault has returned adds no message to the occurrence's own, unless the fault flaps.
  if (count > limitMessages(history, page) + (history.episodes.some(({ flaps }) => flaps) ? silences : 0))
    report("the number of messages is bounded");
}

test("in random histories, each lasting critical fault pages in time, is never repeated early, and is resolved, and the number of messages is bounded", async () => {
  const seen = await checkHistories(15, async (steps) => {
    const history = new History(new Simulation());
    await history.runAll(steps);
    const { received } = history.sim;
    checkEachFaultDelivered(history);
    for (const page of new Set(received.flatMap(({ pages = [] }) => pages.map(({ id }) => id))))
      checkNoEarlyRepeat(history, page);
    for (const { change = "event", kind, summary } of received)
      history.seen
        .add(change)
        .add(kind)
        .add(summary.startsWith("Flapping") ? "flapping" : change);
    return history;
  });
  const changes = ["new", "worse", "reminder", "resolved", "flapping", "summary"];
  const circumstances = ["owed while undeliverable", "owed after flapping", "clock step"];
  const destinations = ["slow destination", "nearly used up destination"];
  expect([...changes, ...circumstances, ...destinations].filter((it) => !seen.includes(it))).toEqual([]);
}, 3_600_000);
