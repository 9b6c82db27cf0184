/**
 * The rollback's steps: stop Nomad's worker, start the legacy worker, API and frontend, switch the traffic, and
 * optionally undo the data move. Each step inspects the current state, so a rollback works wherever the cutover
 * stopped.
 */
import { failedOutcome, passedOutcome, type CheckOutcome } from "../../../scripts/command/outcome";
import { WORKER_GUARD_FILES } from "../../../scripts/systems/legacy/worker-guard";
import { UNDO_DATA_MOVE_STEP } from "../planner";
import type { CutoverSettings } from "../settings";
import { markStepAsHavingChangedNothing, type CutoverStepDefinition } from "../step";
import type { CutoverClients } from "../clients";
import { checkTrafficSwitchTookEffect } from "./forward";
import { convertHandoverResultToOutcome, checkExactlyOneWorkerRuns } from "./outcomes";

export function buildCutoverRollbackSteps(settings: CutoverSettings): readonly CutoverStepDefinition<CutoverClients>[] {
  const { commands } = settings;
  return [
    {
      id: "take-worker",
      kind: "change",
      title: "Nomad's worker is stopped",
      proves: "Nomad no longer ingests data or reconciles orders",
      normal: "the lease is released within seconds",
      checkCommands: [commands.lease],
      otherwise: [commands.why, commands.rollBack],
      async perform({ clients, signal, claim }) {
        // If Consul already assigns the worker to legacy, leave that assignment: clearing it would stop the only
        // running worker.
        if ((await clients.switches()).owner === "legacy") {
          const stopped = await checkNomadStopped(clients, settings);
          return markStepAsHavingChangedNothing(
            stopped.verdict === "pass" ? passedOutcome("the owner is already legacy") : stopped,
          );
        }
        await claim?.beginDowntime("take-worker", settings.handoverDowntime);
        await clients.lease.giveToNobody(signal);
        return checkNomadStopped(clients, settings);
      },
    },
    {
      id: "legacy-worker",
      kind: "change",
      restoresLegacy: true,
      title: "the legacy worker runs",
      proves: "legacy ingests data and reconciles orders again",
      normal:
        "the [worker guard](../guides/legacy-guard.md) is removed, and the worker's process appears within seconds",
      checkCommands: [commands.seeLegacyWorker, commands.lease],
      otherwise: ["Check its log on the legacy host.", commands.rollBack],
      downtime: settings.handoverDowntime,
      preview: async () => [
        `- the worker guard in ${settings.legacyCheckout}: its additions to ${Object.keys(WORKER_GUARD_FILES).join(", ")}`,
      ],
      async perform({ clients, signal }) {
        // Assign the worker to legacy in Consul before starting the legacy worker, which could otherwise run at the
        // same time as Nomad's.
        await clients.lease.assign("legacy");
        await clients.legacy.start("worker");
        const { running, ours, underLease } = await clients.legacy.worker();
        if (underLease)
          return convertHandoverResultToOutcome(
            await clients.lease.give("legacy", { legacyWorkerStopped: false }, signal),
            settings,
          );
        // This legacy worker does not use the lease, so check its process instead. Consul's worker-owner key keeps
        // Nomad's worker from acquiring the lease.
        return running !== undefined && ours
          ? {
              verdict: "pass",
              detail: `${running} runs, without the lease; the owner is legacy, so Nomad's does not`,
            }
          : failedOutcome("the legacy worker was started, but is not running", "check its log on the legacy host");
      },
    },
    {
      id: "legacy-app",
      kind: "change",
      restoresLegacy: true,
      title: "legacy's API and frontend run",
      proves: "legacy can serve traffic",
      normal: "both respond",
      checkCommands: [`${commands.smoke} --side legacy`],
      otherwise: ["Check their logs on the legacy host.", commands.rollBack],
      async perform({ clients, signal }) {
        await clients.legacy.start("api");
        await clients.legacy.start("frontend");
        return clients.smoke("legacy", signal);
      },
    },
    {
      id: "traffic-back",
      kind: "change",
      restoresLegacy: true,
      title: "the gateway routes traffic to legacy",
      proves: "only legacy serves requests",
      normal: "every request reaches legacy and succeeds",
      checkCommands: [commands.status],
      otherwise: [
        "Check the job `gvfx-gateway` on both nodes.",
        "If a node is down, legacy already has the worker and the traffic, but this check fails until the node recovers or is replaced.",
        commands.rollBack,
      ],
      async perform(context) {
        const { clients } = context;
        await clients.recordWatch("none");
        await clients.setSwitch("traffic", "legacy");
        await clients.setSwitch("sections", "closed");
        return checkTrafficSwitchTookEffect(context, "legacy", settings);
      },
    },
    {
      id: UNDO_DATA_MOVE_STEP,
      kind: "change",
      title: "the data move is undone (only with --data)",
      proves: "legacy writes to its own Convex again",
      normal: "writes since the move are exported to a file, then discarded; trading stays halted",
      checkCommands: [commands.moveStatus],
      otherwise: [commands.rollBack],
      perform: ({ clients, signal, claim }) => clients.undoDataMove(signal, claim),
    },
    {
      id: "legacy-serves",
      kind: "check",
      title: "legacy serves traffic, and exactly one worker runs",
      proves: "the cutover is fully reverted",
      normal: "only legacy's worker runs, and every request reaches legacy",
      checkCommands: [commands.lease, commands.seeLegacyWorker],
      otherwise: [commands.rollBack],
      async perform(context) {
        const landed = await checkTrafficSwitchTookEffect(context, "legacy", settings);
        if (landed.verdict !== "pass") return landed;
        const { clients } = context;
        // The legacy worker may run without the Consul lease, so accept a free lease here. Only a holder other than
        // legacy fails the check.
        const holder = await clients.lease.holder();
        const writer = checkExactlyOneWorkerRuns(
          await clients.workers(),
          "legacy",
          holder === undefined ? "legacy" : holder,
          settings,
        );
        return writer.verdict === "pass" ? { ...writer, detail: `${landed.detail}; ${writer.detail}` } : writer;
      },
    },
  ];
}

/**
 * Checks that Nomad's worker has stopped. For an unreachable node, a free lease is sufficient proof, because a worker
 * exits before its lease expires.
 */
async function checkNomadStopped(clients: CutoverClients, { commands }: CutoverSettings): Promise<CheckOutcome> {
  const { seen, hidden } = await clients.workers();
  const nomads = seen.filter(({ side }) => side === "nomad");
  if (nomads.length > 0)
    return failedOutcome(
      `Nomad's worker is still running: ${nomads.map(({ where }) => where).join("; ")}`,
      `find the cause: ${commands.why}`,
    );
  if ((await clients.lease.holder()) === "nomad")
    return failedOutcome("Nomad's worker still holds the lease", `wait until it is released: ${commands.lease}`);
  return passedOutcome(
    hidden.length > 0
      ? `nobody holds the lease (not checked: ${hidden.join("; ")})`
      : "nobody holds the lease, and no allocation's worker runs",
  );
}
