/** Tests how alerts in the format of Prometheus's notifier are forwarded to the operator. */
import { Readable } from "node:stream";
import type { IncomingMessage } from "node:http";
import { PrometheusAlertForwarder } from "../../runtime/guardian/prometheus-alerts";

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

test.each([
  ["no JSON", "{", 400],
  ["no list", "{}", 400],
  ["an alert without a name", '[{"labels":{}}]', 400],
  ["too much", " ".repeat(2 ** 20 + 1), 413],
])("%s is refused, and no alert is sent", async (_what, text, status) => {
  expect([await post(text), forwarded]).toEqual([status, []]);
});
