/** Tests how alerts in the format of Prometheus's notifier are forwarded to the operator. */
import { ruleFile } from "../../constructs/metrics/rules";
import { FEED_NAMES } from "../../contracts/markets";
import { PrometheusAlertMonitor } from "../../runtime/guardian/prometheus-alerts";
import { environment } from "../jobs/support/example-environment";
import { PageRecorder } from "./support/page-recorder";

const START = Date.parse("2026-01-01T00:00:00Z");
const NODE_DOWN_ALERT = {
  labels: { alertname: "NodeAway", node: "server-2", severity: "critical" },
  annotations: { summary: "server-2 does not answer", help: "gvfx status" },
  generatorURL: "http://gvfx-metrics:9090/graph",
};

let now: number;
let forwarded: (readonly [severity: string, summary: string])[];
let alerts: PrometheusAlertMonitor;
let pages: PageRecorder["pages"];
beforeEach(() => {
  [now, forwarded] = [START, []];
  ({ pages } = new PageRecorder(
    () => now,
    ({ severity, summary }) => forwarded.push([severity, summary]),
  ));
  alerts = new PrometheusAlertMonitor({ FeedsSilent: { forMs: 120_000, resolveAfterMs: 900_000 } }, pages, () => now);
});
function post(text: string): void {
  expect(alerts.receive(text)).toBe(true);
  alerts.report();
}
/** Posts a firing alert. Prometheus sets `endsAt` four resend intervals ahead. */
const postFiring = () =>
  post(JSON.stringify([{ ...NODE_DOWN_ALERT, startsAt: new Date(START), endsAt: new Date(now + 240_000) }]));
const postResolved = () =>
  post(JSON.stringify([{ ...NODE_DOWN_ALERT, startsAt: new Date(START), endsAt: new Date(now) }]));

test("forwards a firing alert once, however often Prometheus resends it, and once when it resolves", () => {
  for (let minute = 0; minute < 10; minute++, now += 60_000) postFiring();
  for (let minute = 0; minute < 10; minute++, now += 60_000) postResolved();
  expect(forwarded).toEqual([
    ["critical", "server-2 does not answer. gvfx status"],
    ["info", "Resolved: server-2 does not answer"],
  ]);
});

test("a long-lasting warning, such as a certificate's, is repeated daily", () => {
  for (; now <= START + 2 * 86_400_000; now += 60_000) {
    post(JSON.stringify([{ labels: { alertname: "CertificateEnds", severity: "warning" } }]));
    pages.remind();
  }
  expect(forwarded).toHaveLength(3);
});

test("forwards an alert again if it fires after it has resolved", () => {
  for (const send of [postFiring, postResolved, postFiring]) send();
  expect(forwarded.map(([severity]) => severity)).toEqual(["critical", "info", "critical"]);
});

test("does not forward Prometheus's Outage alert, which duplicates the guardian's own outage page", () => {
  post(JSON.stringify([{ labels: { alertname: "Outage", severity: "critical", finding: "api" } }]));
  expect(forwarded).toEqual([]);
});

describe("stale feeds", () => {
  const { rules } = (ruleFile(environment) as { groups: { rules: { alert: string; annotations: object }[] }[] })
    .groups[0];
  const { annotations } = rules.find(({ alert }) => alert === "FeedsSilent")!;
  const PAIRS = ["A", "B", "C", "D", "E", "F", "G"];
  let firing: string[];
  beforeEach(() => void (firing = []));

  /** A double of Prometheus' evaluations, during which these feeds are stale, each given as "feed pair". */
  function keepStale(seconds: number, stale: string[]): void {
    for (const end = now + seconds * 1_000; now < end; now += 15_000) {
      for (const series of new Set([...firing, ...stale])) {
        const [feed, pair] = series.split(" ");
        const labels = { alertname: "FeedsSilent", severity: "critical", feed, pair };
        post(JSON.stringify([{ labels, annotations, endsAt: new Date(now + (stale.includes(series) ? 240_000 : 0)) }]));
      }
      firing = stale;
      alerts.report();
    }
  }

  test("feeds that become stale together send one page that names them all", () => {
    const all = FEED_NAMES.flatMap((feed) => PAIRS.map((pair) => `${feed} ${pair}`));
    keepStale(15, all.slice(0, 10));
    keepStale(3_600, all);
    const feeds = `${[...FEED_NAMES].sort().join(", ")} of ${PAIRS.join(", ")}`;
    expect(forwarded).toEqual([["critical", `Stale feeds while the worker is running: ${feeds}. gvfx data coverage`]]);
  });

  test("feeds that become stale after the first page was sent are grouped into one additional page", () => {
    keepStale(60, ["funding A"]);
    keepStale(60, ["funding A", "ticker A"]);
    keepStale(3_600, ["funding A", "ticker A", "ticker B"]);
    expect(forwarded.map(([, summary]) => /: (.*)\./.exec(summary)![1])).toEqual([
      "funding of A",
      "funding of A; ticker of A, B",
    ]);
  });

  test("a flapping feed pages once, and its page is open only while it is stale", () => {
    for (let n = 0; n < 3; n++) {
      keepStale(60, ["ticker A"]);
      expect(pages.list()).toMatchObject([{ id: "measured:FeedsSilent" }]);
      keepStale(15, []);
      expect(pages.list()).toEqual([]);
      keepStale(840, []);
    }
    expect(forwarded).toHaveLength(1);
    keepStale(600, []);
    expect(forwarded.slice(1)).toEqual([["info", "Resolved: Stale feeds while the worker is running"]]);
  });
});
