/**
 * The watch over the clients' double and its clock. `Operator` has a 2 min watch, no longer than the failover budget.
 */
import { MAX_WORKER_DOWNTIME } from "../../../contracts/singleton";
import { Duration } from "../../../contracts/units";
import { smokeChecks, type SmokeOptions } from "../../../scripts/health/acceptance/smoke";
import type { GuardianLedgerEntry } from "../../../migration/cutover/guardian-entry";
import {
  WORKER_DOWNTIME_BUDGET,
  computePostCutoverMonitoringProgress,
} from "../../../migration/cutover/watch-progress";
import { FRESH_DATA_CHECK_IDS } from "../../../migration/cutover/adapters/acceptance";
import { reportAt } from "../../health/acceptance/support/worker-report";
import { ClientsDouble } from "./support/clients-double";
import { Operator } from "./support/operator";
import { perform } from "./support/procedure";

const UNCOMPARED = { startedAt: 0, missing: [], isPaused: false };

/** @param change applied before each read of the guardian's ledger, with the seconds since the traffic switch */
function createWatch(change: (planted: ClientsDouble["planted"], seconds: number) => unknown = () => undefined) {
  const clients = new ClientsDouble();
  const start = clients.now;
  const elapsed = () => (clients.now - start) / 1_000;
  clients.before = async (call) => void (call === "guardian" && change(clients.planted, elapsed()));
  return { clients, elapsed, operator: new Operator(clients) };
}
const expectLegacyKept = ({ running, watchEvidence }: ClientsDouble) =>
  expect([[...running], watchEvidence]).toEqual([["api", "frontend"], "none"]);

test.each<readonly [string, number, Parameters<typeof createWatch>[0]]>([
  ["all is healthy", 120, undefined],
  ["a failover takes 50 s", 170, (planted, s) => (planted.notTaken = s >= 60 && s < 110)],
  ["a failover spans its end", 160, (planted, s) => (planted.notTaken = s >= 120 && s < 160)],
  [
    "a trigger is inconclusive for 100 s",
    220,
    (planted, s) => (planted.guardian = s < 100 ? { rlErrorRatio: "inconclusive: few samples" } : {}),
  ],
  ["the first comparison takes 200 s", 200, (planted, s) => (planted.workerReport = s < 200 ? UNCOMPARED : undefined)],
  [
    "the report is unreadable for a while",
    120,
    (planted, s) => (planted.workerReport = s < 100 ? new Error("503") : undefined),
  ],
])("when %s, the cutover's 120 s observation period passes after %i s", async (_, seconds, change) => {
  const { operator, elapsed, clients } = createWatch(change);
  expect([(await operator.types("run")).status, elapsed(), clients.watchEvidence]).toEqual([0, seconds, "pass"]);
});

test("a stopped worker fails the cutover's observation period, also on resume, and the full period is observed after it recovers", async () => {
  const { operator, elapsed, clients } = createWatch((planted, s) => (planted.notTaken = s < 280));
  expect([(await operator.reads("the worker is stopped as the watch begins", "run")).status, elapsed()]).toEqual([
    1, 130,
  ]);
  expect([(await operator.types("run")).status, elapsed()]).toEqual([1, 260]);
  expectLegacyKept(clients);
  expect([(await operator.types("run")).status, elapsed()]).toEqual([0, 400]);
});

test.each([
  ["fail: stale data", 1],
  ["inconclusive: Consul is unreachable", 3],
  ["unreadable", 3],
])(
  "while the guardian's trading health verdict stays %j, the cutover exits with %i and leaves the legacy API and frontend running",
  async (trading, status) => {
    const { operator, clients } = createWatch((planted) => (planted.guardian = { trading }));
    expect((await operator.types("run")).status).toBe(status);
    expectLegacyKept(clients);
  },
);

test.each<readonly [string, number, number, (now: number) => ClientsDouble["planted"]["workerReport"]]>([
  ["rows differ", 1, 60, (now) => reportAt(now, ["BTC-USDT 1h"])],
  ["the app lacks a function", 1, 60, (now) => ({ ...reportAt(now), missing: ["listBingxCandles in src/db"] })],
  ["the comparison is out of date", 3, 730, () => reportAt(0)],
  ["the candle feed is paused", 3, 730, (now) => ({ ...reportAt(now), isPaused: true })],
])(
  "when the worker's market data report shows that %s, the cutover's observation period ends with exit status %i after %i s",
  async (scene, status, seconds, report) => {
    const { operator, elapsed, clients } = createWatch(
      (planted, s) => s >= 60 && (planted.workerReport = report(clients.now)),
    );
    expect([(await operator.reads(scene, "run")).status, elapsed()]).toEqual([status, seconds]);
    expectLegacyKept(clients);
  },
);

test("a cutover killed in the retire-legacy step checks the worker again on resume, and keeps legacy running if no worker runs", async () => {
  const { operator, clients } = createWatch();
  await new Promise<void>((killed) => {
    clients.before = async (call) => (call === "legacy.stop frontend" ? new Promise(() => killed()) : undefined);
    void perform(operator.ledger, clients);
  });
  operator.ledger.holder = undefined;
  clients.before = async () => undefined;
  clients.planted.notTaken = true;
  expect(await perform(operator.ledger, clients)).toMatchObject({ step: "retire-legacy", verdict: "fail" });
  expectLegacyKept(clients);
});

test("the smoke test has the data freshness checks that the cutover's observation period uses, and that period tolerates a worker failover's downtime", () => {
  const ids = smokeChecks({ apart: Duration.seconds(15) } as SmokeOptions).map(({ id }) => id);
  expect(ids).toEqual(expect.arrayContaining(FRESH_DATA_CHECK_IDS));
  expect(WORKER_DOWNTIME_BUDGET.isLongerThan(MAX_WORKER_DOWNTIME)).toBe(true);
});

/** Entries by their second: a trading verdict, or a start of the guardian. */
test.each<readonly [string, Record<number, string>, number, number | undefined]>([
  ["a gap of exactly the budget pauses", { 0: "pass", 1100: "fail", 1220: "pass", 9000: "pass" }, 7880, undefined],
  ["a longer gap restarts", { 0: "pass", 1100: "fail", 1221: "pass", 9000: "pass" }, 7779, 1220],
  [
    "short gaps add up",
    { 0: "pass", 1100: "fail", 1170: "pass", 1200: "inconclusive", 1270: "pass", 9000: "pass" },
    7730,
    1250,
  ],
  [
    "gaps over an hour apart do not",
    { 0: "pass", 1100: "fail", 1170: "pass", 5000: "fail", 5070: "pass", 9000: "pass" },
    7860,
    undefined,
  ],
  ["a gap before the switch is ignored", { 0: "fail", 1010: "pass", 9000: "pass" }, 7990, undefined],
  ["time after the last entry is not proven", { 0: "pass", 2000: "pass" }, 1120, undefined],
  [
    "nor is time before a restart",
    { 0: "pass", 2000: "pass", 7990: "start", 8000: "pass", 9000: "pass" },
    2120,
    undefined,
  ],
  ["a restart forgets the verdict", { 0: "pass", 8000: "start" }, 0, 8120],
])(
  "the observation period's healthy time is computed from the guardian's verdicts and a budget for unhealthy gaps (case: %s)",
  (_, timeline, healthy, breachAt) => {
    const entries = Object.entries(timeline).map(([second, verdict]): GuardianLedgerEntry => ({
      at: new Date(Number(second) * 1_000).toISOString(),
      ...(verdict === "start" ? { kind: "start" } : { kind: "trading", verdict }),
    }));
    const { healthyMs, breach } = computePostCutoverMonitoringProgress(
      entries.reverse(),
      { from: 1_000_000, to: 9_000_000 },
      [],
    );
    expect([healthyMs / 1_000, breach && breach.at / 1_000]).toEqual([healthy, breachAt]);
  },
);
