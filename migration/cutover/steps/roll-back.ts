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
      normal: "Nomad's worker releases the lease within seconds",
      checkCommands: [commands.lease],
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
      normal:
        "The [worker guard](../guides/legacy.md#the-worker-guard) is removed, and legacy's worker starts within seconds",
      checkCommands: [commands.seeLegacyWorker, commands.lease],
      otherwise: "read its log on the legacy host",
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
      normal: "Legacy's API and frontend respond",
      checkCommands: [`${commands.smoke} --side legacy`],
      otherwise: "read their logs on the legacy host",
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
      normal: "Every request reaches legacy",
      checkCommands: [commands.status],
      otherwise:
        "check the job `gvfx-gateway` on both app nodes. While an app node is down, this step fails although legacy already has the traffic",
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
      normal: "This step runs only with `--data`. Legacy writes to its own Convex again",
      checkCommands: [commands.moveStatus],
      perform: ({ clients, signal, claim }) => clients.undoDataMove(signal, claim),
    },
    {
      id: "legacy-serves",
      kind: "check",
      title: "legacy serves traffic, and exactly one worker runs",
      normal: "Only legacy's worker runs",
      checkCommands: [commands.lease, commands.seeLegacyWorker],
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
