/**
 * `gvfx data move`: copies the data from legacy's Convex to the platform's, and points the legacy processes at the
 * copy.
 */
import { Command } from "commander";
import type { Environment } from "../../environments/schema";
import { createCommandActionFactory, type CommandContext } from "../../scripts/systems/command-context";
import type { CommandIo } from "../../scripts/command/io";
import { declareModes, DryRunOption } from "../../scripts/command/modes";
import { isDryRun } from "../../scripts/command/write-guard";
import { withLocks } from "../../scripts/procedure/lock-lifetime";
import { explainConvexError } from "../../scripts/systems/convex/error-hints";
import type { Connection } from "../../scripts/systems/connection";
import { createAcceptLowMemoryOption } from "../convex/sqlite-export";
import { acquireDataMoveFileLock, getDataMovesFolder } from "./journal";
import { createDataMoveClients, type DataMoveClientsOptions } from "./connect";
import { buildDataMoveSettings } from "./settings";
import { HALTED_BY_HAND_FLAG } from "./steps/kill-switch";
import { ACCEPT_POSITIONS_FLAG } from "./steps/prepare";
import type { DataMoveClients } from "./clients";
import {
  type MoveFlags,
  type UndoFlags,
  type LockedDataMoveContext,
  startOrResumeMove,
  undoLastMove,
  printLastMoveStatus,
} from "./actions";

interface MoveDependencies extends CommandIo {
  /**
   * Creates the clients that a move uses. Tests replace it.
   * @default connects to the environment's machines
   */
  readonly clients?: (connection: Connection, access: DataMoveClientsOptions) => Promise<DataMoveClients>;
  /**
   * Returns the local folder that stores the moves' journals and snapshots.
   * @default .gvfx/<environment>/data/move
   */
  readonly folder?: (env: Environment) => string;
}

export function createDataMoveCommands(environment: () => Environment, io: MoveDependencies = {}): Command[] {
  const { clients = createDataMoveClients, folder: folderOf = (env) => getDataMovesFolder(env.name) } = io;
  const run = createCommandActionFactory(environment, io, {
    explain: explainConvexError,
    interrupt: {
      notice: ({ env }) =>
        `stopping at the next safe point; to check the state: ${buildDataMoveSettings(env).commands.move} status`,
    },
  });

  /**
   * Runs `work` while holding the lock on the local folder of data moves, so that no other process starts or resumes a
   * move while `work` chooses which one to run.
   */
  const withMovesLocked = async (
    { env, connection, variables, progress, say, signal }: CommandContext,
    appSource: string | undefined,
    work: (opened: LockedDataMoveContext) => Promise<number>,
  ): Promise<number> => {
    const folder = folderOf(env);
    const open: LockedDataMoveContext["open"] = ({ acceptMixedNumbers = false } = {}) =>
      clients(connection, {
        checkout: appSource ?? (variables.GVFX_APP_SOURCE?.trim() || undefined),
        acceptMixedNumbers,
        progress,
        say: (line) => say(`     ${line}`),
        signal,
      });
    // A dry run starts no move, and taking the lock would write a file.
    if (isDryRun()) return work({ folder, open });
    return withLocks({ mutex: () => ({ release: acquireDataMoveFileLock(folder) }) }, () => work({ folder, open }));
  };

  const move = defineMoveCommand().action(
    run((task, flags: MoveFlags) =>
      withMovesLocked(task, flags.appSource, (locked) => startOrResumeMove(task, locked, flags)),
    ),
  );

  defineStatusCommand(move).action(
    run((task) => printLastMoveStatus(task, folderOf(task.env)), { explain: explainConvexError }),
  );

  defineUndoCommand(move).action(
    run((task, flags: UndoFlags, command: Command) =>
      withMovesLocked(task, command.optsWithGlobals<MoveFlags>().appSource, (locked) =>
        undoLastMove(task, locked, flags),
      ),
    ),
  );
  return [move];
}

function defineMoveCommand(): Command {
  const flags = `--replace-everything --app-cannot-trade --accept-mixed-numbers --accept-low-memory ${ACCEPT_POSITIONS_FLAG} --app-source --json`;
  return declareModes(new Command("move"), { [`--resume [${flags}]`]: "writes", [`[--dry-run ${flags}]`]: "writes" })
    .description(
      "move the data from legacy's Convex to the platform's: halt trading, stop the legacy worker and API, export, import, verify, and restart them on the new Convex",
    )
    .option("--resume", "resume the unfinished move", false)
    .addOption(
      new DryRunOption(
        "--dry-run",
        "run the preflight checks, list the steps and estimate the trading halt; changes nothing",
      ),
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
    .addOption(createAcceptLowMemoryOption())
    .option(
      ACCEPT_POSITIONS_FLAG,
      "stop the legacy worker without asking, although live positions are open or cannot be read",
      false,
    )
    .option(
      "--app-source <folder>",
      "app checkout to deploy the Convex functions from; must contain the pinned commit (default: GVFX_APP_SOURCE, else the environment's repository)",
    )
    .option("--json", "print the result as JSON", false)
    .addHelpText("after", MOVE_HELP);
}

function defineStatusCommand(move: Command): Command {
  return declareModes(move.command("status"), "reads")
    .description("show the latest move's steps, the duration of the freeze and the next command")
    .option("--json", "print the result as JSON", false)
    .addHelpText(
      "after",
      "\nReads only this machine's journal.\nExit status: 0 when no move is unfinished, 1 when one is, 2 when its journal cannot be read.",
    );
}

function defineUndoCommand(move: Command): Command {
  return declareModes(move.command("undo"), {
    [`[--give-up-new-writes ${HALTED_BY_HAND_FLAG} --app-source --json]`]: "writes",
  })
    .description(
      "revert the move and run the legacy processes on legacy's Convex again; loses nothing until they restart on the platform's Convex (the thaw)",
    )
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
        "The platform's Convex is erased and its previous data is restored; the app's functions stay deployed.\n" +
        "Exit status: 0 when the move is undone, 1 when the undo is refused, 2 when a step fails, 130 when interrupted.",
    );
}

const MOVE_HELP = `
The preflight reports all problems before anything changes. The freeze is timed from the moment the kill switch is
enabled. Legacy's CONVEX_URL changes only after the validation is recorded in Consul. After a kill or an interrupt,
use --resume. Until the processes restart, \`gvfx data move undo\` reverts the move without loss.

Reads CONSUL_HTTP_TOKEN and NOMAD_TOKEN (the cutover operator's) with CONSUL_CACERT and NOMAD_CACERT; with Vault also
VAULT_TOKEN and VAULT_CACERT; ALERT_TOKEN (to announce the freeze; else from the secret store), LEGACY_CONVEX_ADMIN_KEY
(if no command prints it) and GVFX_APP_SOURCE. Needs SSH to the legacy host and both app nodes.
Checking the safeguards (docs/guides/environments.md#safeguards) needs a token that reads every secret; a local state provides it.

Exit status: 0 on success, 1 when the move is refused or a check fails, 2 on an error, 130 when interrupted.`;
