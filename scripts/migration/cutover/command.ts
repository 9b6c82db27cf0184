/** `gvfx cutover`: migrates from legacy to Nomad, or rolls back, as a sequence of gated steps. */
import { readFileSync, writeFileSync } from "node:fs";
import { Command, InvalidArgumentError } from "commander";
import type { Environment } from "../../../environments/schema";
import { createActionFactory, type CommandContext } from "../../systems/command-context";
import type { CommandIo } from "../../command/io";
import { formatJson, parseJson } from "../../command/json";
import { gvfxFor } from "../../command/invocation";
import { EXIT } from "../../command/exit-codes";
import { EXIT_CODES } from "../../health/doctor/report";
import { openClaims } from "../../procedure/open-claims";
import { listUnfinished, type HeldClaim } from "../../procedure/claims";
import type { Connection } from "../../systems/connection";
import { cutoverLedger, cutoverWorld, dataMoveVerdict, type CutoverAccess } from "./cutover-world";
import { planSchema, sha256, type Direction, type Plan } from "./entry";
import { runCutover, type Execution } from "./procedure";
import type { Ledger } from "./ledger";
import { planCutover, type PlanInputs, type Planned } from "./planner";
import { CUTOVER } from "./half-done";
import { checkFinished, formatLiveState, isReverted, readLiveState } from "./live-state";
import { cutoverSettings, type CutoverSettings } from "./settings";
import { cutoverSteps } from "./steps/all";
import { cutoverStatus, formatExecution, formatPlan, formatStatus } from "./text";
import type { CutoverWorld } from "./world";

export interface CutoverDependencies extends CommandIo {
  /**
   * Opens the session that a subcommand uses. Tests replace it.
   * @default connects to the selected environment
   */
  readonly open?: (connection: Connection, access: CutoverAccess) => CutoverSession;
}

/** The ledger, settings and clients that a cutover subcommand uses. No request is sent until a method is called. */
export interface CutoverSession {
  readonly ledger: Ledger;
  readonly settings: CutoverSettings;
  dataMove(): Promise<string>;
  claim(direction: Direction): Promise<HeldClaim>;
  /** Describes other unfinished procedures, started on any machine, in one sentence each. */
  others(): Promise<readonly string[]>;
  /** Releases the claim of a finished cutover, in case its process was killed before releasing it. */
  endClaim(): Promise<void>;
  world(): CutoverWorld;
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
    .addHelpText("after", CREDENTIALS);
  const run = createActionFactory(environment, io, {
    interrupt: { notice: () => "stopping at the next safe point; the same command continues from there" },
  });
  const opened = ({ connection, logError: say, signal }: CommandContext): CutoverSession =>
    open(connection, { say, signal });

  /**
   * Describes which worker runs and where traffic goes. Uses a new abort signal, because an interrupt has already
   * aborted the command's.
   */
  const now = ({ connection }: CommandContext): Promise<string> => {
    const { settings, world } = open(connection, {
      say: () => undefined,
      signal: AbortSignal.timeout(CHECK_TIMEOUT_MS),
    });
    return Promise.resolve()
      .then(() => readLiveState(world()))
      .then(
        (seen) => formatLiveState(seen, settings),
        (error: Error) => `Could not check which worker runs (${error.message}): ${settings.commands.lease}`,
      );
  };

  const planned = async (
    { env, now }: CommandContext,
    { ledger, settings, dataMove, world }: CutoverSession,
    direction: Direction,
    data = false,
  ): Promise<Planned> => {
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
      order: cutoverSteps(settings).order,
      commands: settings.commands,
    };
    const byLedger = planCutover(inputs);
    if (!("problems" in byLedger && byLedger.atItsEnd)) return byLedger;
    return planCutover({ ...inputs, reverted: await isReverted(world(), direction) });
  };

  const perform = async (
    task: CommandContext,
    direction: Direction,
    { plan: file, accept, data }: RunFlags,
  ): Promise<number> => {
    const { logError, write, signal } = task;
    const here = opened(task);
    const { ledger, settings } = here;
    requireAcceptable(accept, settings);
    const plan =
      file === undefined
        ? await planned(task, here, direction, data)
        : { plan: readPlan(file, direction, settings), done: [] };
    if ("problems" in plan) {
      logError(plan.problems.join("\n"));
      if (plan.atItsEnd) await here.endClaim();
      return plan.atItsEnd ? EXIT.ok : EXIT.failed;
    }
    const { all } = cutoverSteps(settings);
    const world = here.world();
    logError(formatPlan(plan, all));
    const execution = await runCutover({
      plan: plan.plan,
      ledger,
      world,
      steps: all,
      claim: () => here.claim(direction),
      triggers: () => world.triggers(),
      accept,
      say: logError,
      signal,
    });
    write(formatExecution(execution, direction, settings));
    if (execution.outcome !== "finished" && execution.outcome !== "refused") write(await now(task));
    return exitCode(execution);
  };

  command
    .command("plan")
    .description("show the steps that a run would execute; changes nothing")
    .option("--roll-back", "plan a rollback", false)
    .option("--data", "with --roll-back: also undo the data move", false)
    .option("--save <file>", "save the plan for review and for run --plan")
    .option("--json", "print the result as JSON", false)
    .addHelpText("after", "\nExit status: 0 when there is a plan, 1 when a precondition fails, 2 on an error.")
    .action(
      run(async (task, { rollBack, data, save }: PlanFlags) => {
        const { json, write, logError } = task;
        const here = opened(task);
        const plan = await planned(task, here, rollBack ? "roll-back" : "forward", data);
        if ("problems" in plan) {
          if (json) write(formatJson(plan));
          else logError(plan.problems.join("\n"));
          return EXIT.failed;
        }
        if (save !== undefined) writeFileSync(save, `${JSON.stringify(plan.plan, null, 2)}\n`);
        task.printResult(plan, () => formatPlan(plan, cutoverSteps(here.settings).all));
        return EXIT.ok;
      }),
    );

  command
    .command("run")
    .description("start or resume the cutover to Nomad; stops at the first gate that does not pass")
    .option("--plan <file>", "execute a plan from `cutover plan --save`; refused if the ledger has changed since")
    .option(
      "--accept <step=reason>",
      "accept an inconclusive gate, where the step allows it; the reason is recorded",
      acceptOption,
      new Map<string, string>(),
    )
    .addHelpText("after", RUN_HELP)
    .action(run((task, flags: RunFlags) => perform(task, "forward", flags)));

  command
    .command("roll-back")
    .description(
      "roll back to legacy from any step: stop Nomad's worker, start the legacy worker, API and frontend, then switch traffic",
    )
    .option("--data", "also undo the data move; writes since the move are kept only in a file", false)
    .option(
      "--plan <file>",
      "execute a plan from `cutover plan --roll-back --save`; refused if the ledger has changed since",
    )
    .addHelpText("after", RUN_HELP)
    .action(
      run((task, flags: Omit<RunFlags, "accept">) => perform(task, "roll-back", { ...flags, accept: new Map() })),
    );

  command
    .command("status")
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
        const here = opened(task);
        const { ledger, settings } = here;
        const { name } = task.env;
        const status = cutoverStatus(await ledger.entries(), cutoverSteps(settings), settings);
        const others = await here.others();
        const { state, direction } = status;
        const isOpen = state === "stopped" || state === "open" || others.length > 0;
        const runs = isOpen ? await now(task) : direction && (await checkFinished(here.world, direction, settings));
        task.printResult({ environment: name, ...status, others, now: runs }, () =>
          [formatStatus(name, status), ...others, ...(runs ? [runs] : [])].join("\n"),
        );
        return isOpen ? EXIT.failed : EXIT.ok;
      }),
    );
  return command;
}

function openCutover(connection: Connection, access: CutoverAccess): CutoverSession {
  return {
    ledger: cutoverLedger(connection),
    settings: cutoverSettings(connection.env),
    dataMove: () => dataMoveVerdict(connection),
    claim: (direction) =>
      openClaims(connection, access.say).take(direction === "forward" ? "cutover" : "roll-back", CUTOVER),
    others: async () => listUnfinished(await openClaims(connection).all(), gvfxFor(connection.env.name), [CUTOVER]),
    endClaim: () => openClaims(connection).end(CUTOVER),
    world: () => cutoverWorld(connection, access),
  };
}

function exitCode(execution: Execution): number {
  switch (execution.outcome) {
    case "finished":
      return 0;
    case "stopped":
      return EXIT_CODES[execution.verdict];
    case "interrupted":
    case "lock-lost":
      return EXIT.interrupted;
    default:
      return 1;
  }
}

/**
 * Reads a plan saved by `cutover plan --save`.
 * @throws Error if the file is not a plan, was modified, or is for the opposite direction
 */
function readPlan(file: string, direction: Direction, { commands }: CutoverSettings): Plan {
  const plan = planSchema.safeParse(parseJson(readFileSync(file, "utf8"))).data;
  if (!plan) throw new Error(`${file} is not a cutover plan. Fix: create one: ${commands.plan} --save ${file}`);
  const { hash, ...rest } = plan;
  if (sha256(rest) !== hash)
    throw new Error(
      `${file} was modified after it was saved, so a gate may be missing. Fix: create a new plan: ${commands.plan} --save ${file}`,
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
  const acceptable = cutoverSteps(settings)
    .all.filter((step) => step.acceptable)
    .map(({ id }) => id);
  const others = [...accept.keys()].filter((id) => !acceptable.includes(id));
  if (others.length > 0)
    throw new Error(`--accept is not allowed for ${others.join(", ")}. Steps that allow it: ${acceptable.join(", ")}`);
}

function acceptOption(text: string, before: ReadonlyMap<string, string>): ReadonlyMap<string, string> {
  const [, step, reason] = /^([a-z-]+)=(.*\S.*)$/s.exec(text) ?? [];
  if (step === undefined)
    throw new InvalidArgumentError(
      'expected a step and a reason for the ledger, for example smoke="the RL service has no model yet"',
    );
  return new Map([...before, [step, reason.trim()]]);
}

const RUN_HELP = `
Safe to interrupt, kill and rerun: every step is idempotent, and the ledger in Nomad records the progress.
Only one operator can run it at a time.
Exit status: 0 on success, 1 when a gate or trigger fails or the run is refused, 2 on an error,
3 when a gate is inconclusive, 130 when interrupted or its lock is lost.`;
const CREDENTIALS = `
Reads NOMAD_TOKEN and CONSUL_HTTP_TOKEN (the cutover operator's), NOMAD_CACERT and CONSUL_CACERT (PEM files), and the
variables that gvfx doctor, gvfx smoke, gvfx data and Terraform read. The lab (GVFX_ENV=lab) needs none.`;
