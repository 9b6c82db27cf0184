/**
 * Every gate of the cutover and the rollback stops when the thing it checks for is absent, even if nothing reports an
 * error.
 */
import { spawnSync } from "node:child_process";
import { Duration } from "../../../contracts/units";
import { worstVerdict } from "../../../scripts/command/verdict";
import type { CoverageReport } from "../../../scripts/data/backfill/report";
import { combineCheckResults } from "../../../migration/cutover/combine-checks";
import {
  checkPreHandoverMarketDataCoverage,
  checkCandleAndFundingCoverage,
} from "../../../migration/cutover/adapters/coverage";
import { undoDataMove } from "../../../migration/cutover/adapters/data-move";
import { createLegacyProcessControl } from "../../../migration/cutover/adapters/legacy";
import { listWorkerProcessesOnMachines } from "../../../migration/cutover/adapters/machines";
import { buildCheckUrlScript } from "../../../migration/systems/legacy-scripts";
import { createFreshnessThresholds } from "../../../migration/systems/thresholds";
import { createWorkerGuard } from "../../../scripts/systems/legacy/worker-guard";
import { ClientsDouble } from "./support/clients-double";
import { MemoryLedger } from "./support/memory-ledger";
import { all, FORWARD, perform, SETTINGS } from "./support/procedure";

const doNothing = async (): Promise<void> => undefined;
const NO_CHECKS = combineCheckResults([], "gvfx doctor");
const NO_REQUESTS = { requests: 0, failed: 0, bySide: { nomad: 0, legacy: 0 } };
const NO_CELLS = { verdict: worstVerdict([]), cells: [], pairs: [] } as unknown as CoverageReport;
const UNCOMPARED = { startedAt: 0, missing: [], isPaused: false };
const MINUTE = Duration.minutes(1);
const NAMES = { worker: "worker", api: "api" };

// The real adapters, on doubles that succeed with an empty response.
const hostWithoutProcesses = createLegacyProcessControl({
  checkout: "/app",
  pidFiles: NAMES,
  stop: NAMES,
  start: NAMES,
  grace: MINUTE,
  startFrontend: "start",
  stopFrontend: "stop",
  frontendUrl: "http://frontend.invalid/",
  run: async () => ["free 1000000"],
  wait: doNothing,
});
const silentGuard = createWorkerGuard(async () => [], "gvfx");
const noSources = createFreshnessThresholds(async () => [], { address: "", query: async () => [] }, ["BTC-USDT"]);
const silentMachines = () =>
  listWorkerProcessesOnMachines({ machines: [{ name: "server-1", run: async () => [] }], exchange: [] });
const noMove = () =>
  undoDataMove({
    folder: "/moves",
    storedMoves: [],
    evidence: async () => ({ verdict: undefined, record: undefined }),
    openMove: () => Promise.reject(new Error("there is no move to open")),
    commands: { status: "status", undo: "undo" },
  });

/** The gate, what is absent, the fault (planted in the clients' double as the step begins), and the message. */
const ABSENT: readonly (readonly [string, string, (clients: ClientsDouble) => unknown, RegExp])[] = [
  ["preflight", "checks", (w) => (w.planted.doctor = NO_CHECKS), /nothing was checked/],
  ["deployed", "plans", (w) => (w.planted.plans = new Map()), /could not plan foundation/],
  [
    "deployed",
    "some plans",
    (w) => (w.planted.plans = new Map([["foundation", "empty"]])),
    /could not plan data-plane/,
  ],
  ["data", "evidence", (w) => (w.planted.dataMove = { verdict: undefined, snapshot: undefined }), /has no verdict/],
  ["data", "a snapshot", (w) => (w.planted.dataMove = { verdict: "pass", snapshot: undefined }), /missing or corrupt/],
  ["data", "legacy processes", (w) => w.running.clear(), /no legacy process/],
  ["smoke", "checks", (w) => (w.planted.smoke = NO_CHECKS), /nothing was checked/],
  [
    "feeds",
    "pairs",
    (w) => (w.feeds = () => checkPreHandoverMarketDataCoverage(NO_CELLS, {} as never, {} as never, SETTINGS.commands)),
    /0 of 0/,
  ],
  ["guard-legacy", "its test", (w) => (w.workerGuard.install = silentGuard.install), /did not finish testing/],
  ["stop-legacy-worker", "the stop", (w) => (w.legacy.stop = doNothing), /is still running/],
  ["stop-legacy-worker", "a process list", (w) => (w.legacy.worker = hostWithoutProcesses.worker), /no processes/],
  ["give-worker", "a lease holder", (w) => (w.planted.notTaken = true), /no worker acquired the lease/],
  ["one-writer", "a worker", (w) => (w.planted.writers = { seen: [] }), /no worker runs/],
  ["one-writer", "a lease holder", (w) => (w.lease.holder = async () => undefined), /held by nobody/],
  ["one-writer", "a process list", (w) => (w.workers = silentMachines), /no processes/],
  [
    "coverage",
    "pairs",
    (w) => (w.planted.coverage = checkCandleAndFundingCoverage(NO_CELLS, SETTINGS.commands).outcome),
    /0 of 0/,
  ],
  ["thresholds", "sources", (w) => (w.thresholds = noSources), /reports no source/],
  ["switch-traffic", "requests", (w) => (w.planted.traffic = NO_REQUESTS), /no request/],
  ["switch-traffic", "the switch", (w) => (w.setSwitch = doNothing), /not served by nomad/],
  ["open-sections", "checks", (w) => (w.planted.sections = NO_CHECKS), /nothing was checked/],
  ["watch", "a worker", (w) => (w.planted.notTaken = true), /failover budget/],
  ["watch", "fresh data", (w) => (w.planted.freshData = NO_CHECKS), /nothing was checked/],
  ["watch", "a comparison", (w) => (w.planted.workerReport = UNCOMPARED), /first comparison/],
  ["watch", "the worker's report", (w) => (w.planted.workerReport = new Error("404")), /cannot be read: 404/],
  ["watch", "guardian entries", (w) => (w.guardianEntries = async () => []), /recorded no status/],
  ["retire-legacy", "a worker", (w) => (w.planted.notTaken = true), /no worker runs/],
  ["retire-legacy", "fresh data", (w) => (w.planted.freshData = NO_CHECKS), /nothing was checked/],
  ["retire-legacy", "a comparison", (w) => (w.planted.workerReport = UNCOMPARED), /first comparison/],
  ["retire-legacy", "traffic on Nomad", (w) => (w.traffic_ = "legacy"), /not served by nomad/],
  ["take-worker", "the stop", (w) => (w.lease.giveToNobody = doNothing), /is still running/],
  [
    "take-worker",
    "the stop, when legacy is already the owner",
    (w) => {
      w.owner = "legacy";
      w.planted.writers = { seen: [{ side: "nomad", where: "server-1", exchangeSockets: 1 }] };
    },
    /is still running/,
  ],
  [
    "take-worker",
    "a released lease, on an unreachable node",
    (w) => {
      w.owner = "legacy";
      w.workers = silentMachines;
      w.lease.holder = async () => "nomad";
    },
    /holds the lease/,
  ],
  [
    "legacy-worker",
    "a process",
    (w) => (w.planted.legacyWorker = { underLease: false, running: undefined }),
    /is not running/,
  ],
  ["legacy-app", "processes", (w) => (w.legacy.start = doNothing), /does not answer/],
  ["traffic-back", "requests", (w) => (w.planted.traffic = NO_REQUESTS), /no request/],
  ["data-back", "a move", (w) => (w.undoDataMove = noMove), /no data move/],
  ["legacy-serves", "a worker", (w) => w.running.delete("worker"), /no worker runs/],
  ["legacy-serves", "a process list", (w) => (w.workers = silentMachines), /no processes/],
];

test("every cutover and rollback step has a test case in which the thing that it verifies is absent", () => {
  expect([...new Set(ABSENT.map(([id]) => id))]).toEqual(all.map(({ id }) => id));
});

test.each(ABSENT)(
  "the step %s stops the cutover or rollback if its expected result is missing although no call failed: %s",
  async (step, _, plant, message) => {
    const [ledger, clients] = [new MemoryLedger(), new ClientsDouble()];
    const isForward = FORWARD.includes(step);
    if (!isForward) await perform(ledger, clients);
    const execution = await perform(ledger, clients, isForward ? "forward" : "roll-back", {
      data: !isForward,
      beforeStep: (id) => id === step && plant(clients),
    });
    expect(execution).toMatchObject({ outcome: "stopped", step, detail: expect.stringMatching(message) });
    if (isForward) {
      expect(clients.changes).not.toContain("legacy frontend stopped");
      expect(clients.watchEvidence).toBe("none");
    }
  },
);

test.each([
  ["does not respond in time", 28],
  ["answers with an error", 22],
])(
  "a legacy frontend that %s does not count as stopped",
  async (_title, curlStatus) => {
    // A double of curl, whose exit status tells why it failed.
    const run = async (script: string): Promise<string[]> =>
      script.includes("curl -fsS")
        ? String(
            spawnSync("/bin/sh", ["-c", script.replace("command -v curl", `curl() { return ${curlStatus}; }; $&`)])
              .stdout,
          ).split("\n")
        : [];
    const legacy = createLegacyProcessControl({
      ...({ checkout: "/", startFrontend: "true", stopFrontend: "true" } as Parameters<
        typeof createLegacyProcessControl
      >[0]),
      frontendUrl: "http://127.0.0.1:1/",
      run,
      wait: doNothing,
    });
    await expect(legacy.stop("frontend")).rejects.toThrow("still responds");
  },
  20_000,
);

test("the frontend's reachability check fails with an error on a host without curl, instead of reporting the frontend as stopped", () => {
  const { status, stderr } = spawnSync("/bin/sh", ["-c", buildCheckUrlScript("file:///dev/null")], {
    env: { PATH: "/none" },
  });
  expect([status, String(stderr)]).toEqual([1, expect.stringContaining("curl")]);
});
