/**
 * `gvfx data backups` lists the recovery points, `gvfx data restore` restores and verifies one, and `gvfx data
 * fingerprint` prints the live tables' counts and hashes for comparison.
 */
import { join } from "node:path";
import { Command, Option } from "commander";
import { ProblemError } from "../../../contracts/problem";
import { formatError } from "../../../environments/errors";
import type { Environment } from "../../../environments/schema";
import { createCommandActionFactory } from "../../systems/command-context";
import type { CommandIo } from "../../command/io";
import { gvfxInvocation } from "../../command/invocation";
import { declareModes, DryRunOption } from "../../command/modes";
import type { Connection } from "../../systems/connection";
import { RESTORED_DATA_DEFECT_KINDS } from "../../../runtime/restore/damage";
import { discardRestoreFolders, startJobsAfterRestore, undoInPlaceRestore } from "./actions/follow-up-actions";
import { printLiveDatabaseFingerprint } from "./actions/fingerprint-action";
import { printBackupList } from "./actions/list-action";
import { createRestoreClients, type RestoreClients } from "./restore-access";
import { runRestoreCommand, type RestoreOptions } from "./actions/restore-action";
import type { RestoreCommandContext } from "./context";
import { restoreServiceVolume } from "./volumes/restore-volume";

interface RestoreDependencies extends CommandIo {
  /** Creates the clients for nodes, secrets and Nomad. @default createRestoreClients */
  readonly access?: (connection: Connection) => RestoreClients;
  /** Root folder for reports, with one subfolder per environment. @default ".gvfx" */
  readonly reports?: string;
}

const BACKUP_FLAGS = "--node --from --take-over --plan --json";
const RECOVERY_POINT_FLAGS = "--at --snapshot --time --accept-damage";
const RESTORE_MODES = {
  "--undo [--confirm --take-over --yes --plan]": "writes",
  "--volume [--at --snapshot --from --confirm --take-over --plan]": "writes",
  "--start [--confirm --yes --plan]": "writes",
  "--discard-old [--beside --node --confirm --take-over --plan]": "writes",
  [`--in-place [${RECOVERY_POINT_FLAGS} --confirm --yes ${BACKUP_FLAGS}]`]: "writes",
  [`--rehearse [${BACKUP_FLAGS}]`]: "writes",
  [`[--beside ${RECOVERY_POINT_FLAGS} ${BACKUP_FLAGS}]`]: "writes",
} as const;

export function restoreCommands(environment: () => Environment, io: RestoreDependencies = {}): Command[] {
  const { access = createRestoreClients, reports = ".gvfx" } = io;
  let changed = false;
  const run = createCommandActionFactory(environment, io, {
    explain: (error, { signal }) =>
      signal.aborted && !changed ? "Interrupted; nothing was changed." : formatError(error),
    interrupt: {},
  });
  const act = <Flags>(action: (context: RestoreCommandContext, flags: Flags) => Promise<number>) =>
    run((task, flags: Flags) => {
      const { env, connection } = task;
      changed = false;
      const more = {
        access: access(connection),
        markChanged: () => void (changed = true),
        gvfx: gvfxInvocation(env.name),
        reports: join(reports, env.name, "data", "restore"),
      };
      return action({ ...task, ...more }, flags);
    });

  return [
    declareModes(new Command("backups"), "reads")
      .description("show the recoverable ranges, the current lag, the base backups, and the services' volumes")
      .option("--from <place>", "local (the node with the newest backups), a node name, or s3", "local")
      .option("--all", "list every base backup and snapshot of a volume, not only the newest", false)
      .option("--json", "print the result as JSON", false)
      .addHelpText("after", `${CREDENTIALS_HELP}\nExit status: 0 a recovery point exists, 1 none exists, 2 error.`)
      .action(act(printBackupList)),
    declareModes(new Command("restore"), RESTORE_MODES)
      .description("restore and verify a backup, alongside the live data or in place")
      .option(
        "--at <time>",
        'the last recovery point at or before this time: "2026-11-26T03:00Z", "2026-11-26 03:00", or an age such as "2h" (default: the newest)',
      )
      .addOption(
        new Option("--snapshot <id>", "the snapshot to restore; with --time, the base backup to replay from").conflicts(
          "at",
        ),
      )
      .option(
        "--time <time>",
        'exactly this time, with its zone: "2026-11-26T03:00:00Z" (default: the newest recovery point)',
      )
      .option("--node <node>", "the app node to restore on (default: the data node; with --rehearse, the backup node)")
      .option("--from <place>", "local (the node with the newest backups), a node name, or s3", "local")
      .option("--beside", "restore into a folder alongside the volumes (default)")
      .option(
        "--in-place",
        "also stop the app and the data plane, replace the live data (keeping it for --undo), and start the data plane; the app stays stopped until --start",
      )
      .option(
        "--volume <service>",
        "replace a service's volume with a snapshot, keeping the replaced data; no other data changes",
      )
      .option("--rehearse", "restore, measure RPO and RTO, and remove the result")
      .addOption(
        new Option(
          "--accept-damage <kinds>",
          `restore despite these kinds of damage, and list the damage found: ${RESTORED_DATA_DEFECT_KINDS.join(",")}`,
        ).argParser((value: string, earlier: readonly string[] = []) => [...earlier, value]),
      )
      .option("--confirm <environment>", "environment name; required by --in-place, --volume, --undo and --discard-old")
      .addOption(new DryRunOption("--plan", "show the plan and change nothing"))
      .option(
        "--undo",
        "revert the last in-place restore, finished or interrupted; the replaced data is kept, and the app stays stopped",
      )
      .option("--start", "start the registered data-plane jobs, halt trading, then start the stopped app jobs")
      .option(
        "--discard-old",
        "permanently delete the volumes that --in-place and --undo replaced, and all restore folders on the node; with --beside, only the restore folders",
      )
      .option(
        "--take-over <run>",
        "take over the node's restore lock from a run that has exited; the lock error shows its id",
      )
      .option(
        "-y, --yes",
        "continue even if the claims cannot be read or the gateways cannot be halted; --confirm implies it",
        false,
      )
      .option("--json", "print the report as JSON", false)
      .addHelpText(
        "after",
        `${RESTORE_HELP}${CREDENTIALS_HELP}\nExit status: 0 verified or damage accepted, 1 not verified or refused,\n` +
          `2 no such recovery point or another error, 130 interrupted.`,
      )
      .action(
        act((given, options: RestoreOptions) => {
          validateRestoreOptions(options, given.env);
          const context = { ...given, yes: options.yes || options.confirm === given.env.name };
          if (options.volume !== undefined) return restoreServiceVolume(context, options.volume, options);
          if (options.undo) return undoInPlaceRestore(context, options);
          if (options.start) return startJobsAfterRestore(context, options);
          if (options.discardOld) return discardRestoreFolders(context, options);
          return runRestoreCommand(context, options);
        }),
      ),
    declareModes(new Command("fingerprint"), "reads")
      .description("count and hash every live Postgres table, to compare with a restore report")
      .option("--node <node>", "the node that runs Postgres (default: the data node)")
      .option("--json", "print the result as JSON", false)
      .addHelpText("after", "\nStop the writers for an exact comparison.\nExit status: 0 done, 2 error.")
      .action(act(printLiveDatabaseFingerprint)),
  ];
}

function validateRestoreOptions({ at, time, node }: RestoreOptions, { nodes }: Environment): void {
  if (at !== undefined && time !== undefined)
    throw new ProblemError(
      "conflicting-time",
      { other: "--at" },
      "--time cannot be used with --at. Nothing was changed.\nFix: remove one of them",
    );
  const names = nodes.map(({ name }) => name);
  if (node !== undefined && !names.includes(node))
    throw new ProblemError(
      "no-such-destination",
      { value: node },
      `--node ${node}: there is no such app node.\nFix: give ${names.join(" or ")}`,
    );
}

const RESTORE_HELP = `
Works over SSH on the nodes, and needs neither Nomad nor Consul except with --in-place, --volume, --undo or --start. See docs/guides/restore.md.`;

const CREDENTIALS_HELP = `
Reads the backup key from the secret store with NOMAD_TOKEN (the operator's) or, with Vault, VAULT_TOKEN and
VAULT_CACERT. If the store is down, export BACKUP_KEY, MINIO_ROOT_USER and MINIO_ROOT_PASSWORD
(for s3 also BACKUP_S3_KEY_ID and BACKUP_S3_SECRET_KEY). An in-place restore needs NOMAD_TOKEN and NOMAD_CACERT.`;
