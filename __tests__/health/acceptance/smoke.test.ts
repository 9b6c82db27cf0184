import { Duration } from "../../../contracts/units";
import { FEED_NAMES, type Feed } from "../../../contracts/markets";
import { expectTranscript } from "../../command/support/transcript";
import { acceptanceCommands } from "../../../scripts/health/acceptance/command";
import { describeDuplicateWorkers, selectWorkerPublicAddress } from "../../../scripts/health/acceptance/options";
import type { LeaseStatus } from "../../../scripts/worker/assess";
import { formatAcceptanceResult } from "../../../scripts/health/acceptance/report";
import {
  runAcceptanceChecks,
  type AcceptanceResult,
  type CheckResult,
} from "../../../scripts/health/acceptance/result";
import { combineCheckResults } from "../../../migration/cutover/combine-checks";
import { smokeChecks, type SmokeOptions, CONTINUOUS_MARKET_DATA_FEEDS } from "../../../scripts/health/acceptance/smoke";
import { AppDouble, RowsDouble, TOKEN } from "./support/app-double";
import { saidBy } from "./support/outcome-matchers";

const signal = new AbortController().signal;
const SILENCE = Duration.seconds(30);
const LIVE = 2 * CONTINUOUS_MARKET_DATA_FEEDS.length;

let app: AppDouble;
let rows: RowsDouble;
let workerRuns: boolean;
beforeEach(async () => {
  [app, rows, workerRuns] = [await new AppDouble().start(), new RowsDouble(), true];
});
afterEach(() => app.close());

const smoke = (more: Partial<SmokeOptions> = {}): Promise<CheckResult[]> =>
  runAcceptanceChecks(smokeChecks(options(more)), signal);

function options(more: Partial<SmokeOptions> = {}): SmokeOptions {
  return {
    side: "nomad",
    apis: [app.url],
    frontends: [app.url],
    rlServices: [app.url],
    token: TOKEN,
    pairs: ["BTC-USDT", "ETH-USDT"],
    data: rows,
    maxSilence: Object.fromEntries(
      FEED_NAMES.map((feed) => [feed, feed === "candles" ? Duration.minutes(2) : SILENCE]),
    ) as Record<Feed, Duration>,
    interval: "1m",
    apart: Duration.seconds(15),
    workerRuns: () => Promise.resolve(workerRuns),
    wait: (time) => Promise.resolve(void (rows.time += time.milliseconds)),
    commands: { why: "gvfx why", lease: "gvfx lease status", log: "gvfx logs gvfx-worker" },
    ...more,
  };
}
/** Returns the checks that did not pass, by id. */
const wrong = (checks: readonly CheckResult[]) =>
  Object.fromEntries(
    checks
      .filter(({ outcome }) => outcome.verdict !== "pass")
      .map(({ id, outcome }) => [id, `${outcome.verdict}: ${outcome.detail}`]),
  );

test("a working deployment passes every smoke check, whichever deployment (legacy or Nomad) user traffic is routed to", async () => {
  const checks = await smoke();
  expect(wrong(checks)).toEqual({});
  expect(checks.map(({ id }) => id)).toEqual([
    "api-health",
    "api-gaps",
    "api-alerts",
    "api-agents",
    "api-risk-limits",
    "api-token",
    "rl-health",
    "frontend",
    "frontend-api",
    "fresh",
    "alive",
  ]);
  expect(combineCheckResults(checks, "gvfx smoke")).toEqual({ verdict: "pass", detail: "11 checks passed" });
  const smokeOf = () => Promise.resolve(smokeChecks(options()));
  expectTranscript("smoke", [], await saidBy(acceptanceCommands, ["smoke"], { smoke: smokeOf }));
});

test("a smoke check of the Nomad deployment fails if the response came from the legacy deployment", async () => {
  app.heeds = false;
  expect(wrong(await smoke())).toMatchObject({
    "api-health": expect.stringMatching(/^fail: .*came from legacy, not from nomad/),
    frontend: expect.stringContaining("from legacy"),
  });
  // Legacy is queried directly, without a gateway.
  app.side = undefined;
  expect(wrong(await smoke({ side: "legacy" }))).toEqual({});
});

test.each<[string, string, (double: AppDouble) => void, RegExp]>([
  [
    "api-gaps",
    "a 200 of another form",
    (it) => (it.gaps = { generated_at: "2026-01-01T12:00:00Z", totals: {} }),
    /^fail: .*answered 200 in an unexpected format: totals\.open/,
  ],
  [
    "api-alerts",
    "an object where a list must be",
    (it) => (it.alerts = {}),
    /^fail: .*in an unexpected format: the body/,
  ],
  [
    "frontend",
    "a page that is none",
    (it) => (it.page = { status: 200, type: "application/json", text: "{}" }),
    /^fail: .*not with an HTML page/,
  ],
  ["frontend", "an error page", (it) => (it.page = { ...it.page, status: 500 }), /^fail: .*answered 500/],
])("the smoke check %s fails when the response is %s", async (id, _what, plant, said) => {
  plant(app);
  expect(wrong(await smoke())).toEqual({
    [id]: expect.stringMatching(said),
    ...(id === "api-alerts" ? { "frontend-api": expect.anything() } : {}),
  });
});

test("the smoke test fails if the API accepts a request without a token; the check is skipped if no token is configured", async () => {
  app.open = true;
  expect(wrong(await smoke())).toEqual({ "api-token": expect.stringMatching(/^fail: .*answered 200 without a token/) });
  expect((await smoke({ token: undefined })).map(({ id }) => id)).not.toContain("api-token");
});

test("the smoke test fails if a single API path responds without a token, or if the RL service's health endpoint returns 503", async () => {
  app.exempt = ["/ops/gaps/health"];
  expect(wrong(await smoke())).toEqual({
    "api-token": expect.stringContaining("/ops/gaps/health answered 200 without a token"),
  });
  app.exempt = [];
  const unhealthy = await new AppDouble().start();
  try {
    unhealthy.health = { status: 503, body: { detail: { error: "ml_dependencies_missing" } } };
    expect(wrong(await smoke({ rlServices: [unhealthy.url] }))).toEqual({
      "rl-health": expect.stringMatching(/^fail: .*\/health answered 503/),
    });
  } finally {
    await unhealthy.close();
  }
});

test("the agents and risk limits checks fail if the app's storage for trading agents is unavailable", async () => {
  app.trades = false;
  expect(Object.keys(wrong(await smoke()))).toEqual(["api-agents", "api-risk-limits"]);
});

test("the checks of an interrupted smoke test are inconclusive, and none fails", async () => {
  const found = await runAcceptanceChecks(smokeChecks(options()), AbortSignal.abort());
  const verdict = (id: string) => found.find((check) => check.id === id)!.outcome.verdict;
  expect(["api-health", "api-token", "rl-health", "frontend", "fresh"].map(verdict)).toEqual(
    Array(5).fill("inconclusive"),
  );
  expect(found.some(({ outcome }) => outcome.verdict === "fail")).toBe(false);
});

test("the smoke test fails and names the stale feeds when market data is 5 minutes old, even though the API responds with 200", async () => {
  rows.stoppedAt = rows.time - Duration.minutes(5).milliseconds;
  const found = wrong(await smoke());
  expect(found).toEqual({
    fresh: expect.stringContaining(
      `fail: ${LIVE} of ${LIVE} pairs and feeds are stale: BTC-USDT candles (older than 2m`,
    ),
    alive: expect.stringMatching(/^fail: BTC-USDT: no new row/),
  });
});

test("the freshness check fails and names the feed if a single market data feed of one trading pair has no rows", async () => {
  rows.missing.add("ETH-USDT mark_index");
  expect(wrong(await smoke())).toEqual({
    fresh: `fail: 1 of ${LIVE} pairs and feeds are stale: ETH-USDT mark_index (older than 30s, or none)`,
  });
});

test("if no new market data rows arrive, the smoke test fails when a worker is running and is inconclusive when none is", async () => {
  rows.stoppedAt = rows.time;
  expect(wrong(await smoke())).toEqual({ alive: expect.stringMatching(/^fail: .*although a worker runs/) });
  workerRuns = false;
  rows.stoppedAt = rows.time;
  expect(wrong(await smoke())).toEqual({ alive: expect.stringMatching(/^inconclusive: .*no worker runs/) });
});

test("two running workers fail the smoke test, and are reported on its first line", async () => {
  const twoWorkers = async () => "Nomad's worker, who holds the lease, and the legacy worker, process 12: BOTH TRADE";
  const checks = await smoke({ twoWorkers });
  expect(wrong(checks)).toEqual({ "one-worker": expect.stringMatching(/^fail: TWO WORKERS: .*process 12/) });
  const result = {
    version: 1,
    name: "smoke",
    environment: "e",
    createdAt: "",
    verdict: "fail",
    figures: [],
    lanes: [],
  };
  expect(formatAcceptanceResult({ ...result, checks } as AcceptanceResult)).toMatch(/^TWO WORKERS: /);
  expect(wrong(await smoke({ twoWorkers: async () => undefined }))).toEqual({});
});

test("an unreachable service fails with its address, and the others are still checked", async () => {
  const gone = "http://127.0.0.1:9";
  const found = wrong(await smoke({ apis: [app.url, gone] }));
  expect(Object.keys(found)).toEqual(
    ["health", "gaps", "alerts", "agents", "risk-limits", "token"].map((what) => `api-${what}`),
  );
  expect(found["api-health"]).toContain(gone);
  expect(found["api-health"]).not.toContain(`${app.url}:`);
});

test("the smoke test requires the worker's public IP address to be on the exchange's allowlist, if there is one", async () => {
  const from = (address: string | null, expected: boolean | null) => ({
    publicAddress: async () => ({ address, expected }),
  });
  expect(wrong(await smoke(from("198.51.100.7", true)))).toEqual({});
  expect(wrong(await smoke(from("203.0.113.9", false)))).toEqual({
    "public-address": expect.stringMatching(/203\.0\.113\.9.*refuses/),
  });
  expect(Object.keys(wrong(await smoke(from(null, null))))).toEqual(["public-address"]);
});

test("the public IP address to check is that of the running worker, or of the standby worker if none is running yet", () => {
  const state = (childPid: number | null, address: string) => ({ childPid, publicAddress: { address } }) as never;
  const [standby, running] = [state(null, "198.51.100.7"), state(12, "198.51.100.8")];
  const selected = [[standby], [standby, running], []].map((states) => selectWorkerPublicAddress(states)?.address);
  expect(selected).toEqual(["198.51.100.7", "198.51.100.8", undefined]);
});

test("the freshness check is inconclusive if there is no pair or feed to check", async () => {
  expect(wrong(await smoke({ pairs: ["Gold-USDT"] }))).toEqual({ fresh: expect.stringMatching(/^inconclusive: /) });
});

test("the single-worker check is inconclusive if the legacy host cannot be checked for a second worker", async () => {
  const judge = async (unleased: LeaseStatus["seen"]["unleased"]) =>
    wrong(
      await smoke({
        twoWorkers: async () => describeDuplicateWorkers({ verdict: "held", seen: { unleased } } as LeaseStatus),
      }),
    );
  expect(await judge([])).toEqual({});
  expect(await judge({ problem: "timed out" })).toEqual({
    "one-worker": expect.stringMatching(/^inconclusive: .*timed out/),
  });
});

test.each([
  ["a paused pair", { kind: "symbol", symbol: "BTC-USDT" }, "fail"],
  ["an outage", { kind: "outage" }, "inconclusive"],
  ["our own error", { kind: "request" }, "fail"],
] as const)(
  "when no trading pair has data and the exchange fault is %s, the data checks are inconclusive only for an outage, and otherwise fail",
  async (_, fault, verdict) => {
    const data = Object.assign(new RowsDouble(), { times: async () => [], openTimes: async () => [] });
    const found = wrong(await smoke({ data, exchangeFaults: async () => [{ ...fault, message: "refused" }] }));
    expect(Object.entries(found).map(([id, text]) => `${id} ${text.split(":")[0]}`)).toEqual([
      `fresh ${verdict}`,
      `alive ${verdict}`,
    ]);
  },
);
