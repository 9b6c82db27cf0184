/** Tests how alerts from a double of Prometheus' API are forwarded to the operator. */
import { ruleFile } from "../../constructs/metrics/rules";
import { FEED_NAMES } from "../../contracts/markets";
import { PrometheusAlertMonitor, type PrometheusRule } from "../../runtime/guardian/prometheus-alerts";
import { environment } from "../jobs/support/example-environment";
import { PageRecorder } from "./support/page-recorder";

const START = Date.parse("2026-01-01T00:00:00Z");
const NODE_DOWN_ALERT = {
  labels: { alertname: "NodeAway", node: "server-2", severity: "critical" },
  annotations: { summary: "server-2 does not answer", help: "gvfx status" },
};

let now: number;
let forwarded: (readonly [severity: string, summary: string])[];
let alerts: PrometheusAlertMonitor;
let rules: PrometheusRule[];
let pages: PageRecorder["pages"];
beforeEach(async () => {
  [now, forwarded] = [START, []];
  ({ pages } = new PageRecorder(
    () => now,
    ({ severity, summary }) => forwarded.push([severity, summary]),
  ));
  const settings = { url: "", rules: { FeedsSilent: { resolveAfterMs: 900_000 } } };
  const read = async () => rules;
  alerts = new PrometheusAlertMonitor(settings, pages, () => now, read);
  await evaluate([]);
  now += 90_000;
});
/** Lets the monitor read an evaluation in which these alerts fire. */
function evaluate(firing: Omit<PrometheusRule["alerts"][0], "state">[], health = "ok"): Promise<void> {
  rules = ["NodeAway", "CertificateEnds", "Outage", "FeedsSilent"].map((name) => ({
    name,
    health,
    alerts: firing.filter(({ labels }) => labels.alertname === name).map((it) => ({ ...it, state: "firing" })),
  }));
  return alerts.check();
}

test("forwards a firing alert once, however often it is read, and once when it resolves", async () => {
  for (let minute = 0; minute < 20; minute++, now += 60_000) await evaluate(minute < 10 ? [NODE_DOWN_ALERT] : []);
  expect(forwarded).toEqual([
    ["critical", "server-2 does not answer. gvfx status"],
    ["info", "Resolved: server-2 does not answer"],
  ]);
});

test.each(["unknown", "err"])("a rule whose health is %s resolves nothing, and pages if that lasts", async (health) => {
  await evaluate([NODE_DOWN_ALERT]);
  for (let minute = 0; minute < 20; minute++, now += 60_000) await evaluate([], health);
  expect(pages.list().map(({ id }) => id)).toEqual(["measured:NodeAway:server-2", "prometheus:unread"]);
});

test("a long-lasting warning, such as a certificate's, is repeated daily", async () => {
  for (const end = now + 2 * 86_400_000; now <= end; now += 60_000) {
    await evaluate([{ labels: { alertname: "CertificateEnds", severity: "warning" } }]);
    pages.remind();
  }
  expect(forwarded).toHaveLength(3);
});

test("forwards an alert again if it fires after it has resolved", async () => {
  for (const firing of [[NODE_DOWN_ALERT], [], [NODE_DOWN_ALERT]]) await evaluate(firing);
  expect(forwarded.map(([severity]) => severity)).toEqual(["critical", "info", "critical"]);
});

test("does not forward Prometheus's Outage alert, which duplicates the guardian's own outage page", async () => {
  await evaluate([{ labels: { alertname: "Outage", severity: "critical", finding: "api" } }]);
  expect(forwarded).toEqual([]);
});

describe("stale feeds", () => {
  const { rules } = (ruleFile(environment) as { groups: { rules: { alert: string; annotations: object }[] }[] })
    .groups[0];
  const { annotations } = rules.find(({ alert }) => alert === "FeedsSilent")!;
  const PAIRS = ["A", "B", "C", "D", "E", "F", "G"];

  /** A double of Prometheus' evaluations, during which these feeds are stale, each given as "feed pair". */
  async function keepStale(seconds: number, stale: string[]): Promise<void> {
    const firing = stale.map((series) => {
      const [feed, pair] = series.split(" ");
      return { labels: { alertname: "FeedsSilent", severity: "critical", feed, pair }, annotations };
    });
    for (const end = now + seconds * 1_000; now < end; now += 15_000) await evaluate(firing);
  }

  test("feeds that become stale together send one page that names them all", async () => {
    const all = FEED_NAMES.flatMap((feed) => PAIRS.map((pair) => `${feed} ${pair}`));
    await keepStale(15, all.slice(0, 10));
    await keepStale(3_600, all);
    const feeds = `${[...FEED_NAMES].sort().join(", ")} of ${PAIRS.join(", ")}`;
    expect(forwarded).toEqual([["critical", `Stale feeds while the worker is running: ${feeds}. gvfx data coverage`]]);
  });

  test("feeds that become stale after the first page was sent are grouped into one additional page", async () => {
    await keepStale(60, ["funding A"]);
    await keepStale(60, ["funding A", "ticker A"]);
    await keepStale(3_600, ["funding A", "ticker A", "ticker B"]);
    expect(forwarded.map(([, summary]) => /: (.*)\./.exec(summary)![1])).toEqual([
      "funding of A",
      "funding of A; ticker of A, B",
    ]);
  });

  test("a flapping feed pages once, and its page is open only while it is stale", async () => {
    for (let n = 0; n < 3; n++) {
      await keepStale(60, ["ticker A"]);
      expect(pages.list()).toMatchObject([{ id: "measured:FeedsSilent" }]);
      await keepStale(15, []);
      expect(pages.list()).toEqual([]);
      await keepStale(840, []);
    }
    expect(forwarded).toHaveLength(1);
    await keepStale(600, []);
    expect(forwarded.slice(1)).toEqual([["info", "Resolved: Stale feeds while the worker is running"]]);
  });
});
