/** `gvfx cutover`: migrates from legacy to Nomad, or rolls back, as a sequence of gated steps. */
import { readFileSync } from "node:fs";
import { Command, InvalidArgumentError } from "commander";
import type { MissingSafeguard } from "../../environments/safeguards";
import type { Environment } from "../../environments/schema";
import { allowInDryRun } from "../../scripts/command/write-guard";
import { createCommandActionFactory, type CommandContext } from "../../scripts/systems/command-context";
import type { CommandIo } from "../../scripts/command/io";
import { formatJson, parseJson } from "../../scripts/command/json";
import { gvfxInvocation } from "../../scripts/command/invocation";
import { EXIT_CODE } from "../../scripts/command/exit-codes";
import { declareModes } from "../../scripts/command/modes";
import { DOCTOR_EXIT_CODE_BY_VERDICT } from "../../scripts/health/doctor/report";
import { connectToProcedureClaimStore } from "../../scripts/procedure/open-claims";
import { describeUnfinishedClaims, type HeldClaim } from "../../scripts/procedure/claims";
import { withLocks } from "../../scripts/procedure/lock-lifetime";
import { replaceFile } from "../../scripts/systems/replace-file";
import { listCutoverWarnings } from "../checklist/progress";
import { findMissingSafeguards, formatMissingSafeguard } from "../safeguards";
import type { Connection } from "../../scripts/systems/connection";
import { openCutoverLedger, createCutoverClients, readDataMoveVerdict, type CutoverClientsOptions } from "./connect";
import { cutoverPlanSchema, hashJson, type CutoverDirection, type CutoverPlan } from "./ledger-entry";
import { runCutover, type CutoverRunResult } from "./procedure";
import type { CutoverLedger } from "./ledger";
import { describePostUndoTradingHalt } from "../data-move/steps/rewind-halt";
import { replayLedger } from "./state";
import { UNDO_DATA_MOVE_STEP, planCutover, type PlanInputs, type PlanResult } from "./planner";
import { CUTOVER_CLAIM_ID, isCutoverHalfDone } from "./half-done";
import {
  warnIfCutoverReverted,
  formatWorkerAndTrafficState,
  isCutoverReverted,
  readWorkerAndTrafficState,
} from "./live-state";
import { buildCutoverSettings, type CutoverSettings } from "./settings";
import { buildAllCutoverSteps, type CutoverSteps } from "./steps/all";
import { computeCutoverStatus, formatCutoverResult, formatPlan, formatStatus, formatUpkeepPlan } from "./format";
import { previewSteps, repeatUpkeepSteps } from "./upkeep";
import type { CutoverClients } from "./clients";
import { isDisposableEnvironment } from "../../environments/sandbox";

interface CutoverDependencies extends CommandIo {
  /**
   * Opens the session that a subcommand uses. Tests replace it.
   * @default connects to the selected environment
   */
  readonly open?: (connection: Connection, access: CutoverClientsOptions) => CutoverSession;
}

/**
 * The event log (ledger), settings and clients that a cutover subcommand uses. No request is sent until a method is
 * called.
 */
interface CutoverSession {
  readonly ledger: CutoverLedger;
  readonly settings: CutoverSettings;
  dataMoveVerdict(): Promise<string>;
  missingSafeguards(): Promise<readonly MissingSafeguard[]>;
  claim(direction: CutoverDirection): Promise<HeldClaim>;
  /**
   * Returns one sentence for each unfinished procedure other than the cutover, such as a data move or a restore,
   * whichever machine started it.
   */
  listOtherProcedures(): Promise<readonly string[]>;
  /** Releases a finished cutover's claim (its lock in Consul), in case its process was killed before releasing it. */
  endClaim(): Promise<void>;
  clients(): CutoverClients;
}

/** Timeout for checking which worker runs. A machine that has not responded by then is reported as not checked. */
const CHECK_TIMEOUT_MS = 20_000;

interface PlanFlags {
  readonly rollBack: boolean;
  readonly data: boolean;
  readonly save?: string;
}

interface RunFlags {
  readonly plan?: string;
  readonly accept: ReadonlyMap<string, string>;
  readonly data?: boolean;
}

export function cutoverCommand(environment: () => Environment, io: CutoverDependencies = {}): Command {
  const { open = openCutover } = io;
  const command = new Command("cutover")
    .description("cut over from legacy to Nomad in gated steps; resume or roll back from any step")
    .addHelpText("after", CREDENTIALS_HELP);
  const run = createCommandActionFactory(environment, io, {
    interrupt: { notice: () => "stopping at the next safe point; the same command continues from there" },
  });
  const openSession = ({ connection, logError: say, signal }: CommandContext): CutoverSession =>
    open(connection, { say, signal });

  /**
   * Describes which worker runs and where traffic goes. Uses a new abort signal, because the command's own signal is
   * already aborted after an interrupt.
   */
  const now = ({ connection }: CommandContext): Promise<string> => {
    const { settings, clients } = open(connection, {
      say: () => undefined,
      signal: AbortSignal.timeout(CHECK_TIMEOUT_MS),
    });
    return Promise.resolve()
      .then(() => readWorkerAndTrafficState(clients()))
      .then(
        (seen) => formatWorkerAndTrafficState(seen, settings),
        (error: Error) => `Could not check which worker runs (${error.message}): ${settings.commands.lease}`,
      );
  };

  const createPlan = async (
    { env, now }: CommandContext,
    { ledger, settings, dataMoveVerdict: dataMove, clients }: CutoverSession,
    direction: CutoverDirection,
    data = false,
  ): Promise<PlanResult> => {
    const [entries, verdict] = await Promise.all([ledger.entries(), dataMove()]);
    const inputs: PlanInputs = {
      environment: env.name,
      settings: env.cutover,
      retired: env.legacy.retired,
      evidence: { dataMove: verdict },
      entries,
      direction,
      data,
      now: now().toISOString(),
      order: buildAllCutoverSteps(settings).order,
      commands: settings.commands,
    };
    const byLedger = planCutover(inputs);
    if (!("problems" in byLedger && byLedger.atItsEnd)) return byLedger;
    return planCutover({ ...inputs, reverted: await isCutoverReverted(clients(), direction) });
  };

  const runPlan = async (
    task: CommandContext,
    direction: CutoverDirection,
    { plan: file, accept, data }: RunFlags,
  ): Promise<number> => {
    const { logError, write, signal } = task;
    const session = openSession(task);
    const { ledger, settings } = session;
    requireAcceptable(accept, settings);
    const planned =
      file === undefined
        ? await createPlan(task, session, direction, data)
        : { plan: readPlan(file, direction, settings), done: [] };
    const plan = await requireSafeguards(session, direction, planned);
    const { all } = buildAllCutoverSteps(settings);
    if ("problems" in plan) {
      logError(plan.problems.join("\n"));
      if (!plan.atItsEnd) return EXIT_CODE.failed;
      await session.endClaim();
      if (direction === "roll-back") return EXIT_CODE.ok;
      const verdict = await withLocks(
        { claim: () => session.claim(direction) },
        (scope) => repeatUpkeepSteps(all, accept, { clients: session.clients(), say: logError, signal: scope.signal }),
        signal,
      );
      return DOCTOR_EXIT_CODE_BY_VERDICT[verdict];
    }
    warnBeforeCutover(task, direction);
    const clients = session.clients();
    logError(formatPlan(plan, all, await previewSteps(selectSteps(all, plan.plan), () => clients)));
    const execution = await runCutover({
      plan: plan.plan,
      ledger,
      clients,
      steps: all,
      claim: () => session.claim(direction),
      triggers: () => clients.triggers(),
      accept,
      say: logError,
      signal,
    });
    write(formatCutoverResult(execution, direction, settings));
    if (execution.outcome !== "finished" && execution.outcome !== "refused") write(await now(task));
    const hasVerdict = execution.outcome === "finished" || execution.outcome === "stopped";
    if (hasVerdict && plan.plan.data && (await hasUndoHaltedTrading(ledger)))
      write(describePostUndoTradingHalt(settings.commands).join("\n"));
    return exitCodeFor(execution);
  };

  declareModes(command.command("plan"), {
    "--roll-back [--data --save --json]": "dry-run",
    "[--save --json]": "dry-run",
  })
    .description("show the steps that a run would execute; changes nothing")
    .option("--roll-back", "plan a rollback", false)
    .option("--data", "with --roll-back: also undo the data move", false)
    .option("--save <file>", "save the plan for review and for run --plan")
    .option("--json", "print the result as JSON", false)
    .addHelpText("after", "\nExit status: 0 when there is a plan, 1 when a precondition fails, 2 on an error.")
    .action(
      run(async (task, { rollBack, data, save }: PlanFlags) => {
        const { json, write, logError } = task;
        const session = openSession(task);
        const direction = rollBack ? "roll-back" : "forward";
        const plan = await requireSafeguards(session, direction, await createPlan(task, session, direction, data));
        const { all } = buildAllCutoverSteps(session.settings);
        if ("problems" in plan) {
          const upkeep = plan.atItsEnd && !rollBack ? all.filter((step) => step.upkeep) : [];
          const changes = await previewSteps(upkeep, session.clients);
          if (json) write(formatJson({ ...plan, ...(upkeep.length > 0 && { changes }) }));
          else
            logError([...plan.problems, ...(upkeep.length > 0 ? [formatUpkeepPlan(upkeep, changes)] : [])].join("\n"));
          return EXIT_CODE.failed;
        }
        warnBeforeCutover(task, plan.plan.direction);
        if (save !== undefined)
          allowInDryRun("requested", () => replaceFile(save, `${JSON.stringify(plan.plan, null, 2)}\n`));
        const changes = await previewSteps(selectSteps(all, plan.plan), session.clients);
        task.printResult({ ...plan, changes }, () => formatPlan(plan, all, changes));
        return EXIT_CODE.ok;
      }),
    );

  declareModes(command.command("run"), "writes")
    .description("start or resume the cutover to Nomad; stops at the first gate that does not pass")
    .option("--plan <file>", "execute a plan from `cutover plan --save`; refused if the ledger has changed since")
    .option(
      "--accept <step=reason>",
      "accept an inconclusive gate, where the step allows it; the reason is recorded",
      parseAcceptOption,
      new Map<string, string>(),
    )
    .addHelpText("after", RUN_HELP)
    .action(run((task, flags: RunFlags) => runPlan(task, "forward", flags)));

  declareModes(command.command("roll-back"), {
    "--plan": "writes",
    "[--data]": "writes",
  })
    .description(
      "roll back to legacy from any step: stop Nomad's worker, start the legacy worker, API and frontend, then switch traffic",
    )
    .option(
      "--data",
      "also undo the data move; writes since the move are kept only in a file, and trading stays halted",
      false,
    )
    .option(
      "--plan <file>",
      "execute a plan from `cutover plan --roll-back --save`; refused if the ledger has changed since",
    )
    .addHelpText("after", RUN_HELP)
    .action(
      run((task, flags: Omit<RunFlags, "accept">) => runPlan(task, "roll-back", { ...flags, accept: new Map() })),
    );

  declareModes(command.command("status"), "reads")
    .description("show the cutover's progress, the result of each step, the latest ledger entry and the next command")
    .option("--json", "print the result as JSON", false)
    .addHelpText(
      "after",
      "\nReads the ledger. While a cutover or a data move is unfinished on any machine, it also checks which worker runs. " +
        "After a finished cutover or rollback, it warns if the worker or the traffic has moved since. " +
        "Changes nothing.\nExit status: 0 when no procedure is unfinished, 1 when one is, 2 on an error.",
    )
    .action(
      run(async (task) => {
        const session = openSession(task);
        const { ledger, settings } = session;
        const { name } = task.env;
        const status = computeCutoverStatus(await ledger.entries(), buildAllCutoverSteps(settings), settings);
        const others = await session.listOtherProcedures();
        const { state, direction } = status;
        const isOpen = state === "stopped" || state === "open" || others.length > 0;
        const liveState = isOpen
          ? await now(task)
          : direction && (await warnIfCutoverReverted(session.clients, direction, settings));
        task.printResult({ environment: name, ...status, others, now: liveState }, () =>
          [formatStatus(name, status), ...others, ...(liveState ? [liveState] : [])].join("\n"),
        );
        return isOpen ? EXIT_CODE.failed : EXIT_CODE.ok;
      }),
    );
  return command;
}

/**
 * Replaces a plan by its problems if a safeguard is missing. A rollback and a half-done cutover are exempt, because
 * a refusal could leave the system without a worker.
 */
async function requireSafeguards(
  { ledger, settings, missingSafeguards }: CutoverSession,
  direction: CutoverDirection,
  result: PlanResult,
): Promise<PlanResult> {
  if (direction === "roll-back" || ("problems" in result && result.atItsEnd)) return result;
  if (isCutoverHalfDone(await ledger.entries(), buildAllCutoverSteps(settings).all)) return result;
  const missing = (await missingSafeguards()).map(formatMissingSafeguard);
  if (missing.length === 0) return result;
  return { problems: [...("problems" in result ? result.problems : []), ...missing], atItsEnd: false };
}

function warnBeforeCutover({ env, logError }: CommandContext, direction: CutoverDirection): void {
  if (direction === "forward" && !isDisposableEnvironment(env))
    for (const warning of listCutoverWarnings(env)) logError(warning);
}

const selectSteps = (all: CutoverSteps["all"], { steps }: CutoverPlan) => all.filter(({ id }) => steps.includes(id));

function openCutover(connection: Connection, access: CutoverClientsOptions): CutoverSession {
  return {
    ledger: openCutoverLedger(connection),
    settings: buildCutoverSettings(connection.env),
    dataMoveVerdict: () => readDataMoveVerdict(connection),
    missingSafeguards: () => findMissingSafeguards(connection, "cutover"),
    claim: (direction) =>
      connectToProcedureClaimStore(connection, access.say).take(
        direction === "forward" ? "cutover" : "roll-back",
        CUTOVER_CLAIM_ID,
      ),
    listOtherProcedures: async () =>
      describeUnfinishedClaims(
        await connectToProcedureClaimStore(connection).all(),
        gvfxInvocation(connection.env.name),
        [CUTOVER_CLAIM_ID],
      ),
    endClaim: () => connectToProcedureClaimStore(connection).end(CUTOVER_CLAIM_ID),
    clients: () => createCutoverClients(connection, access),
  };
}

async function hasUndoHaltedTrading(ledger: CutoverLedger): Promise<boolean> {
  const { passed, facts } = replayLedger(await ledger.entries());
  return passed.has(UNDO_DATA_MOVE_STEP) && facts.get(UNDO_DATA_MOVE_STEP)?.halted === true;
}

function exitCodeFor(execution: CutoverRunResult): number {
  switch (execution.outcome) {
    case "finished":
      return 0;
    case "stopped":
      return DOCTOR_EXIT_CODE_BY_VERDICT[execution.verdict];
    case "interrupted":
    case "lock-lost":
      return EXIT_CODE.interrupted;
    default:
      return 1;
  }
}

/**
 * Reads a plan saved by `cutover plan --save`.
 * @throws Error if the file is not a plan, was modified, or is for the opposite direction
 */
function readPlan(file: string, direction: CutoverDirection, { commands }: CutoverSettings): CutoverPlan {
  const plan = cutoverPlanSchema.safeParse(parseJson(readFileSync(file, "utf8"))).data;
  if (!plan) throw new Error(`${file} is not a cutover plan. Fix: create one: ${commands.plan} --save ${file}`);
  const { hash, ...rest } = plan;
  if (hashJson(rest) !== hash)
    throw new Error(
      `${file} was modified after it was saved, so a safety check may have been removed. Fix: create a new plan: ${commands.plan} --save ${file}`,
    );
  if (plan.direction !== direction)
    throw new Error(
      `${file} is a ${plan.direction === "forward" ? `cutover plan. Fix: ${commands.run}` : `rollback plan. Fix: ${commands.rollBack}`} --plan ${file}`,
    );
  return plan;
}

/**
 * Validates the steps passed to `--accept`.
 * @throws Error listing every step that does not allow `--accept`
 */
function requireAcceptable(accept: ReadonlyMap<string, string>, settings: CutoverSettings): void {
  const acceptable = buildAllCutoverSteps(settings)
    .all.filter((step) => step.acceptable)
    .map(({ id }) => id);
  const others = [...accept.keys()].filter((id) => !acceptable.includes(id));
  if (others.length > 0)
    throw new Error(`--accept is not allowed for ${others.join(", ")}. Steps that allow it: ${acceptable.join(", ")}`);
}

function parseAcceptOption(text: string, before: ReadonlyMap<string, string>): ReadonlyMap<string, string> {
  const [, step, reason] = /^([a-z-]+)=(.*\S.*)$/s.exec(text) ?? [];
  if (step === undefined)
    throw new InvalidArgumentError(
      'expected STEP=REASON: a step whose inconclusive result you accept, and why, for example smoke="the RL service has no model yet"',
    );
  return new Map([...before, [step, reason.trim()]]);
}

const RUN_HELP = `
Safe to interrupt, kill and rerun: every step is idempotent, and the ledger in Nomad records the progress.
Only one operator can run it at a time. After a finished cutover, run only rechecks legacy's worker guard and the app's thresholds.
Exit status: 0 on success, 1 when a gate or trigger fails or the run is refused, 2 on an error,
3 when a gate is inconclusive, 130 when interrupted or its lock is lost.`;
const CREDENTIALS_HELP = `
Reads NOMAD_TOKEN and CONSUL_HTTP_TOKEN (the cutover operator's), NOMAD_CACERT and CONSUL_CACERT (PEM files), and the
variables that gvfx doctor, gvfx smoke, gvfx data and Terraform read.
Checking the safeguards (docs/guides/environments.md#safeguards) needs a token that reads every secret; a local state provides it.`;
