/**
 * `gvfx data move`: copies the data from legacy's Convex to the platform's, and points the legacy processes at the
 * copy.
 */
import { randomUUID } from "node:crypto";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Command } from "commander";
import type { Environment } from "../../../environments/schema";
import { createCommandActionFactory, type CommandContext } from "../../systems/command-context";
import type { CommandIo } from "../../command/io";
import { UserError } from "../../command/errors";
import { withLocks } from "../../procedure/lock-lifetime";
import { formatJson } from "../../command/json";
import { EXIT_CODE } from "../../command/exit-codes";
import { explainConvexError } from "../../data/convex/error-hints";
import type { Connection } from "../../systems/connection";
import { acceptLowMemoryOption } from "../../data/convex/sqlite-export";
import { dryRun } from "./dry-run";
import {
  JournalFile,
  acquireDataMoveFileLock,
  createMoveId,
  listMoveIds,
  movesFolder,
  type MoveOptions,
} from "./journal";
import { releaseEndedMoveClaims, listStoredMoves, findLastMove } from "./stored-moves";
import { readMeasurements } from "./measurements";
import { createDataMoveClients, type DataMoveClientsOptions } from "./move-world";
import { performMove, undoMove, type MoveRunOptions } from "./procedure";
import { replayJournal } from "./state";
import { moveSettings } from "./settings";
import { createMoveRefusalError, type MoveSettings } from "./step";
import { HALTED_BY_HAND_FLAG } from "./steps/freeze";
import { moveStatus, formatHaltDurations, formatStatus } from "./status";
import type { DataMoveClients } from "./world";

export interface MoveDependencies extends CommandIo {
  /**
   * Creates the clients that a move uses. Tests replace it.
   * @default connects to the environment's machines
   */
  readonly world?: (connection: Connection, access: DataMoveClientsOptions) => Promise<DataMoveClients>;
  /**
   * Returns the local folder that stores the moves' journals and snapshots.
   * @default .gvfx/<environment>/data/move
   */
  readonly folder?: (env: Environment) => string;
}

interface MoveFlags {
  readonly resume: boolean;
  readonly dryRun: boolean;
  readonly replaceEverything: boolean;
  readonly appCannotTrade: boolean;
  readonly acceptMixedNumbers: boolean;
  readonly acceptLowMemory: boolean;
  readonly appSource?: string;
}

interface UndoFlags {
  readonly giveUpNewWrites: boolean;
  readonly tradingHaltedByHand: boolean;
}

/** The local folder of data moves, locked by this process, and a function that connects to the environment. */
interface LockedMoveFolder {
  readonly folder: string;
  readonly open: (options?: Pick<MoveOptions, "acceptMixedNumbers">) => Promise<DataMoveClients>;
}

export function moveCommands(environment: () => Environment, io: MoveDependencies = {}): Command[] {
  const { world = createDataMoveClients, folder: folderOf = (env) => movesFolder(env.name) } = io;
  const run = createCommandActionFactory(environment, io, {
    explain: explainConvexError,
    interrupt: {
      notice: ({ env }) =>
        `stopping at the next safe point; to check the state: ${moveSettings(env).commands.move} status`,
    },
  });

  /**
   * Runs `work` while holding the lock on the local folder of data moves, so that no other process starts or resumes a
   * move while `work` chooses which one to run.
   */
  const withMovesLocked = async (
    { env, connection, variables, progress, say, signal }: CommandContext,
    appSource: string | undefined,
    work: (opened: LockedMoveFolder) => Promise<number>,
  ): Promise<number> => {
    const folder = folderOf(env);
    const open: LockedMoveFolder["open"] = ({ acceptMixedNumbers = false } = {}) =>
      world(connection, {
        checkout: appSource ?? (variables.GVFX_APP_SOURCE?.trim() || undefined),
        acceptMixedNumbers,
        progress,
        say: (line) => say(`     ${line}`),
        signal,
      });
    return withLocks({ mutex: () => ({ release: acquireDataMoveFileLock(folder) }) }, () => work({ folder, open }));
  };

  /**
   * Runs or undoes a move, then prints its status. The status is also printed after an error, because the operator must
   * know whether legacy is stopped.
   */
  const runAndReport = async (
    { json, write, logError, now }: CommandContext,
    runOptions: MoveRunOptions,
    what: () => Promise<void>,
  ): Promise<number> => {
    const printStatus = (error?: unknown): void => {
      const status = moveStatus(runOptions.journal.entries(), runOptions.settings, now());
      if (json) write(formatJson({ ...status, error: error === undefined ? null : explainConvexError(error) }));
      else if (error === undefined) write(formatStatus(status));
      else logError([...formatHaltDurations(status), ...status.next.map((line) => `  ${line}`)].join("\n"));
    };
    try {
      await what();
    } catch (error) {
      if (!json) logError(`Stopped: ${runOptions.signal.aborted ? "interrupted" : explainConvexError(error)}`);
      printStatus(error);
      if (runOptions.signal.aborted) return EXIT_CODE.interrupted;
      // If another procedure's lock in Consul blocks the move, exit with code 2 (error), as earlier releases did,
      // because no check has failed.
      return error instanceof UserError && error.options.problems ? EXIT_CODE.failed : EXIT_CODE.error;
    }
    printStatus();
    return EXIT_CODE.ok;
  };

  const move = new Command("move")
    .description(
      "move the data from legacy's Convex to the platform's: halt trading, stop the legacy worker and API, export, import, verify, and restart them on the new Convex",
    )
    .option("--resume", "resume the unfinished move", false)
    .option(
      "--dry-run",
      "run the preflight checks, list the steps and estimate the trading halt; changes nothing",
      false,
    )
    .option(
      "--replace-everything",
      "replace existing data in the platform's Convex and Postgres; it is backed up to a file first",
      false,
    )
    .option(
      "--app-cannot-trade",
      "confirm that the app has no agents (TIMESCALE_RL_OPS_ENABLED is off), so an unreadable kill switch is ignored",
      false,
    )
    .option(
      "--accept-mixed-numbers",
      "confirm that the app writes both int64 and fractional values to one field; otherwise such an export is refused as corrupted by a JSON tool",
      false,
    )
    .addOption(acceptLowMemoryOption())
    .option(
      "--app-source <folder>",
      "app checkout to deploy the Convex functions from; must contain the pinned commit (default: GVFX_APP_SOURCE, else the environment's repository)",
    )
    .option("--json", "print the result as JSON", false)
    .addHelpText("after", MOVE_HELP)
    .action(
      run((task, flags: MoveFlags) =>
        withMovesLocked(task, flags.appSource, async ({ folder, open }) => {
          const { env, progress, say, signal, now } = task;
          const settings = moveSettings(env);
          const storedMoves = listStoredMoves(folder);
          const last = findLastMove(storedMoves);
          const unfinished =
            last && ["open", "undoing"].includes(replayJournal(last.journal.entries()).state) ? last.id : undefined;
          if (flags.dryRun && flags.resume)
            throw createMoveRefusalError([
              `--dry-run and --resume are mutually exclusive. To check the move: ${settings.commands.move} status`,
            ]);
          const measurements = readMeasurements(storedMoves);
          if (flags.dryRun) {
            const clients = await open(flags);
            return dryRun(task, clients, toMoveOptions(flags, clients), measurements);
          }
          if (flags.resume && !unfinished) await releaseEndedMoveClaims(storedMoves, (await open(flags)).keys);
          if (flags.resume !== (unfinished !== undefined))
            throw createMoveRefusalError([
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
            throw createMoveRefusalError([
              `the data move ${id} was started with the app's functions from ${start.options.app}, ` +
                `but would resume with ${opened.app.name}. Fix: use the same source (--app-source, dataMove.app), or undo it: ` +
                `${settings.commands.undo}`,
            ]);
          if (replayJournal(journal.entries()).state === "undoing")
            throw createMoveRefusalError([
              `the data move ${id} is being undone. Fix: finish the undo: ${settings.commands.undo}`,
            ]);
          say(`Data move ${id} of "${env.name}": ${opened.source.address} -> ${opened.target.address}`);
          const runOptions = {
            world: opened,
            settings,
            journal,
            folder: join(folder, id),
            measurements,
            progress,
            say,
            signal,
          };
          const status = await runAndReport(task, runOptions, () => performMove(runOptions));
          if (status === EXIT_CODE.ok) saveEvidenceRecord(join(folder, id), (await opened.keys.evidence()).record);
          return status;
        }),
      ),
    );

  /**
   * Refuses options that the move was not started with: on a resume, they would be ignored or apply only to the
   * remaining steps.
   */
  const requireSameOptions = (
    flags: MoveFlags,
    begun: MoveOptions,
    id: string,
    commands: MoveSettings["commands"],
  ): void => {
    const added = [
      ...(flags.replaceEverything && !begun.replaceEverything ? ["--replace-everything"] : []),
      ...(flags.appCannotTrade && !begun.appCannotTrade ? ["--app-cannot-trade"] : []),
      ...(flags.acceptMixedNumbers && !begun.acceptMixedNumbers ? ["--accept-mixed-numbers"] : []),
      ...(flags.acceptLowMemory && !begun.acceptLowMemory ? ["--accept-low-memory"] : []),
    ];
    if (added.length > 0)
      throw createMoveRefusalError([
        `the data move ${id} was started without ${added.join(" and ")}, and resumes with its original options, ` +
          `so ${added.length > 1 ? "they" : "it"} would be ignored. ` +
          `Fix: omit ${added.length > 1 ? "them" : "it"}, or undo and start over: ${commands.undo}; ` +
          `then ${commands.move} ${added.join(" ")}`,
      ]);
  };

  const uniqueMoveId = (folder: string, now: Date): string => {
    const id = createMoveId(now);
    return listMoveIds(folder).includes(id) ? `${id}-${randomUUID().slice(0, 4)}` : id;
  };

  move
    .command("status")
    .description("show the latest move's steps, the duration of the freeze and the next command")
    .option("--json", "print the result as JSON", false)
    .addHelpText(
      "after",
      "\nReads only this machine's journal.\nExit status: 0 when no move is unfinished, 1 when one is, 2 when its journal cannot be read.",
    )
    .action(
      run(
        ({ env, now, printResult }) => {
          const folder = folderOf(env);
          const storedMoves = listStoredMoves(folder);
          const last = findLastMove(storedMoves) ?? storedMoves.at(0);
          const status = last ? moveStatus(last.journal.entries(), moveSettings(env), now()) : null;
          printResult(status, () =>
            status ? formatStatus(status) : `No data move of "${env.name}" was started on this machine.`,
          );
          return status && ["open", "undoing"].includes(status.state) ? EXIT_CODE.failed : EXIT_CODE.ok;
        },
        { explain: explainConvexError },
      ),
    );

  move
    .command("undo")
    .description("revert the move and run the legacy processes on legacy's Convex again; loses nothing before the thaw")
    .option(
      "--give-up-new-writes",
      "allow an undo after the thaw; later writes to the platform's Convex (and the TIMESCALE_URL database, if moved) are kept only in a file",
      false,
    )
    .option(
      HALTED_BY_HAND_FLAG,
      "after the thaw, when the legacy API cannot halt trading: confirm that trading is halted and no order is open at the exchange",
      false,
    )
    .option("--json", "print the result as JSON", false)
    .addHelpText(
      "after",
      "\nSafe to interrupt and rerun. " +
        "The platform's Convex is erased and gets its previous data back; the app's functions stay deployed.\n" +
        "Exit status: 0 when the move is undone, 1 when the undo is refused, 2 when a step fails, 130 when interrupted.",
    )
    .action(
      run((task, { giveUpNewWrites, tradingHaltedByHand }: UndoFlags, command: Command) =>
        withMovesLocked(task, command.optsWithGlobals<MoveFlags>().appSource, async ({ folder, open }) => {
          const { env, progress, say, signal, now } = task;
          const last = findLastMove(listStoredMoves(folder, now));
          if (!last) throw createMoveRefusalError([`no data move of "${env.name}" was started on this machine`]);
          const { id, journal } = last;
          const { state } = replayJournal(journal.entries());
          if (state === "undone") throw createMoveRefusalError([`the data move ${id} is already undone`]);
          if (state === "finished" && !giveUpNewWrites)
            throw createMoveRefusalError([
              `the data move ${id} is finished, and the legacy processes have written to the platform's Convex since. ` +
                `To undo it and discard those writes: ${moveSettings(env).commands.undo} --give-up-new-writes; to keep them: ` +
                `export the data and import it into legacy's Convex (docs/guides/data-move.md)`,
            ]);
          const [start] = journal.entries();
          const runOptions = {
            world: await open(start?.event === "start" ? start.options : {}),
            settings: moveSettings(env),
            journal,
            folder: last.folder,
            progress,
            say,
            signal,
          };
          return runAndReport(task, runOptions, () => undoMove(runOptions, giveUpNewWrites, tradingHaltedByHand));
        }),
      ),
    );
  return [move];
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

/** Saves a copy of the move's evidence record next to its journal, for operators without access to Consul. */
function saveEvidenceRecord(folder: string, record: string | undefined): void {
  if (record === undefined) return;
  mkdirSync(folder, { recursive: true, mode: 0o700 });
  writeFileSync(join(folder, "record.json"), `${record}\n`, { mode: 0o600 });
}

const MOVE_HELP = `
The preflight reports all problems before anything changes. The freeze is timed from the moment the kill switch is
enabled. Legacy's CONVEX_URL changes only after the validation is recorded in Consul. After a kill or an interrupt,
use --resume. Until the processes restart, \`gvfx data move undo\` reverts the move without loss.

Reads CONSUL_HTTP_TOKEN and NOMAD_TOKEN (the cutover operator's) with CONSUL_CACERT and NOMAD_CACERT; with Vault also
VAULT_TOKEN and VAULT_CACERT; ALERT_TOKEN (to announce the freeze; else from the secret store), LEGACY_CONVEX_ADMIN_KEY
(if no command prints it) and GVFX_APP_SOURCE. Needs SSH to the legacy host and both app nodes.
The lab (GVFX_ENV=lab) needs none: its credentials are in its Terraform state.

Exit status: 0 on success, 1 when the move is refused or a check fails, 2 on an error, 130 when interrupted.`;
