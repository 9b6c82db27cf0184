/** The actions of `gvfx data move`, and of its subcommands `status` and `undo`. */
import { randomUUID } from "node:crypto";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { findPrompt } from "../../scripts/command/confirm";
import type { CommandContext } from "../../scripts/systems/command-context";
import { replaceFile } from "../../scripts/systems/replace-file";
import { UserError } from "../../scripts/command/errors";
import { formatJson } from "../../scripts/command/json";
import { EXIT_CODE } from "../../scripts/command/exit-codes";
import { explainConvexError } from "../../scripts/systems/convex/error-hints";
import { performDataMoveDryRun } from "./dry-run";
import { JournalFile, createMoveId, listMoveIds, type MoveOptions } from "./journal";
import { releaseClaimsOfEndedDataMoves, listStoredDataMoves, findLastDataMove } from "./stored-moves";
import { readEarlierMoveMeasurements } from "./measurements";
import { performMove, undoMove, type MoveRunOptions } from "./procedure";
import { replayJournal } from "./state";
import { buildDataMoveSettings } from "./settings";
import { createDataMoveRefusalError, type DataMoveSettings } from "./step";
import { computeDataMoveStatus, formatTradingHaltDurations, formatStatus } from "./status";
import type { DataMoveClients } from "./clients";

export interface MoveFlags {
  readonly resume: boolean;
  readonly dryRun: boolean;
  readonly replaceEverything: boolean;
  readonly appCannotTrade: boolean;
  readonly acceptMixedNumbers: boolean;
  readonly acceptLowMemory: boolean;
  readonly acceptOpenPositions: boolean;
  readonly appSource?: string;
}

export interface UndoFlags {
  readonly giveUpNewWrites: boolean;
  readonly tradingHaltedByHand: boolean;
}

/** The local folder of data moves, locked by this process, and a function that connects to the environment. */
export interface LockedDataMoveContext {
  readonly folder: string;
  readonly open: (options?: Pick<MoveOptions, "acceptMixedNumbers">) => Promise<DataMoveClients>;
}

export async function startOrResumeMove(
  task: CommandContext,
  { folder, open }: LockedDataMoveContext,
  flags: MoveFlags,
): Promise<number> {
  const { env, progress, say, signal, now } = task;
  const settings = buildDataMoveSettings(env);
  const storedMoves = listStoredDataMoves(folder);
  const last = findLastDataMove(storedMoves);
  const unfinished =
    last && ["open", "undoing"].includes(replayJournal(last.journal.entries()).state) ? last.id : undefined;
  const measurements = readEarlierMoveMeasurements(storedMoves);
  if (flags.dryRun) {
    const clients = await open(flags);
    return performDataMoveDryRun(task, clients, toMoveOptions(flags, clients), measurements);
  }
  if (flags.resume && !unfinished) await releaseClaimsOfEndedDataMoves(storedMoves, (await open(flags)).keys);
  if (flags.resume !== (unfinished !== undefined))
    throw createDataMoveRefusalError([
      unfinished
        ? `the data move ${unfinished} is unfinished. Fix: resume it (${settings.commands.resume}) or undo it (${settings.commands.undo}). ` +
          `See: ${settings.commands.move} status`
        : `"${env.name}" has no unfinished data move. To start one: ${settings.commands.move}`,
    ]);
  const id = unfinished ?? uniqueMoveId(folder, now());
  const journal = new JournalFile(join(folder, id), now);
  const [start] = journal.entries();
  if (start?.event === "start") requireSameOptions(flags, start.options, id, settings.commands);
  const opened = await open(start?.event === "start" ? start.options : flags);
  if (!start)
    journal.append({ event: "start", move: id, environment: env.name, options: toMoveOptions(flags, opened) });
  else if (start.event === "start" && start.options.app !== opened.app.name)
    throw createDataMoveRefusalError([
      `the data move ${id} was started with the app's functions from ${start.options.app}, ` +
        `but would resume with ${opened.app.name}. Fix: use the same source (--app-source, dataMove.app), or undo it: ` +
        `${settings.commands.undo}`,
    ]);
  if (replayJournal(journal.entries()).state === "undoing")
    throw createDataMoveRefusalError([
      `the data move ${id} is being undone. Fix: finish the undo: ${settings.commands.undo}`,
    ]);
  say(`Data move ${id} of "${env.name}": ${opened.source.address} -> ${opened.target.address}`);
  const runOptions = {
    clients: opened,
    settings,
    journal,
    folder: join(folder, id),
    measurements,
    consent: { ask: findPrompt({}, task.json), accepted: flags.acceptOpenPositions },
    progress,
    say,
    signal,
  };
  const status = await runAndReport(task, runOptions, () => performMove(runOptions));
  if (status === EXIT_CODE.ok) saveEvidenceRecord(join(folder, id), (await opened.keys.evidence()).record);
  return status;
}

export async function undoLastMove(
  task: CommandContext,
  { folder, open }: LockedDataMoveContext,
  { giveUpNewWrites, tradingHaltedByHand }: UndoFlags,
): Promise<number> {
  const { env, progress, say, signal, now } = task;
  const last = findLastDataMove(listStoredDataMoves(folder, now));
  if (!last) throw createDataMoveRefusalError([`no data move of "${env.name}" was started on this machine`]);
  const { id, journal } = last;
  const { state } = replayJournal(journal.entries());
  if (state === "undone") throw createDataMoveRefusalError([`the data move ${id} is already undone`]);
  if (state === "finished" && !giveUpNewWrites)
    throw createDataMoveRefusalError([
      `the data move ${id} is finished, and the legacy processes have written to the platform's Convex since. ` +
        `To undo it and discard those writes: ${buildDataMoveSettings(env).commands.undo} --give-up-new-writes; to keep them: ` +
        `export the data and import it into legacy's Convex (docs/guides/data-move.md#undo-after-the-thaw)`,
    ]);
  const [start] = journal.entries();
  const runOptions = {
    clients: await open(start?.event === "start" ? start.options : {}),
    settings: buildDataMoveSettings(env),
    journal,
    folder: last.folder,
    progress,
    say,
    signal,
  };
  return runAndReport(task, runOptions, () => undoMove(runOptions, giveUpNewWrites, tradingHaltedByHand));
}

export function printLastMoveStatus({ env, now, printResult }: CommandContext, folder: string): number {
  const storedMoves = listStoredDataMoves(folder);
  const last = findLastDataMove(storedMoves) ?? storedMoves.at(0);
  const status = last ? computeDataMoveStatus(last.journal.entries(), buildDataMoveSettings(env), now()) : null;
  printResult(status, () =>
    status ? formatStatus(status) : `No data move of "${env.name}" was started on this machine.`,
  );
  return status && ["open", "undoing"].includes(status.state) ? EXIT_CODE.failed : EXIT_CODE.ok;
}

/**
 * Runs or undoes a move, then prints its status. The status is also printed after an error, because the operator must
 * know whether legacy is stopped.
 */
async function runAndReport(
  { json, write, logError, now }: CommandContext,
  runOptions: MoveRunOptions,
  what: () => Promise<void>,
): Promise<number> {
  const printStatus = (error?: unknown): void => {
    const status = computeDataMoveStatus(runOptions.journal.entries(), runOptions.settings, now());
    // If the undo has just halted trading, report trading as currently halted. The journal alone cannot show that,
    // because it does not record when such a halt ends.
    const current = { ...status.now, halted: status.now.halted || status.halt !== undefined };
    if (json)
      write(formatJson({ ...status, now: current, error: error === undefined ? null : explainConvexError(error) }));
    else if (error === undefined) write(formatStatus(status));
    else logError([...formatTradingHaltDurations(status), ...status.next.map((line) => `  ${line}`)].join("\n"));
  };
  try {
    await what();
  } catch (error) {
    if (!json) logError(`Stopped: ${runOptions.signal.aborted ? "interrupted" : explainConvexError(error)}`);
    printStatus(error);
    if (runOptions.signal.aborted) return EXIT_CODE.interrupted;
    // Exit with the "failed" code only if a check found problems. Anything else, including another command's lock in
    // Consul blocking the move, exits with code 2 (error), for compatibility with older gvfx versions.
    return error instanceof UserError && error.options.problems ? EXIT_CODE.failed : EXIT_CODE.error;
  }
  printStatus();
  return EXIT_CODE.ok;
}

/**
 * Rejects command-line options that are added when a data move is resumed. They would be ignored, or apply only to the
 * remaining steps.
 */
function requireSameOptions(
  flags: MoveFlags,
  begun: MoveOptions,
  id: string,
  commands: DataMoveSettings["commands"],
): void {
  const added = [
    ...(flags.replaceEverything && !begun.replaceEverything ? ["--replace-everything"] : []),
    ...(flags.appCannotTrade && !begun.appCannotTrade ? ["--app-cannot-trade"] : []),
    ...(flags.acceptMixedNumbers && !begun.acceptMixedNumbers ? ["--accept-mixed-numbers"] : []),
    ...(flags.acceptLowMemory && !begun.acceptLowMemory ? ["--accept-low-memory"] : []),
  ];
  if (added.length > 0)
    throw createDataMoveRefusalError([
      `the data move ${id} was started without ${added.join(" and ")}, and resumes with its original options, ` +
        `so ${added.length > 1 ? "they" : "it"} would be ignored. ` +
        `Fix: omit ${added.length > 1 ? "them" : "it"}, or undo and start over: ${commands.undo}; ` +
        `then ${commands.move} ${added.join(" ")}`,
    ]);
}

function uniqueMoveId(folder: string, now: Date): string {
  const id = createMoveId(now);
  return listMoveIds(folder).includes(id) ? `${id}-${randomUUID().slice(0, 4)}` : id;
}

const toMoveOptions = (
  { replaceEverything, appCannotTrade, acceptMixedNumbers, acceptLowMemory }: MoveFlags,
  { app }: DataMoveClients,
): MoveOptions => ({
  replaceEverything,
  appCannotTrade,
  acceptMixedNumbers,
  ...(acceptLowMemory && { acceptLowMemory }),
  app: app.name,
});

/** Saves a copy of the move's JSON report next to its journal, for operators without access to Consul. */
function saveEvidenceRecord(folder: string, record: string | undefined): void {
  if (record === undefined) return;
  mkdirSync(folder, { recursive: true, mode: 0o700 });
  replaceFile(join(folder, "record.json"), `${record}\n`, { secret: true });
}
