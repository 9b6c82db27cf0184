/** The `gvfx data restore` options that follow an in-place restore: `--undo`, `--start` and `--discard-old`. */
import { findMissingConfirmation } from "../../../command/confirm";
import { UserError } from "../../../command/errors";
import { allowInDryRun } from "../../../command/write-guard";
import { takeClaimOrAskToContinueWithout } from "../../../procedure/open-claims";
import { withLocks, type ProcedureEndState } from "../../../procedure/lock-lifetime";
import { createProgressBarReporter } from "../../../procedure/reporter";
import { runProcedure, type Procedure } from "../../../procedure/runner";
import type { RunnableProcedureStep, ProcedureStepSequence } from "../../../procedure/step";
import { runScript } from "../../../systems/ssh";
import { createRestoreRunWithNodeLock } from "../node/owner-mutex";
import type { RestoreCommandContext } from "../context";
import { listStepsToResumeTrading } from "./advice";
import { UNFINISHED_RESTORE_END_STATE, RESTORE_CONSUL_LOCK_ID } from "../procedure";
import {
  maxRestoreDowntime,
  startJobsInDependencyOrder,
  stopJobsInDependencyOrder,
  jobStopTimeout,
  type RestoreJobClient,
} from "../swap/jobs";
import { formatTradingHaltedNotice, requireTradingHalted } from "../swap/halt";
import { buildListUnfinishedVolumeSwapsScript } from "../plan/node-facts";
import { prefixScriptWithLockCheck, type RestoreRun } from "../node/owner";
import {
  buildDiscardOldDataScript,
  buildListVolumeProcessesScript,
  formatFileTimestamp,
  buildUndoPrecheckScript,
  buildUndoSwapScript,
} from "../swap/swap";
import { listStatefulServices } from "../../../../contracts/service-volumes";
import { DATA_PLANE_JOBS, JOBS } from "../../../../contracts/services";

interface FollowUpFlags {
  readonly plan?: boolean;
  readonly confirm?: string;
  readonly node?: string;
  readonly takeOver?: string;
}

function requireConfirmed({ env }: RestoreCommandContext, confirm: string | undefined, consequence: string): void {
  const refusal = findMissingConfirmation(env.name, confirm, consequence);
  if (refusal) throw new UserError(refusal);
}

function printPlan({ write }: RestoreCommandContext, lines: readonly string[]): number {
  write([...lines, "Nothing was changed."].join("\n"));
  return 0;
}

/**
 * Returns the data node's volume root, and a function that runs scripts on that node.
 * @param run the restore run that holds the node's lock. Omit it for read-only scripts
 */
function dataNodeRunner(
  { env, access }: RestoreCommandContext,
  run?: RestoreRun,
): { readonly volumesRoot: string; readonly on: (text: string) => Promise<string[]> } {
  const { name, volumesRoot } = env.nodes.find((node) => node.name === env.dataPlane.node)!;
  return {
    volumesRoot,
    on: (text) =>
      runScript(access.machine(name), run ? prefixScriptWithLockCheck(run, text) : text, {
        variables: access.sshVariables,
      }),
  };
}

export async function haltTradingBeforeVolumeSwap({ access, logError, now }: RestoreCommandContext): Promise<void> {
  const warning = await access.recordHalt(now());
  if (warning !== undefined) logError(warning);
}

export async function undoInPlaceRestore(
  context: RestoreCommandContext,
  { confirm, takeOver, plan }: FollowUpFlags,
): Promise<number> {
  const { env, signal, progress, write, gvfx } = context;
  const consequence =
    `This stops the app and the data plane of "${env.name}", replaces the live data with the data from before the ` +
    "last in-place restore, and starts the data plane. The replaced data, including all writes since that " +
    "restore, stays on the node until --discard-old deletes it.";
  if (plan) {
    const { volumesRoot, on } = dataNodeRunner(context);
    const selected = await allowInDryRun("read", () => on(buildUndoPrecheckScript(volumesRoot)));
    return printPlan(context, [
      consequence,
      ...selected.map((line) => line.replace(/^undo /, "It would revert the restore of ")),
    ]);
  }
  requireConfirmed(context, confirm, consequence);
  const lines: string[] = [];
  await runProcedure(defineUndo(context, takeOver, lines), { signal, reporter: createProgressBarReporter(progress) });
  write([...lines, ...listStepsToResumeTrading(env.name, gvfx).map((line) => `Next: ${line}`)].join("\n"));
  return 0;
}

/**
 * Builds the procedure that reverts an in-place restore.
 * @param output receives the node's messages about the renamed volumes
 */
function defineUndo(context: RestoreCommandContext, takeOver: string | undefined, output: string[]): Procedure {
  const { env, access, now } = context;
  const { run, mutex } = createRestoreRunWithNodeLock(context, env.dataPlane.node, takeOver);
  const { volumesRoot, on } = dataNodeRunner(context, run);
  let jobs: RestoreJobClient;
  let ran: readonly string[];
  let end: ProcedureEndState = { state: "half-done" };
  let hasSwapBegun = false;
  return {
    mutex,
    async preconditions() {
      await on(buildUndoPrecheckScript(volumesRoot));
      jobs = access.jobs();
      ran = (await jobs.facts())
        .filter(({ id, state }) => !DATA_PLANE_JOBS.includes(id) && state === "running")
        .map(({ id }) => id);
    },
    claim: () => takeClaimOrAskToContinueWithout(context, "restore", RESTORE_CONSUL_LOCK_ID),
    steps: [planSteps],
    async onFailure(step, error) {
      if (step === "start-jobs") return;
      const { restarted, advice } = await recoverFromFailedUndo(context, run, jobs, ran, hasSwapBegun);
      if (restarted) end = { state: "unchanged" };
      throw new Error(`${error.message}; ${advice}`, { cause: error });
    },
    endState: () => end,
  };

  function planSteps(): ProcedureStepSequence {
    context.markChanged();
    const downtime = { reason: "undo", atMost: maxRestoreDowntime(env, [...DATA_PLANE_JOBS, ...ran]) };
    return [
      { title: "stop the app and the data plane", downtime, uninterruptible: true, run: stopJobs },
      { title: "swap the volumes back", downtime, hidden: true, run: swapBack },
      { ...defineStartStep(context, jobs, DATA_PLANE_JOBS), downtime },
    ];
  }

  async function stopJobs(): Promise<void> {
    await jobs.stopBackups(jobStopTimeout(env, JOBS.backup));
    await stopJobsInDependencyOrder(jobs, env, [...DATA_PLANE_JOBS, ...ran].reverse());
  }

  async function swapBack(): Promise<void> {
    const users = (await on(buildListVolumeProcessesScript(volumesRoot))).filter((line) => line.startsWith("user "));
    if (users.length > 0)
      throw new Error(`a volume is still in use, so the previous data was not swapped back in: ${users.join("; ")}`);
    await haltTradingBeforeVolumeSwap(context);
    hasSwapBegun = true;
    output.push(...(await on(buildUndoSwapScript(volumesRoot, formatFileTimestamp(now())))));
    end = UNFINISHED_RESTORE_END_STATE;
  }
}

/**
 * Restarts the jobs that a failed `--undo` stopped, provided that no volume is partly swapped.
 * @param hasSwapBegun whether the volumes may already have been renamed, even if the script's reply was lost
 * @returns whether the jobs were restarted, and advice for the operator
 */
async function recoverFromFailedUndo(
  context: RestoreCommandContext,
  run: RestoreRun,
  jobs: RestoreJobClient,
  ran: readonly string[],
  hasSwapBegun: boolean,
): Promise<{ readonly restarted: boolean; readonly advice: string }> {
  const { env, gvfx } = context;
  const { volumesRoot, on } = dataNodeRunner(context, run);
  const again = `to resume: ${gvfx} data restore --undo --confirm ${env.name}`;
  const half = await on(buildListUnfinishedVolumeSwapsScript(volumesRoot)).catch(() => undefined);
  if (half === undefined)
    return {
      restarted: false,
      advice: `${env.dataPlane.node} cannot be checked for renamed volumes, so the stopped jobs stay stopped; ${again}`,
    };
  if (half.length > 0)
    return {
      restarted: false,
      advice: `the volumes are partly swapped (${half.join("; ")}): start nothing on them; ${again}`,
    };
  if (hasSwapBegun)
    return {
      restarted: false,
      advice:
        `no volume is partly swapped, but the data may have been replaced, so the stopped jobs stay stopped; ` +
        `${again}; or to halt trading and start them: ${gvfx} data restore --start`,
    };
  try {
    const steps = [defineStartStep(context, jobs, [...DATA_PLANE_JOBS, ...ran])];
    await runProcedure({ steps }, { reporter: createProgressBarReporter(context.progress) });
    return { restarted: true, advice: `no volume is partly swapped, and the stopped jobs are running again; ${again}` };
  } catch (error) {
    return {
      restarted: false,
      advice: `no volume is partly swapped, but the stopped jobs could not be restarted (${error instanceof Error ? error.message : String(error)}): ${gvfx} data restore --start`,
    };
  }
}

function defineStartStep(
  { env }: RestoreCommandContext,
  jobs: RestoreJobClient,
  ids: readonly string[],
): RunnableProcedureStep {
  return {
    id: "start-jobs",
    title: `start ${ids.join(", ")}`,
    uninterruptible: true,
    run: () => startJobsInDependencyOrder(jobs, env, ids),
  };
}

/** Starts the data plane, halts trading, and then starts the app's stopped jobs. */
export async function startJobsAfterRestore(
  context: RestoreCommandContext,
  { plan, confirm }: FollowUpFlags = {},
): Promise<number> {
  const { env, access, write, gvfx } = context;
  if (confirm !== undefined) requireConfirmed(context, confirm, `This starts the jobs of "${env.name}".`);
  const { volumesRoot, on } = dataNodeRunner(context);
  const half = await allowInDryRun("read", () => on(buildListUnfinishedVolumeSwapsScript(volumesRoot)));
  if (half.length > 0)
    throw new Error(
      `the volumes on ${env.dataPlane.node} are partly swapped, because a restore was interrupted (${half.join("; ")}); nothing was started. ` +
        `To revert to the previous data: ${gvfx} data restore --undo --confirm ${env.name}; ` +
        `to resume the restore, repeat its --in-place command with the same --snapshot and --time`,
    );
  const jobs = access.jobs();
  const facts = await jobs.facts();
  const misplaced = facts.find(({ id, node }) => DATA_PLANE_JOBS.includes(id) && node && node !== env.dataPlane.node);
  if (misplaced)
    throw new UserError(
      `${misplaced.id} is still pinned to ${misplaced.node}, but the data node is ${env.dataPlane.node}. Nothing was started.\n` +
        `Fix: ${gvfx} deploy data-plane --alone, then repeat this command`,
    );
  const stopped = facts.filter(({ state }) => state === "stopped").map(({ id }) => id);
  // A service that is still pinned to the former data node starts with the deploy that moves it.
  const unmoved = listStatefulServices(env)
    .map(({ job }): string => job)
    .filter((job) => facts.some(({ id, node }) => id === job && node && node !== env.dataPlane.node));
  const appJobs = stopped.filter((id) => !DATA_PLANE_JOBS.includes(id) && !unmoved.includes(id));
  const ids = [...DATA_PLANE_JOBS, ...appJobs];
  // Halt trading unless the API is running and no job is stopped. Trading is therefore also halted if the API job is
  // not registered, as after the loss of the whole cluster, because the next deploy would start the API.
  const halts = stopped.length > 0 || !facts.some(({ id, state }) => id === JOBS.api && state === "running");
  let halted = false;
  const halt: RunnableProcedureStep = {
    id: "halt-trading",
    title: "halt trading",
    async run() {
      requireTradingHalted(await access.haltTrading(context.now()), context.yes === true, gvfx);
      halted = true;
    },
  };
  const steps = [
    { ...defineStartStep(context, jobs, DATA_PLANE_JOBS), id: "start-data-plane" },
    ...(halts ? [halt] : []),
    ...(appJobs.length > 0 ? [defineStartStep(context, jobs, appJobs)] : []),
  ];
  if (plan)
    return printPlan(
      context,
      steps.map(({ title }, index) => `  ${index + 1}. ${title}`),
    );
  const procedure: Procedure = {
    // Take the restore's claim (its lock in Consul), so that no running restore can stop these jobs again. `--start`
    // does not take the restore lock on the node, so nothing else prevents that.
    claim: () => takeClaimOrAskToContinueWithout(context, "restore", RESTORE_CONSUL_LOCK_ID, false),
    beforeStep: async () => context.markChanged(),
    steps,
    endState(failed) {
      if (!failed) return { state: "done" };
      if (stopped.length === 0) return { state: "unchanged" };
      // After a failed `--start`, the app may need a deploy to recover. That deploy starts the API, so allow it only if
      // trading was halted, or did not need to be.
      return halts && !halted
        ? UNFINISHED_RESTORE_END_STATE
        : { state: "half-done", deployable: ["data-plane", "app"] };
    },
  };
  await runProcedure(procedure, { reporter: createProgressBarReporter(context.progress) });
  write(`"${env.name}" runs: ${ids.join(", ")} are healthy.`);
  const absent = facts.filter(({ state }) => state === "absent").map(({ id }) => id);
  if (absent.length > 0) write(`Not registered in Nomad: ${absent.join(", ")}. Fix: ${gvfx} deploy app`);
  if (unmoved.length > 0)
    write(`Still on the former data node: ${unmoved.join(", ")}. Fix: ${gvfx} deploy app --alone`);
  if (halts) write(formatTradingHaltedNotice(gvfx).join("\n"));
  return 0;
}

export async function discardRestoreFolders(
  context: RestoreCommandContext,
  {
    confirm,
    node = context.env.dataPlane.node,
    beside = false,
    takeOver,
    plan,
  }: FollowUpFlags & { readonly beside?: boolean },
): Promise<number> {
  const { env, access, write } = context;
  const machine = access.machine(node);
  const { volumesRoot } = env.nodes.find(({ name }) => name === node)!;
  const what = beside ? "beside" : "all";
  const nothing = `There is no restore data to delete on ${node}.`;
  const consequence =
    `On ${node}, this permanently deletes all restore folders, including those of --beside` +
    (beside
      ? "."
      : ", and the old volumes that --in-place and --undo replaced. Earlier restores can then no longer be undone.");
  if (plan) {
    const script = buildDiscardOldDataScript(volumesRoot, what, "list");
    const listed = await allowInDryRun("read", () => runScript(machine, script, { variables: access.sshVariables }));
    return printPlan(context, listed.length > 0 ? [consequence, ...listed] : [nothing]);
  }
  requireConfirmed(context, confirm, consequence);
  const { run, mutex } = createRestoreRunWithNodeLock(context, node, takeOver);
  const lines = await withLocks({ mutex }, () => {
    context.markChanged();
    return runScript(machine, prefixScriptWithLockCheck(run, buildDiscardOldDataScript(volumesRoot, what)), {
      variables: access.sshVariables,
    });
  });
  write(lines.length > 0 ? lines.join("\n") : nothing);
  return 0;
}
