/** The steps of the cutover from legacy to Nomad, in execution order. */
import { STACK_IDS } from "../../../contracts/stacks";
import { failedOutcome, inconclusiveOutcome, passedOutcome } from "../../../scripts/command/outcome";
import { pollUntil } from "../../../scripts/command/poll";
import { WORKER_GUARD_FILES } from "../../../scripts/systems/legacy/worker-guard";
import type { CutoverSettings } from "../settings";
import {
  markStepAsHavingChangedNothing,
  type CutoverStepDefinition,
  type CutoverStepContext,
  type StepOutcome,
} from "../step";
import type { CutoverClients, LegacyWorkerStatus } from "../clients";
import { BACKFILL_STALL_TIMEOUT, waitForMarketDataBackfill } from "./coverage";
import { convertHandoverResultToOutcome, checkExactlyOneWorkerRuns } from "./outcomes";
import { buildThresholdsStep } from "./thresholds";
import { checkSingleWorkerAndDataFreshness, checkWorkerMarketDataReport, watchPlatformHealth } from "./watch";

type CutoverStep = CutoverStepDefinition<CutoverClients>;
type Context = CutoverStepContext<CutoverClients>;

export function buildForwardCutoverSteps(settings: CutoverSettings): readonly CutoverStep[] {
  const { commands } = settings;
  return [
    {
      id: "preflight",
      kind: "check",
      title: "machines, cluster, secrets and clocks are healthy",
      normal: "Every check passes",
      checkCommands: [commands.doctor],
      perform: ({ clients, signal }) => clients.doctor(signal),
    },
    {
      id: "deployed",
      kind: "check",
      title: "no stack has a pending change",
      normal: "Every plan is empty",
      checkCommands: STACK_IDS.map((stack) => commands.diff(stack)),
      async perform({ clients, signal }) {
        const plans = new Map(await clients.plans(signal));
        for (const stack of STACK_IDS) if (!plans.has(stack)) plans.set(stack, { problem: "not planned" });
        const stacksWith = (wanted: "changes" | "problem") =>
          [...plans]
            .filter(([, plan]) => (typeof plan === "string" ? plan : "problem") === wanted)
            .map(([stack]) => stack);
        const [pending, unknown] = [stacksWith("changes"), stacksWith("problem")];
        if (pending.length > 0)
          return failedOutcome(
            `pending changes in ${pending.join(", ")}`,
            pending.map((stack) => commands.deploy(stack)).join("; "),
          );
        if (unknown.length > 0)
          return inconclusiveOutcome(
            `could not plan ${unknown.map((stack) => `${stack} (${(plans.get(stack) as { problem: string }).problem})`).join(", ")}`,
            unknown.map((stack) => commands.diff(stack)).join("; "),
          );
        return { verdict: "pass", detail: `${plans.size} stacks, all plans empty` };
      },
    },
    {
      id: "data",
      kind: "check",
      title: "the data was moved, and legacy uses the same Convex",
      normal: "The data move has finished, so legacy and Nomad write to one Convex",
      checkCommands: [commands.moveStatus],
      perform: (context) => checkDataMoved(context, settings),
    },
    {
      id: "smoke",
      kind: "check",
      title: "Nomad's API, frontend and RL service respond with fresh data",
      normal: "Every check passes",
      checkCommands: [commands.smoke],
      acceptable: true,
      perform: ({ clients, signal }) => clients.smoke("nomad", signal),
    },
    {
      id: "feeds",
      kind: "check",
      title: "every pair has every feed",
      normal:
        "Every feed has recent rows, and the candles reach back `coverage.history`. Stale funding and gaps between candles fail the command but not the step, because Nomad's worker fills them later",
      checkCommands: [commands.coverage],
      acceptable: true,
      perform: ({ clients, signal }) => clients.feeds(signal),
    },
    {
      id: "guard-legacy",
      kind: "change",
      upkeep: true,
      title: "legacy's start script starts no worker",
      normal: "The [worker guard](../guides/legacy.md#the-worker-guard) is installed",
      checkCommands: [commands.seeLegacyWorker],
      acceptable: true,
      preview: async () =>
        Object.entries(WORKER_GUARD_FILES).map(([path, what]) => `+ ${settings.legacyCheckout}/${path}: ${what}`),
      perform: (context) => guardLegacyWorker(context, settings),
    },
    {
      id: "stop-legacy-worker",
      kind: "change",
      title: "the legacy worker is stopped",
      normal: "No worker runs from legacy's checkout",
      checkCommands: [commands.seeLegacyWorker],
      otherwise: "identify each reported process, and stop it by hand",
      downtime: settings.handoverDowntime,
      perform: (context) => stopLegacyWorker(context, settings),
    },
    {
      id: "give-worker",
      kind: "change",
      title: "the worker is handed over to Nomad",
      normal: "Nomad's worker acquires the lease within seconds",
      checkCommands: [commands.lease],
      downtime: settings.handoverDowntime,
      perform: async ({ clients, signal }) =>
        convertHandoverResultToOutcome(
          await clients.lease.give("nomad", { legacyWorkerStopped: true }, signal),
          settings,
        ),
    },
    {
      id: "one-writer",
      kind: "check",
      title: "exactly one worker runs, and it is Nomad's",
      normal: "Exactly one worker runs",
      checkCommands: [commands.lease, commands.seeLegacyWorker],
      otherwise: "**roll back immediately**",
      perform: async ({ clients }) =>
        checkExactlyOneWorkerRuns(await clients.workers(), "nomad", await clients.lease.holder(), settings),
    },
    {
      id: "coverage",
      kind: "check",
      title: "no candle or funding rate is missing",
      normal: `Nomad's worker fills legacy's gaps within minutes. The step gives up when no gap has closed for ${BACKFILL_STALL_TIMEOUT}`,
      checkCommands: [commands.coverage],
      acceptable: true,
      perform: waitForMarketDataBackfill,
    },
    buildThresholdsStep(settings),
    {
      id: "switch-traffic",
      kind: "change",
      title: "the gateway routes traffic to Nomad",
      normal: "Every request reaches Nomad and succeeds",
      checkCommands: [commands.status],
      otherwise: "roll back",
      async perform(context) {
        await context.clients.setSwitch("traffic", "nomad");
        const outcome = await checkTrafficSwitchTookEffect(context, "nomad", settings);
        return outcome.verdict === "pass"
          ? {
              ...outcome,
              facts: {
                switchedAt: String(
                  context.fact("switch-traffic")?.switchedAt ?? context.clients.clock.now().toISOString(),
                ),
              },
            }
          : outcome;
      },
    },
    {
      id: "open-sections",
      kind: "change",
      title: "the Gold and Crypto sections are open",
      normal: "Both sections respond, and list every pair",
      checkCommands: [commands.sections],
      otherwise: "compare the frontend image's pairs with `markets`",
      async perform({ clients, signal }) {
        await clients.setSwitch("sections", "open");
        return pollUntil(
          () => clients.sections("open", signal),
          ({ verdict }) => verdict === "pass",
          { ms: SWITCH_TIMEOUT_MS, everyMs: POLL_INTERVAL_MS, clock: clients.clock, signal },
        );
      },
    },
    {
      id: "watch",
      kind: "check",
      title: `no rollback trigger fails for ${settings.watch.toString()}`,
      normal: "The platform stays healthy for [the whole watch](#what-the-watch-requires)",
      checkCommands: [commands.status],
      perform: (context) => watchPlatformHealth(context, settings),
    },
    {
      id: "retire-legacy",
      kind: "change",
      title: "legacy's API and frontend are stopped",
      normal: "Legacy's API and frontend stop, and no request fails. A rollback can still restart them",
      checkCommands: [commands.status, commands.seeLegacyWorker],
      async perform(context) {
        // Recheck the traffic, the worker and its data before retiring legacy. If this step is resumed after an
        // interruption, the preceding monitoring step ("watch") is not repeated, and its result may be stale.
        await context.clients.recordWatch("none");
        const serving = await checkTrafficSwitchTookEffect(context, "nomad", settings);
        const running =
          serving.verdict === "pass" ? await checkSingleWorkerAndDataFreshness(context, settings) : serving;
        const ready = running.verdict === "pass" ? await checkWorkerMarketDataReport(context) : running;
        if (ready.verdict !== "pass") return { ...ready, detail: `legacy was not retired: ${ready.detail}` };
        await context.clients.recordWatch("pass");
        await context.clients.legacy.stop("frontend");
        await context.clients.legacy.stop("api");
        const outcome = await checkTrafficSwitchTookEffect(context, "nomad", settings);
        return outcome.verdict === "pass"
          ? {
              ...outcome,
              detail:
                `${outcome.detail}. Rollback is still possible: ${commands.rollBack}. ` +
                "Keep it until the acceptance has passed. Then retire legacy: docs/migrate.md#15-retire-legacy",
            }
          : outcome;
      },
    },
  ];
}

async function checkDataMoved({ clients }: Context, { commands }: CutoverSettings) {
  const { verdict, snapshot } = await clients.dataMove();
  if (verdict !== "pass")
    return failedOutcome(
      `the data move has not passed: its check (data-move) has ${verdict === undefined ? "no verdict" : `the verdict ${verdict}`}`,
      commands.move,
    );
  const urls = await clients.legacy.convexUrls();
  if (urls.size === 0)
    return inconclusiveOutcome(
      "no legacy process is running, so legacy's CONVEX_URL cannot be checked",
      "start the legacy API and worker, or correct their pid files",
    );
  const others = [...urls].filter(([, url]) => url !== "unknown" && url !== clients.convexUrl);
  if (others.length > 0)
    return failedOutcome(
      `legacy does not use the platform's Convex (${clients.convexUrl}): ${others.map(([process, url]) => `${process} has ${url}`).join(", ")}`,
      `restart those processes with the env files that the move wrote; see: ${commands.moveStatus}`,
    );
  const hidden = [...urls].filter(([, url]) => url === "unknown").map(([process]) => process);
  if (hidden.length > 0)
    return inconclusiveOutcome(
      `the legacy host does not show which Convex ${hidden.join(", ")} uses`,
      "connect over SSH as the user that owns the processes",
    );
  if (snapshot === undefined || !(await clients.isSnapshotIntact(snapshot)))
    return failedOutcome(
      `the move's snapshot${snapshot === undefined ? "" : ` ${snapshot}`} is missing or corrupt, and a data rollback needs it`,
      `locate the move: ${commands.moveStatus}; or create a new snapshot: gvfx data export --from legacy`,
    );
  return {
    verdict: "pass" as const,
    detail: `one Convex, ${clients.convexUrl}; the snapshot ${snapshot} is intact`,
    facts: { snapshot },
  };
}

/** Returns the legacy worker's status, or the outcome of a step that must not touch that worker. */
async function inspectLegacyWorker(
  clients: CutoverClients,
  { commands }: CutoverSettings,
): Promise<LegacyWorkerStatus | StepOutcome> {
  const before = await clients.legacy.worker().catch((error: Error) => error);
  if (before instanceof Error)
    return markStepAsHavingChangedNothing(
      inconclusiveOutcome(`the legacy worker could not be checked: ${before.message}`, commands.seeLegacyWorker),
    );
  if (before.foreign.length > 0)
    return markStepAsHavingChangedNothing(
      failedOutcome(
        `workers without a pid file are running from the legacy checkout: ${before.foreign.join("; ")}`,
        "identify them, and stop them manually",
      ),
    );
  if (before.running !== undefined && !before.ours)
    return markStepAsHavingChangedNothing(
      failedOutcome(
        `the worker's pid file names ${before.running}, which is not the worker: nothing was stopped`,
        `check which worker runs: ${commands.seeLegacyWorker}; if none does, remove the pid file`,
      ),
    );
  return before;
}

async function guardLegacyWorker({ clients }: Context, settings: CutoverSettings): Promise<StepOutcome> {
  // A worker that the next step would refuse to stop must stay restartable.
  const worker = await inspectLegacyWorker(clients, settings);
  if ("verdict" in worker) return worker;
  const gaps = await clients.workerGuard.install();
  return gaps.length > 0
    ? inconclusiveOutcome(gaps.join("; "), "see docs/guides/legacy.md#if-a-start-is-not-refused")
    : passedOutcome("the guard refuses the worker, and not the API");
}

async function stopLegacyWorker({ clients, say }: Context, settings: CutoverSettings): Promise<StepOutcome> {
  const before = await inspectLegacyWorker(clients, settings);
  if ("verdict" in before) return before;
  if (before.running !== undefined) {
    say(`stopping ${before.running}`);
    await clients.legacy.stop("worker");
  }
  const after = await clients.legacy.worker();
  if (after.running !== undefined || after.foreign.length > 0)
    return failedOutcome(
      `a legacy worker is still running, or was restarted: ${[after.running, ...after.foreign].filter(Boolean).join("; ")}`,
      "disable the supervisor or cron job that restarts it",
    );
  return {
    verdict: "pass" as const,
    detail: before.running === undefined ? "none was running" : `${before.running} has exited`,
    facts: { stopped: before.running !== undefined },
  };
}

/**
 * Time allowed for a traffic switch to take effect. Nomad first renders the changed Consul key into the gateway's file,
 * and the gateway applies it within two seconds (constructs/gateway/switches.ts). Both are slower on a busy node.
 */
const SWITCH_TIMEOUT_MS = 15_000;
const POLL_INTERVAL_MS = 500;

/**
 * Sends requests through the gateways until `side` serves all of them, for at most `SWITCH_TIMEOUT_MS`. Any failed
 * request fails the check immediately.
 */
export async function checkTrafficSwitchTookEffect(
  { clients, signal }: Context,
  side: "legacy" | "nomad",
  { trafficRequests, commands }: CutoverSettings,
) {
  const { requests, failed, bySide } = await pollUntil(
    () => clients.traffic(trafficRequests, signal),
    (seen) => seen.failed > 0 || seen.bySide[side] === seen.requests,
    { ms: SWITCH_TIMEOUT_MS, everyMs: POLL_INTERVAL_MS, clock: clients.clock, signal },
  );
  const facts = { requests, failed, landed: bySide[side] };
  if (failed > 0)
    return {
      ...failedOutcome(`${failed} of ${requests} requests failed`, `check the gateway: ${commands.smoke}`),
      facts,
    };
  if (requests === 0) return { ...inconclusiveOutcome("no request was sent", "run the same command again"), facts };
  if (bySide[side] === requests)
    return { verdict: "pass" as const, detail: `all ${requests} requests were served by ${side}`, facts };
  return {
    ...failedOutcome(
      `${requests - bySide[side]} of ${requests} requests were not served by ${side}, ${SWITCH_TIMEOUT_MS / 1_000} s after the switch`,
      "a gateway has not applied the switch: check the job gvfx-gateway on both nodes",
    ),
    facts,
  };
}
