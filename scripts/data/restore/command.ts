/** `gvfx data backups`, `gvfx data restore`, `gvfx data fingerprint`: what there is to restore, the restore with its proof, and the counts and hashes to compare it with. */
import { join } from "node:path";
import { Command, Option } from "commander";
import { ProblemError } from "../../../contracts/problem";
import { formatError } from "../../../environments/errors";
import type { Environment } from "../../../environments/schema";
import { createActionFactory, type CommandContext } from "../../systems/command-context";
import type { CommandIo } from "../../command/io";
import { gvfxFor } from "../../command/invocation";
import type { Connection } from "../../systems/connection";
import { discardAction, startAction, undoAction } from "./after-actions";
import { fingerprintAction } from "./fingerprint-action";
import { listAction } from "./list-action";
import { splitDestination } from "./moment";
import { restoreAccess, type RestoreAccess } from "./restore-access";
import { restoreAction, type RestoreOptions } from "./restore-action";

export interface RestoreDependencies extends CommandIo {
  /** @default the environment's */
  readonly access?: (connection: Connection) => RestoreAccess;
  /** Folder for reports, of which each environment has its own below. @default ".gvfx" */
  readonly reports?: string;
}

/** What every action works with. */
export interface ActionContext extends CommandContext {
  readonly access: RestoreAccess;
  /** Says that from here on something changes: an interrupt then is told as what it left. */
  readonly changing: () => void;
  /** Continue even if the claims cannot be read. */
  readonly yes?: boolean;
  /** As commands are typed in this environment. */
  readonly gvfx: string;
  /** Folder for the reports of this environment's restores. */
  readonly reports: string;
}

export function restoreCommands(environment: () => Environment, io: RestoreDependencies = {}): Command[] {
  const { access = restoreAccess, reports = ".gvfx" } = io;
  let changed = false;
  const run = createActionFactory(environment, io, {
    explain: (error, { signal }) =>
      signal.aborted && !changed ? "Interrupted; nothing was changed." : formatError(error),
    interrupt: {},
  });
  const act = <Flags>(action: (context: ActionContext, flags: Flags) => Promise<number>) =>
    run((task, flags: Flags) => {
      const { env, connection } = task;
      changed = false;
      const more = {
        access: access(connection),
        changing: () => void (changed = true),
        gvfx: gvfxFor(env.name),
        reports: join(reports, env.name, "data", "restore"),
      };
      return action({ ...task, ...more }, flags);
    });

  return [
    new Command("backups")
      .description("show the recoverable ranges, the current lag, and the base backups")
      .option("--from <place>", "local (the node with the newest backups), the name of a node, or s3", "local")
      .option("--all", "every base backup (default: the newest ones)", false)
      .option("--json", "print it as JSON", false)
      .addHelpText(
        "after",
        `${CREDENTIALS}\nExit status: 0 when there is a restore point, 1 when there is none, 2 when it could not be asked.`,
      )
      .action(act(listAction)),
    new Command("restore")
      .description(
        "restore a backup beside what is there, prove it by counts and hashes, and put it in place if so asked",
      )
      .option(
        "--at <time>",
        'the newest recovery point that is not after this time: "2026-11-26T03:00Z", "2026-11-26 03:00", or an age such as "2h" (default: the newest)',
      )
      .addOption(
        new Option("--snapshot <id>", "this snapshot; with --to <time>, the base backup to replay from").conflicts(
          "at",
        ),
      )
      .option(
        "--to <time|node>",
        'the time to restore to, with its zone: "2026-11-26T03:00:00Z" (default: the newest recovery point), or the app node (default: the data node; a rehearsal: where the backups are); may be given once for each',
        (value: string, earlier: readonly string[] = []) => [...earlier, value],
      )
      .option("--from <place>", "local (the node with the newest backups), the name of a node, or s3", "local")
      .addOption(
        new Option("--beside", "into a folder beside the volumes, and leave it there (default)").conflicts([
          "inPlace",
          "rehearse",
        ]),
      )
      .addOption(
        new Option(
          "--in-place",
          "then stop the app and the data plane, put it in place, and start the data plane; the app only by --start",
        ).conflicts(["beside", "rehearse"]),
      )
      .addOption(
        new Option("--rehearse", "then remove it: measures recovery point and recovery time").conflicts([
          "beside",
          "inPlace",
          "at",
          "snapshot",
        ]),
      )
      .option("--confirm <environment>", "the environment's name; --in-place, --undo and --discard-old ask for it")
      .option("--plan", "say what would be done, and do nothing", false)
      .addOption(
        new Option(
          "--undo",
          "put back what the last restore in place kept aside, or what one that broke off had moved; the app stays stopped",
        ).conflicts(["beside", "inPlace", "rehearse"]),
      )
      .addOption(
        new Option(
          "--start",
          "start the data plane's jobs as they are registered, then those of the app that are stopped",
        ).conflicts(["beside", "inPlace", "rehearse", "undo"]),
      )
      .addOption(
        new Option(
          "--discard-old",
          "remove what restores left on the node: kept aside, and restored beside; with --beside, only the latter",
        ).conflicts(["inPlace", "rehearse", "undo", "start"]),
      )
      .addOption(
        new Option(
          "--take-over <run>",
          "go on although this run, which is dead, is written down on the node; the refusal names it",
        ).conflicts("start"),
      )
      .option("-y, --yes", "continue even if the claims cannot be read; --confirm implies it", false)
      .option("--json", "print the report as JSON", false)
      .addHelpText(
        "after",
        `${RESTORE_HELP}${CREDENTIALS}\nExit status: 0 when it is proven, 1 when it is not or the plan was refused, 2 when there is no such recovery point, it broke off or could not be asked, 130 when interrupted.`,
      )
      .action(
        act((given, flags: RestoreFlags) => {
          const options = parseRestoreFlags(flags, given.env);
          const context = { ...given, yes: options.yes || options.confirm === given.env.name };
          if (options.undo) return undoAction(context, options);
          if (options.start) return startAction(context);
          if (options.discardOld) return discardAction(context, options);
          return restoreAction(context, options);
        }),
      ),
    new Command("fingerprint")
      .description("count and hash every table of the Postgres that runs, as a restore's report does: to compare them")
      .option("--node <node>", "where it runs (default: the data node)")
      .option("--json", "print it as JSON", false)
      .addHelpText(
        "after",
        "\nWhat is written meanwhile shows: stop the writers for an exact comparison.\nExit status: 0 when it answered, 2 when not.",
      )
      .action(act(fingerprintAction)),
  ];
}

type RestoreFlags = Omit<RestoreOptions, "to" | "toTime"> & { readonly to?: readonly string[] };

/** Commander cannot refuse these combinations: `--to <node>` goes with all of them. */
function parseRestoreFlags({ to = [], ...flags }: RestoreFlags, { nodes }: Environment): RestoreOptions {
  const names = nodes.map(({ name }) => name);
  const options = { ...flags, ...splitDestination(to, names) };
  const { at, rehearse, undo, start, discardOld, toTime } = options;
  const others = { "--at": at, "--rehearse": rehearse, "--undo": undo, "--start": start, "--discard-old": discardOld };
  const [other] = Object.entries(others).find(([, given]) => given !== undefined) ?? [];
  if (toTime !== undefined && other !== undefined)
    throw new ProblemError(
      "conflicting-time",
      { other },
      `--to <time> cannot be used with ${other}. Nothing was changed.\nFix: leave out one of them`,
    );
  return options;
}

const RESTORE_HELP = `
Works over SSH on the nodes, and needs neither Nomad nor Consul unless --in-place is given. docs/guides/restore.md is the runbook.`;

const CREDENTIALS = `
Reads the backups' key from the secret store, by NOMAD_TOKEN (the operator's), or with Vault by VAULT_TOKEN and
VAULT_CACERT. While the store is down, export BACKUP_KEY, MINIO_ROOT_USER and MINIO_ROOT_PASSWORD
(for s3 also BACKUP_S3_KEY_ID and BACKUP_S3_SECRET_KEY). In place: NOMAD_TOKEN and NOMAD_CACERT.
The lab (GVFX_ENV=lab) needs none: its credentials are in its states.`;
