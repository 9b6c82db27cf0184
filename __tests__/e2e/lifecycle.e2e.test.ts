/**
 * The platform's life through the real CLI: deploy, data move, cutover, trading halts, outages, node loss, restore and
 * rollback.
 * Run it with `npm run test:lifecycle`. Waits are for recovery only: each safety assertion is made once, on a record.
 */
import { rmSync } from "node:fs";
import { setTimeout as pause } from "node:timers/promises";
import { kvPaths } from "../../contracts/kv";
import { JOBS } from "../../contracts/services";
import { getBackupNode } from "../../environments/schema";
import { findOverlaps } from "../../lab/drills/analysis-intervals";
import { getDataMovesFolder } from "../../migration/data-move/journal";
import { run } from "../../scripts/systems/run";
import type { CutoverSide } from "../../scripts/systems/sides";
import { describeUnless } from "../systems/terraform/support/terraform";
import { expectEqualBooks, flattenBooks } from "./support/exchange-account";
import { HaltScenario } from "./support/halt-scenario";
import {
  requestConsul,
  environment,
  eventually,
  GVFX_LAB,
  labMissing,
  namespace,
  setJobStopped,
} from "./support/lab-fixture";
import {
  awaitHealthy,
  followRollbackRunbook,
  gvfx,
  interruptCommands,
  listLegacyProcesses,
  readCutover,
  readKey,
  readSwitches,
  RECOVER_WITHIN_S,
  runCli,
  selectEnvironment,
} from "./support/lab-cli";
import { expectLegacyWorkerRefused, expectNoWorkerGuard } from "./support/legacy-guard";
import { expectFrontendClosedToLan } from "./support/neighbour";
import { awaitAlert, readAlerts, type ReceivedAlert } from "./support/received-alerts";
import { loseDataNodeAndRecover, replaceDataNode } from "./support/runbook-data-node";
import { readRunbook } from "./support/runbook-parts";
import { check, log, step } from "./support/sequence";
import { enableLegacyTicks, sideOf, WorkerTicks } from "./support/worker-ticks";
import { TRADING_AGENT_API_PATH } from "../../runtime/guardian/agent-runs";
import {
  callApp,
  expectPauseReported,
  killHolderAndExpectRelease,
  readRun,
  startLongBackfill,
} from "./support/app-work";

const PAGE_WITHIN_S = 60;
/** Longer than the limit, so that a late page is reported with its time. */
const WAIT_FOR_PAGE_S = 90;
/** Several rounds of the guardian, in which a repeated alert would arrive. */
const QUIET_MS = 20_000;
const DATA_NODE = environment.dataPlane.node;
const NEW_DATA_NODE = getBackupNode(environment).name;
const KEYS = kvPaths(namespace);
const MOVE_PAGE = readRunbook("data-move", environment);
const CUTOVER_PAGE = readRunbook("cutover", environment);

let recorder: WorkerTicks | undefined;
const ticks = (): WorkerTicks => (recorder ??= new WorkerTicks());

async function expectNoClaim(): Promise<void> {
  const { status, text } = await requestConsul(`/v1/kv/${KEYS.claims}?raw`);
  expect({ status, text }).toEqual({ status: 404, text: "" });
}

const expectOneWorker = (side: CutoverSide, down?: string) => ticks().expectOneWorker(side, down);

const isNoWorkerPage = ({ kind, severity, symptoms }: ReceivedAlert) =>
  kind === "one-worker" && severity === "critical" && symptoms === "worker";
const isPageFor =
  (cause: string) =>
  ({ kind, severity, causes = "" }: ReceivedAlert) =>
    kind === "outage" && severity === "critical" && causes.split(" ").includes(cause);
const isResolution = ({ kind, severity }: ReceivedAlert) =>
  ["outage", "one-worker"].includes(kind) && severity === "info";

/** Logs the alerts since a fault, and asserts that a matching one arrived in time. @returns that one */
async function expectPage(faultAt: Date, matches: (alert: ReceivedAlert) => boolean): Promise<ReceivedAlert> {
  const alerts = await readAlerts(faultAt);
  for (const { afterSeconds, kind, severity, causes = "", summary } of alerts)
    log(`  alert after ${afterSeconds.toFixed(1)} s: ${severity} ${kind} [${causes}] ${summary}`);
  const page = alerts.find(matches);
  expect(page?.afterSeconds ?? Infinity).toBeLessThanOrEqual(PAGE_WITHIN_S);
  return page!;
}

describeUnless(labMissing(), "lifecycle", () => {
  const trading = new HaltScenario();
  let haltedAt: Date;
  let workerStoppedAt: Date;
  let consulStoppedAt: Date;
  let consulStartedAt: Date;
  let nodeKilledAt: Date;

  afterAll(async () => {
    interruptCommands();
    await Promise.all([recorder?.close(), trading.attempts?.stop()]);
  });

  step("deploy: the legacy host runs the only active worker, and the worker on Nomad is on standby", 20, async () => {
    // Removes the journal of an earlier lab.
    rmSync(getDataMovesFolder(environment.name), { recursive: true, force: true });
    await gvfx("lab up --owner legacy");
    await enableLegacyTicks();
    await awaitHealthy();
    await expectOneWorker("legacy");
    expect(await readSwitches()).toEqual(["legacy", "legacy", "closed"]);
  });

  check("a LAN neighbour with a route to an app node cannot open the frontend", 2, expectFrontendClosedToLan);

  check("cdktf diff app reports no changes in a shell with the variables that gvfx open --env exports", 3, async () => {
    const script = 'eval "$(npm run -s gvfx -- open --env)"; npx --no-install cdktf diff app --skip-provider-lock';
    const { output } = await run("sh", ["-ec", script], { env: { ...GVFX_LAB, CHECKPOINT_DISABLE: "1" } });
    expect(output).toContain("No changes.");
  });

  check("gvfx alerts test delivers exactly one test alert", 3, async () => {
    const since = new Date();
    await gvfx("alerts test");
    expect((await readAlerts(since)).filter(({ kind }) => kind === "test")).toHaveLength(1);
  });

  check(
    "data restore --undo without an earlier restore reports that there is nothing to undo, and leaves no lock in Consul",
    2,
    async () => {
      expect(await gvfx("data restore --undo --confirm lab", { accept: [1, 2] })).toContain(
        "no data from before a restore",
      );
      await expectNoClaim();
    },
  );

  step(
    "data move: the cutover is refused until the data has moved, and after the move exactly one worker runs, on the legacy host",
    12,
    async () => {
      expect(await gvfx(CUTOVER_PAGE.plan, { accept: [1] })).toContain("data-move");
      for (const command of [MOVE_PAGE.status, MOVE_PAGE.dryRun, MOVE_PAGE.move]) await gvfx(command);
      expect(await gvfx(MOVE_PAGE.verify)).toContain(": finished");
      expect(await readKey(`${KEYS.evidence}/data-move`)).toBe("pass");
      await expectNoClaim();
      await expectOneWorker("legacy");
      // The move's downtime may still be a gap in the feeds: coverage waits until it has left the window.
      // Gaps that only Nomad's worker fills give status 1. The cutover's gates judge the data.
      await runCli("data backfill --gold --fresh --wait 4m", { accept: [0, 1] });
    },
  );

  step(
    "cutover: if the worker stops during the observation period, the cutover stops and the legacy host is not retired",
    15,
    async () => {
      let stopping: Promise<unknown> | undefined;
      for (const command of [CUTOVER_PAGE.status, CUTOVER_PAGE.plan]) await gvfx(command);
      await gvfx(CUTOVER_PAGE.run, {
        accept: [1, 3],
        onLine: (line) => {
          if (stopping || !line.match(/^\d+\/\d+ no rollback trigger fails for /)) return;
          workerStoppedAt = new Date();
          stopping = setJobStopped(JOBS.worker, true).then(() => "stopped", String);
        },
      });
      expect((await stopping) ?? "the watch was not reached").toBe("stopped");
      const { state, stop, steps } = await readCutover();
      expect([state, stop?.step]).toEqual(["stopped", "watch"]);
      expect(steps).toContainEqual(expect.objectContaining({ step: "retire-legacy", state: "open" }));
      expect(await readKey(`${KEYS.evidence}/watch`)).not.toBe("pass");
      expect(await listLegacyProcesses()).toEqual(["api", "frontend"]);
    },
  );

  check("a critical alert arrives within 60 s after the worker's job was stopped during the cutover", 2, async () => {
    await awaitAlert(workerStoppedAt, WAIT_FOR_PAGE_S, isNoWorkerPage);
    await expectPage(workerStoppedAt, isNoWorkerPage);
  });

  step("cutover: a stopped cutover resumes once the worker runs again, and retires the legacy host", 12, async () => {
    const since = new Date();
    await setJobStopped(JOBS.worker, false);
    await expectOneWorker("nomad");
    await awaitAlert(since, RECOVER_WITHIN_S, isResolution);
    for (const command of [CUTOVER_PAGE.run, ...CUTOVER_PAGE.verify]) await gvfx(command);
    expect((await readCutover()).state).toBe("done");
    expect(await readSwitches()).toEqual(["nomad", "nomad", "open"]);
    expect(await listLegacyProcesses()).toEqual([]);
    await expectNoClaim();
    await expectOneWorker("nomad");
  });

  check("after the cutover, legacy's start script starts no worker", 2, async () => {
    await expectLegacyWorkerRefused();
    expect(await listLegacyProcesses()).toEqual([]);
    await expectOneWorker("nomad");
  });

  step(
    "an alert is sent when the app pauses its trading agent, and an ingestion lock is released only after the process that holds it dies",
    8,
    async () => {
      const requireNews = (enabled: boolean) =>
        callApp("PATCH", "/data-sources/config", {
          sources: [{ sourceType: "news", enabled, freshnessThresholdSeconds: 60 }],
        });
      const lock = await startLongBackfill(4_000);
      await callApp("POST", `${TRADING_AGENT_API_PATH}/start`, { mode: "paper", pair: "XAUTUSDT" });
      await requireNews(true);
      await eventually(RECOVER_WITHIN_S, async () => expect((await readRun()).status).toBe("paused"));
      await expectPauseReported();
      await killHolderAndExpectRelease(lock);
      await awaitHealthy();
      await requireNews(false);
      await callApp("POST", `${TRADING_AGENT_API_PATH}/stop`);
    },
  );

  step(
    "halt: orders stay blocked despite a save from a stale dashboard, the app's circuit breaker, a gateway restart and a deploy",
    10,
    async () => {
      await trading.start();
      haltedAt = new Date();
      expect(await trading.halt("lifecycle")).toMatchObject({ exit: 0, verdict: "halted" });
      const saved = await run(process.execPath, [".gvfx/lab/trading.cjs", "trading", "status"]);
      expect(saved.output).toContain("TRADING IS HALTED");
      await trading.closePosition();
      await trading.saveStaleDashboard();
      await trading.tripCircuitBreaker();
      await trading.restartGateways("lifecycle");
      await gvfx("deploy app cutover --yes");
      await expectEqualBooks();
      await trading.resume();
      await awaitHealthy();
    },
  );

  check("halting and resuming trading send one alert each", 2, () => trading.expectTwoAlerts(haltedAt));

  step(
    "Consul outage: afterwards the worker restarts unaided, and the guardian completes a trading halt that was requested during the outage",
    10,
    async () => {
      // An outage that the gateway restart caused must be resolved before this one begins.
      await eventually(RECOVER_WITHIN_S, async () => {
        const outages = (await readAlerts(haltedAt)).filter(({ kind }) => kind === "outage");
        expect(outages.at(-1)?.severity ?? "info").toBe("info");
      });
      consulStoppedAt = new Date();
      try {
        await gvfx("lab break stop consul");
        expect(await trading.halt("no-consul")).toMatchObject({ exit: 4, consul: { state: "unknown" } });
        await awaitAlert(consulStoppedAt, WAIT_FOR_PAGE_S, isPageFor("consul"));
      } finally {
        consulStartedAt = new Date();
        await gvfx("lab heal");
      }
      await expectOneWorker("nomad");
      await awaitHealthy();
      await trading.awaitBothLayers("no-consul");
      // Without Consul's DNS, the API may have lost Postgres in the middle of an order.
      await flattenBooks();
      await trading.resume();
    },
  );

  check("the Consul outage pages within 60 s, names Consul, and resolves once", 5, async () => {
    await awaitAlert(consulStartedAt, RECOVER_WITHIN_S, isResolution);
    await pause(QUIET_MS);
    expect((await expectPage(consulStoppedAt, isPageFor("consul"))).summary).toContain("Consul");
    const alerts = await readAlerts(consulStoppedAt);
    expect(alerts.filter(isResolution)).toMatchObject([{ kind: "outage" }]);
    expect(alerts.findLast(({ kind }) => kind === "outage")?.severity).toBe("info");
    // No resolution may have arrived while Consul was still down.
    expect((await readAlerts(consulStartedAt)).filter(isResolution)).toHaveLength(1);
  });

  step(
    "data node loss: the runbook restores the data on the other node, and trading stays halted until the runbook resumes it",
    15,
    async () => {
      await expectOneWorker("nomad");
      const recovered = await loseDataNodeAndRecover({
        afterKill: async (killedAt) => {
          nodeKilledAt = killedAt;
          expect(await trading.halt("no-postgres")).toMatchObject({
            exit: 4,
            gateways: [{}, { state: "halted" }],
            killSwitches: [{ state: "unknown" }],
          });
          await awaitAlert(killedAt, WAIT_FOR_PAGE_S, isPageFor(`node:${DATA_NODE}`));
        },
        beforeResume: async () => {
          await trading.expectNoOrders();
          // The restore lost the last orders before the kill.
          await flattenBooks(NEW_DATA_NODE);
        },
      });
      await trading.awaitOrder();
      await trading.attempts.stop();
      selectEnvironment(recovered.environment);
      await expectOneWorker("nomad", DATA_NODE);
      await expectEqualBooks(NEW_DATA_NODE);
    },
  );

  check("the killed data node pages within 60 s, and is named", 1, async () => {
    expect((await expectPage(nodeKilledAt, isPageFor(`node:${DATA_NODE}`))).summary).toContain(DATA_NODE);
  });

  // The rollback checks the gateway and the processes of every node.
  step("after the lost data node is replaced with a new machine, exactly one worker runs, on Nomad", 12, async () => {
    selectEnvironment((await replaceDataNode()).environment);
    await expectOneWorker("nomad");
  });

  step("rollback: the runbook's commands return worker and traffic to legacy", 8, async () => {
    await followRollbackRunbook();
    expect((await readCutover()).state).toBe("back");
    expect(await readSwitches()).toEqual(["legacy", "legacy", "closed"]);
    expect(await listLegacyProcesses()).toEqual(["api", "frontend", "worker"]);
    await expectNoWorkerGuard();
    await expectNoClaim();
    await expectOneWorker("legacy");
  });

  check(
    "the workers' activity records show that no two ever ran at once, and that the worker moved from legacy to Nomad and back",
    1,
    async () => {
      const stretches = await ticks().read();
      const workers = new Set(stretches.map(({ instance }) => instance)).size;
      log(`  ${stretches.reduce((sum, it) => sum + it.ticks, 0)} ticks of ${workers} workers`);
      expect(findOverlaps(stretches)).toEqual([]);
      const handovers = stretches.map(sideOf).filter((side, index, all) => side !== all[index - 1]);
      expect(handovers).toEqual(["legacy", "nomad", "legacy"]);
      // A new worker starts after the deploy, the move, the cutover, the restart, the Consul outage, the restore and the
      // rollback.
      expect(workers).toBeGreaterThanOrEqual(7);
    },
  );
});
