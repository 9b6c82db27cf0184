/** The agent's pauses, from a double of the app's responses to the operator's alerts. */
import { reportTradingAgentPauses } from "../../runtime/guardian/agent-pauses";
import { readTradingAgentRuns } from "../../runtime/guardian/agent-runs";
import { PageRecorder } from "./support/page-recorder";

let now: number;
let app: Record<"runs" | "audit" | "status" | "alerts", Record<string, unknown>[]>;
let alerts: string[];
let recorder: PageRecorder;

const iso = () => new Date(now).toISOString();
const audit = (action: string) =>
  app.audit.unshift({ action: `rl_agent.${action}`, resource_id: "r1", created_at: iso() });
const setStatus = (status: string) => Object.assign(app.runs[0], { status, updated_at: iso() });
const read = () =>
  readTradingAgentRuns(async (path) => {
    const name = /(\w+)(\?|$)/.exec(path)![1] as keyof typeof app;
    return name === "audit" ? { data: app.audit } : app[name];
  });
async function advance(seconds: number) {
  for (const end = now + seconds * 1_000; now < end; now += 16_000)
    reportTradingAgentPauses(recorder.pages, recorder.memory, await read(), "http://app");
}

beforeEach(() => {
  [now, alerts] = [Date.UTC(2027, 0), []];
  app = {
    runs: [{ id: "r1", pair: "XAUTUSDT", mode: "paper", status: "running" }],
    audit: [],
    status: [{ pair: "XAUTUSDT", source_type: "bingx_open_interest", enabled: true, status: "ok" }],
    alerts: [],
  };
  audit("start");
  now += 60_000;
  recorder = new PageRecorder(
    () => now,
    ({ severity, summary }) => alerts.push(`${severity} ${summary}`),
  );
});

test("if the app pauses the trading agent, one alert gives the cause and outlasts the feed's recovery and a guardian restart", async () => {
  app.alerts = [{ metric: "ingestion_lag_seconds", created_at: iso(), metadata: app.status[0] }];
  setStatus("paused");
  await advance(32);
  expect(alerts).toEqual([
    "critical The trading agent's paper run r1 on XAUTUSDT was paused by the app at 2027-01-01 00:01:00 UTC: stale feeds (bingx_open_interest). " +
      "It makes no decisions until you resume it. Fix: raise the default thresholds to " +
      "29400 s for funding, and 300 s for open interest, index price and trades " +
      "(see docs/guides/app.md#freshness-thresholds); then, " +
      "when it is safe to trade, press Resume at http://app/rl-agent",
  ]);
  recorder.restart();
  await advance(3_600);
  expect(recorder.pages.list()).toMatchObject([{ id: "agent:r1" }]);
  setStatus("running");
  await advance(32);
  expect(alerts.slice(1)).toEqual(["info Resolved: the agent's paper run r1 on XAUTUSDT is running."]);
  expect(recorder.pages.list()).toEqual([]);
});

test("a pause by the operator raises no alert, even if its audit entry arrives late and later drops out of the log", async () => {
  setStatus("paused");
  await advance(1);
  audit("pause");
  await advance(60);
  expect(await read()).toMatchObject([{ pause: { by: "operator" } }]);
  app.audit = [];
  await advance(600);
  setStatus("stopped");
  await advance(32);
  expect([alerts, recorder.memory.pauses]).toEqual([[], {}]);
});

test("an alert is sent if the trading agent's own failed decision pauses its run right after the operator resumed it", async () => {
  setStatus("paused");
  audit("pause");
  await advance(32);
  audit("resume");
  setStatus("paused");
  audit("decision");
  await advance(600);
  expect(alerts).toEqual([expect.stringContaining("a decision failed a check")]);
});

test("a trading agent run that is resumed and paused again between two checks raises a second alert", async () => {
  setStatus("paused");
  await advance(32);
  audit("resume");
  setStatus("paused");
  await advance(600);
  expect(alerts.map((alert) => alert.split(" ")[0])).toEqual(["critical", "critical"]);
});

test("a paused trading agent raises an alert within two minutes if the audit log does not show who paused it", async () => {
  app.audit = [];
  setStatus("paused");
  await advance(100);
  expect(alerts).toEqual([expect.stringContaining("does not show who paused it")]);
});

test("if a paused trading agent run has a newer run, the alert says to stop that one first, or the app would resume the wrong run", async () => {
  setStatus("paused");
  app.runs.unshift({ id: "r2", pair: "BTC-USDT", mode: "live", status: "running" });
  await advance(32);
  expect(alerts).toEqual([expect.stringContaining("first stop that on BTC-USDT")]);
});

test("an API response that is not a list of agent runs throws, instead of being read as no runs", async () => {
  await expect(readTradingAgentRuns(async () => ({ error: "no" }))).rejects.toThrow("contains no list");
});
