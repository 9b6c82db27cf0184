/** Tests how alerts in the format of Prometheus's notifier are forwarded to the operator. */
import { Readable } from "node:stream";
import type { IncomingMessage } from "node:http";
import { ruleFile } from "../../constructs/metrics/rules";
import { FEED_NAMES } from "../../contracts/markets";
import { PrometheusAlertForwarder } from "../../runtime/guardian/prometheus-alerts";
import { environment } from "../jobs/worked-example";

const START = Date.parse("2026-01-01T00:00:00Z");
const NODE_DOWN_ALERT = {
  labels: { alertname: "NodeAway", node: "server-2", severity: "critical" },
  annotations: { summary: "server-2 does not answer", help: "gvfx status" },
  generatorURL: "http://gvfx-metrics:9090/graph",
};

let now: number;
let forwarded: (readonly [severity: string, summary: string])[];
let alerts: PrometheusAlertForwarder;
beforeEach(() => {
  [now, forwarded] = [START, []];
  alerts = new PrometheusAlertForwarder(
    () => now,
    (severity, summary) => void forwarded.push([severity, summary]),
  );
});
const post = (text: string): Promise<number> =>
  alerts.handleRequest(Readable.from([text]) as unknown as IncomingMessage);
/** Posts a firing alert. Prometheus sets `endsAt` four resend intervals ahead. */
const postFiring = () =>
  post(JSON.stringify([{ ...NODE_DOWN_ALERT, startsAt: new Date(START), endsAt: new Date(now + 240_000) }]));
const postResolved = () =>
  post(JSON.stringify([{ ...NODE_DOWN_ALERT, startsAt: new Date(START), endsAt: new Date(now) }]));

test("forwards a firing alert once, however often Prometheus resends it, and once when it resolves", async () => {
  for (let minute = 0; minute < 10; minute++, now += 60_000) expect(await postFiring()).toBe(200);
  for (let minute = 0; minute < 10; minute++, now += 60_000) expect(await postResolved()).toBe(200);
  expect(forwarded).toEqual([
    ["critical", "server-2 does not answer. gvfx status"],
    ["info", "Resolved: server-2 does not answer"],
  ]);
});

test("a long-lasting alert, such as a certificate's, is repeated daily", async () => {
  for (; now <= START + 2 * 86_400_000; now += 180_000) await postFiring();
  expect(forwarded).toHaveLength(3);
});

test("forwards an alert again if it fires after it has resolved", async () => {
  for (const send of [postFiring, postResolved, postFiring]) await send();
  expect(forwarded.map(([severity]) => severity)).toEqual(["critical", "info", "critical"]);
});

test("an alert that Prometheus stopped resending, as after the loss of its node, counts as new when it returns", async () => {
  await postFiring();
  now += 600_000;
  await postFiring();
  expect(forwarded).toHaveLength(2);
});

test("a page is open while Prometheus resends its alert", async () => {
  await postFiring();
  now += 150_000;
  expect(alerts.listOpenPages()).toMatchObject([{ id: "measured:NodeAway:server-2", severity: "critical" }]);
  now += 15_000;
  expect(alerts.listOpenPages()).toEqual([]);
  await postFiring();
  await postResolved();
  expect(alerts.listOpenPages()).toEqual([]);
});

describe("stale feeds", () => {
  const { rules } = (ruleFile(environment) as { groups: { rules: { alert: string; annotations: object }[] }[] })
    .groups[0];
  const { annotations } = rules.find(({ alert }) => alert === "FeedsSilent")!;
  const PAIRS = ["A", "B", "C", "D", "E", "F", "G"];
  let firing: string[];
  beforeEach(() => void (firing = []));

  /** A double of Prometheus' evaluations, during which these feeds are stale, each given as "feed pair". */
  async function keepStale(seconds: number, stale: string[]): Promise<void> {
    for (const end = now + seconds * 1_000; now < end; now += 15_000) {
      for (const series of new Set([...firing, ...stale])) {
        const [feed, pair] = series.split(" ");
        const labels = { alertname: "FeedsSilent", severity: "critical", feed, pair };
        await post(
          JSON.stringify([{ labels, annotations, endsAt: new Date(now + (stale.includes(series) ? 240_000 : 0)) }]),
        );
      }
      firing = stale;
      alerts.sendDueAlerts();
    }
  }

  test("one cause sends one page that names them all", async () => {
    const all = FEED_NAMES.flatMap((feed) => PAIRS.map((pair) => `${feed} ${pair}`));
    await keepStale(15, all.slice(0, 10));
    await keepStale(3_600, all);
    const feeds = `${[...FEED_NAMES].sort().join(", ")} of ${PAIRS.join(", ")}`;
    expect(forwarded).toEqual([["critical", `Stale feeds while the worker is running: ${feeds}. gvfx data coverage`]]);
  });

  test("further feeds page again, together", async () => {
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
      expect(alerts.listOpenPages()).toMatchObject([{ id: "measured:FeedsSilent" }]);
      await keepStale(15, []);
      expect(alerts.listOpenPages()).toEqual([]);
      await keepStale(840, []);
    }
    expect(forwarded).toHaveLength(1);
    await keepStale(600, []);
    expect(forwarded.slice(1)).toEqual([["info", "Resolved: Stale feeds while the worker is running"]]);
  });
});

test.each([
  ["no JSON", "{", 400],
  ["no list", "{}", 400],
  ["an alert without a name", '[{"labels":{}}]', 400],
  ["too much", " ".repeat(2 ** 20 + 1), 413],
])("%s is refused, and no alert is sent", async (_what, text, status) => {
  expect([await post(text), forwarded]).toEqual([status, []]);
});
