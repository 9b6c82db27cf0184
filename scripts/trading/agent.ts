/** Reads and formats the status of the app's automated trading runs. Only the operator resumes a paused run. */
import type { Command } from "commander";
import { serviceUrl } from "../../constructs/jobs/app-environment";
import { isStoredInPostgres, POSTGRES_STORAGE_FLAGS } from "../../contracts/app-store";
import type { Environment } from "../../environments/schema";
import {
  formatResumeInstructions,
  describeTradingAgentRun,
  markIdleTradingAgentRuns,
  readTradingAgentRuns,
  type TradingAgentRun,
} from "../../runtime/guardian/agent-runs";
import { writeStderr } from "../command/output";
import { createAppApiReader } from "../systems/app/reader";
import { connect } from "../systems/connect";
import type { Connection } from "../systems/connection";
import { createWorkerLeaseClients } from "../worker/lease-access";
import { fullSubcommandName } from "../command/invocation";
import { addPostActionHook, isDryRunRequested } from "../command/modes";
import { refuseExampleEnvironment } from "../systems/example-guard";
import { indentFurtherLines, quoteValue } from "../command/plain-text";

/** The trading agent's runs that are not stopped, and how to resume each paused one. */
export type TradingAgentStatus =
  { readonly runs: readonly (TradingAgentRun & { readonly resume?: string })[] } | { readonly error: string };

/** Reads the trading agent's runs from the app's API (the one on Nomad, if Nomad owns the worker). Never throws. */
export async function readTradingAgentStatus(connection: Connection): Promise<TradingAgentStatus> {
  const { env } = connection;
  if (!isStoredInPostgres(env.tuning.api, POSTGRES_STORAGE_FLAGS.trading)) return { runs: [] };
  const owner = await readWorkerOwner(connection).catch(() => undefined);
  try {
    const read = createAppApiReader(connection, owner === "nomad" ? owner : undefined);
    const runs = await markIdleTradingAgentRuns(read, await readTradingAgentRuns(read), Date.now());
    const frontend = serviceUrl(env, "frontend");
    return { runs: runs.map((run) => (run.pause ? { ...run, resume: formatResumeInstructions(run, frontend) } : run)) };
  } catch (error) {
    return { error: `the agent's runs could not be read: ${(error as Error).message}` };
  }
}

async function readWorkerOwner(connection: Connection): Promise<string | undefined> {
  return (await createWorkerLeaseClients(connection).sources.readKeys()).owner?.value;
}

export function formatTradingAgentStatus(agent: TradingAgentStatus): string[] {
  if ("error" in agent) return [`A run may be paused: ${quoteValue(agent.error)}`];
  if (agent.runs.length === 0) return ["The agent has no run."];
  return agent.runs.flatMap((run) => [
    `The agent's ${quoteValue(describeTradingAgentRun(run))}.`,
    ...(run.resume ? [`To resume it: ${indentFurtherLines(run.resume)}`] : []),
  ]);
}

/**
 * Commands after which paused trading runs are listed, because they interrupt the worker and may pause runs. Restores
 * are omitted, because they end with `trading resume`.
 */
const REPORTING_COMMANDS = [
  "release",
  "release roll-back",
  "data move",
  "data move undo",
  "cutover run",
  "cutover roll-back",
  "lease give",
  "secrets restart",
];

/**
 * Makes each of REPORTING_COMMANDS end by listing the trading agent's paused runs on standard error. Exit codes do not
 * change.
 */
export function addHookToListPausedTradingRuns(
  program: Command,
  environment: () => Environment,
  { read = readTradingAgentStatus, write = writeStderr } = {},
): void {
  addPostActionHook(program, async (command) => {
    if (!REPORTING_COMMANDS.includes(fullSubcommandName(command)) || isDryRunRequested(command)) return;
    const agent = await read(connect(refuseExampleEnvironment(command, environment())));
    if ("error" in agent || agent.runs.some(({ pause }) => pause)) write(formatTradingAgentStatus(agent).join("\n"));
  });
}
