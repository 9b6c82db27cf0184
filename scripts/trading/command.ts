/** `gvfx trading`: halts and resumes orders. */
import { Command } from "commander";
import { Duration } from "../../contracts/units";
import { RECONCILE_RUNBOOK_PATH } from "../../runtime/shared/position-comparison";
import type { Environment } from "../../environments/schema";
import { declareExitCodes, EXIT_CODE } from "../command/exit-codes";
import { UserError } from "../command/errors";
import type { CommandIo } from "../command/io";
import { confirm, findPrompt, type Ask, type Consent } from "../command/confirm";
import { declareModes, type Effect } from "../command/modes";
import { createCommandActionFactory, type CommandContext } from "../systems/command-context";
import type { Connection } from "../systems/connection";
import { createTradingHaltClients, type TradingHaltClients } from "./access";
import { saveStandaloneTradingCli } from "./emergency/save";
import { haltTrading, readTradingState, resumeTrading, type HaltTimeouts } from "./operations";
import { haltExitCode, judgeTradingHalt, resumeExitCode, statusExitCode, type TradingHaltState } from "./state";
import { formatHaltResult, formatResumeResult, formatTradingStatus } from "./format-halt";
import { formatTradingAgentStatus, type TradingAgentStatus } from "./agent";
import {
  findPositionReconciliationProblems,
  formatPositions,
  listPositionReadErrors,
  type PositionsStatus,
} from "./positions";

interface TradingDependencies extends CommandIo {
  /** Creates the clients for the gateways and kill switches. @default the environment's real clients */
  readonly access?: (connection: Connection) => TradingHaltClients;
  readonly timeouts?: HaltTimeouts;
  /** Prompts the operator. @default a terminal prompt, if there is a terminal */
  readonly ask?: Ask;
}

/** Default time to wait for orders in flight. Longer than the 45 s after which the frontend's proxy ends a request. */
const DEFAULT_WAIT = Duration.seconds(60);
const NO_REASON = "no reason given";
/**
 * Maximum length of the operator's reason for halting trading. Limited because the reason becomes a metric label and
 * part of an alert.
 */
const MAX_REASON_LENGTH = 200;

/** Cleans up and truncates a halt's reason instead of rejecting it, so that an invalid reason never prevents a halt. */
function normalizeReason(text: string): string {
  const characters = [...text.replace(/[\s\p{Cc}]+/gu, " ").trim()];
  return characters.slice(0, MAX_REASON_LENGTH).join("") || NO_REASON;
}

function parseWait(text: string, warn: (text: string) => void): Duration {
  try {
    return Duration.parse(text);
  } catch {
    warn(`Warning: --wait ${text} is not a duration such as 90s. The halt waits up to ${DEFAULT_WAIT}.`);
    return DEFAULT_WAIT;
  }
}

const UNMATCHED_POSITIONS = {
  question: "Resume trading anyway?",
  refusal: "Trading was not resumed, because the app's positions could not be matched with the exchange's",
  advice: `follow ${RECONCILE_RUNBOOK_PATH}, and repeat this command; or, to resume anyway,`,
  flag: "--accept-unmatched-positions",
};

/**
 * Shows the positions, and prompts for confirmation if they differ from the exchange's or could not be read.
 * @throws UserError unless the operator accepts that
 */
async function confirmPositions(
  positions: PositionsStatus,
  { say, logError, now }: CommandContext,
  consent: Consent,
): Promise<void> {
  const isConfirmed =
    findPositionReconciliationProblems(positions).length + listPositionReadErrors(positions).length === 0;
  (isConfirmed ? say : logError)(formatPositions(positions, now()).join("\n"));
  if (isConfirmed) return;
  if (!(await confirm(consent, UNMATCHED_POSITIONS)))
    throw new UserError(
      `${UNMATCHED_POSITIONS.refusal}.\nFix: follow ${RECONCILE_RUNBOOK_PATH}, and repeat this command`,
    );
  if (consent.accepted)
    logError("Warning: trading resumes, although the app's positions could not be matched with the exchange's.");
}

export function createTradingCommand(environment: () => Environment, io: TradingDependencies = {}): Command {
  const { access = createTradingHaltClients, timeouts } = io;
  const run = createCommandActionFactory(environment, io);
  const print = (
    { env, printResult }: CommandContext,
    state: TradingHaltState,
    lines: readonly string[],
    details: { agent?: TradingAgentStatus; positions?: PositionsStatus } = {},
  ): void =>
    printResult({ environment: env.name, verdict: judgeTradingHalt(state), ...state, ...details }, lines.join("\n"));
  const command = new Command("trading").description("halt or resume orders").addHelpText("after", CREDENTIALS_HELP);
  const add = (name: string, effect: Effect, description: string, meanings: string): Command =>
    declareModes(declareExitCodes(command.command(name), { meanings }), effect)
      .description(description)
      .option("--json", "print the result as JSON", false)
      .addHelpText("after", `${CREDENTIALS_HELP}\nExit status: ${meanings}.`);

  add(
    "halt",
    "writes",
    "stop all orders that could open a position, at the gateways and by the app's kill switch",
    "0 both layers were observed and no order is in flight, 4 a layer is missing, 3 orders are still in flight, 1 neither layer was set",
  )
    .argument("[reason...]", "shown in status, the metrics page and the alert; quotes are optional")
    .option("--reason <text>", "the same as the argument")
    .option("--wait <duration>", "how long to wait for orders in flight", DEFAULT_WAIT.toString())
    .action(
      run(async (context, words: readonly string[], flags: { readonly reason?: string; readonly wait: string }) => {
        const { connection, now, say, logError } = context;
        const halt = { since: now().toISOString(), reason: normalizeReason([flags.reason, ...words].join(" ")) };
        const wait = parseWait(flags.wait, logError);
        const state = await haltTrading(access(connection), halt, { wait, say, timeouts });
        print(context, state, [formatHaltResult(state)]);
        return haltExitCode(state);
      }),
    );

  add(
    "resume",
    "writes",
    "end the halt, after showing any difference from the exchange; a kill switch that was set for another reason stays on",
    "0 both layers pass orders, 4 one still stops them, 3 one could not be checked, 1 refused",
  )
    .option(
      UNMATCHED_POSITIONS.flag,
      "resume without asking, although the app's positions differ from the exchange's or cannot be read",
      false,
    )
    .action(
      run(async (context, flags: { readonly acceptUnmatchedPositions: boolean }) => {
        const consent = { ask: findPrompt(io, context.json), accepted: flags.acceptUnmatchedPositions };
        const clients = access(context.connection);
        let positions: PositionsStatus | undefined;
        const state = await resumeTrading(clients, context.now(), timeouts, async () =>
          confirmPositions((positions = await clients.readPositions()), context, consent),
        );
        const agent = await clients.readAgent();
        print(context, state, [formatResumeResult(state), ...formatTradingAgentStatus(agent)], { agent, positions });
        return resumeExitCode(state);
      }),
    );

  add(
    "status",
    "reads",
    "show whether trading is halted, since when and why, the agent's runs, and the app's and the exchange's positions",
    "0 both layers agree, halted or not, 4 the gateways and kill switches disagree, 3 one of them could not be checked",
  ).action(
    run(async (context) => {
      const clients = access(context.connection);
      const [state, agent, positions] = await Promise.all([
        readTradingState(clients),
        clients.readAgent(),
        clients.readPositions(),
      ]);
      const lines = [
        formatTradingStatus(state),
        ...formatTradingAgentStatus(agent),
        ...formatPositions(positions, context.now()),
      ];
      print(context, state, lines, { agent, positions });
      if (statusExitCode(state) === EXIT_CODE.ok) saveStandaloneTradingCli(context.env, context.logError);
      return statusExitCode(state);
    }),
  );
  return command;
}

const CREDENTIALS_HELP = `
The gateways' layer needs CONSUL_HTTP_TOKEN (the cutover operator's). The kill switch needs API_TOKEN, a token that
reads it from the secret store, or SSH to the data node. Tokens that are not set come from a local Terraform state.
See docs/guides/trading.md#halt-and-resume-trading.`;
