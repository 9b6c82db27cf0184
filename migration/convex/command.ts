/** `gvfx data export`, `import`, `close-runs` and `admin-key`: the commands that operate on a running Convex. */
import { resolve } from "node:path";
import { Command, Option } from "commander";
import type { Environment } from "../../environments/schema";
import { createCommandActionFactory, type CommandContext } from "../../scripts/systems/command-context";
import type { CommandIo } from "../../scripts/command/io";
import { UserError } from "../../scripts/command/errors";
import { EXIT_CODE } from "../../scripts/command/exit-codes";
import { declareModes } from "../../scripts/command/modes";
import { withClaim, createContinueWithoutClaimOption } from "../../scripts/procedure/open-claims";
import type { Connection } from "../../scripts/systems/connection";
import { CUTOVER_SIDES, type CutoverSide } from "../../scripts/systems/sides";
import { validateSnapshot } from "../snapshot/validate";
import { secretStoreName } from "../../scripts/systems/secret-store";
import { openAdminKeyStore, type AdminKeyStore } from "../../scripts/systems/convex/admin-key-store";
import { compareSnapshotWithConvex } from "./file-comparison";
import { ConvexFailure } from "../../scripts/systems/convex/api";
import { createConvexAccess } from "../../scripts/systems/convex/access";
import { explainConvexError } from "../../scripts/systems/convex/error-hints";
import { exportSnapshot } from "./export";
import { backUpAfterImport, formatPostImportBackupResult } from "./import-backup";
import { requireImportCapacity } from "./import-guard";
import { withPostgresImportMode } from "./import-mode";
import { connectToPlatformStorage, type PlatformStorage } from "./platform-storage";
import { importSnapshotWithCli, importSnapshot, type ImportTargetContents } from "../systems/convex-import";
import { RUN_CLOSED_BY_IMPORT_ERROR_SUMMARY, closeRunningIngestionRuns, type ClosedIngestionRuns } from "./runs";
import { localDataPath, createConvexClients, type ConvexDependencies } from "./sides";
import { createAcceptLowMemoryOption, requireSafeSqliteTableScan } from "./sqlite-export";
import {
  formatComparison,
  formatImportTargetContents,
  formatSnapshotProblems,
  formatSnapshotSummary,
} from "./format-results";

interface ConvexCommandDependencies extends CommandIo, Pick<ConvexDependencies, "access"> {
  /** Opens the secret store that holds Convex's admin key. @default the environment's secret store */
  readonly keys?: (connection: Connection) => AdminKeyStore;
  /**
   * Creates the client for the disks, database and backups that Convex on Nomad uses.
   * @default reaches the app nodes over SSH
   */
  readonly storage?: (connection: Connection, signal: AbortSignal) => PlatformStorage;
}

interface ExportFlags {
  readonly from: CutoverSide;
  readonly out?: string;
  readonly withoutFiles: boolean;
  readonly acceptLowMemory: boolean;
}

interface AdminKeyFlags {
  readonly side: CutoverSide;
  readonly store: boolean;
  readonly show: boolean;
}

interface ImportFlags {
  readonly to: CutoverSide;
  readonly replaceEverything: boolean;
  readonly withoutFiles: boolean;
  readonly acceptMixedNumbers: boolean;
  readonly leaveRuns: boolean;
  readonly byCli: boolean;
  readonly yes: boolean;
}

export function convexCommands(environment: () => Environment, io: ConvexCommandDependencies = {}): Command[] {
  const {
    keys = openAdminKeyStore,
    access: open = createConvexAccess,
    storage: openStorage = connectToPlatformStorage,
  } = io;
  const run = createCommandActionFactory(environment, io, {
    explain: explainConvexError,
    interrupt: { result: "Interrupted. Run the same command again: it resumes where that is possible." },
  });
  const convexOf = ({ signal, say }: CommandContext): ConvexDependencies => ({ signal, say, access: io.access });
  const side = (flags: string, description: string): Option =>
    new Option(flags, description).choices(CUTOVER_SIDES).makeOptionMandatory();

  const exportCommand = declareModes(new Command("export"), "writes")
    .description("export Convex and its stored files to a snapshot, and validate it")
    .addOption(side("--from <side>", "which side's Convex"))
    .option(
      "--out <file>",
      "output file; must not exist (default: .gvfx/<environment>/data/snapshots/<side>-<time>.zip)",
    )
    .option("--without-files", "omit stored files; the snapshot is then incomplete", false)
    .addOption(createAcceptLowMemoryOption())
    .option("--json", "print the result as JSON", false)
    .addHelpText(
      "after",
      `${CREDENTIALS_HELP}\n\nExit status: 0 valid snapshot, 1 invalid snapshot or refused, 2 export failed, 130 interrupted.`,
    )
    .action(
      run(async (task, { from, out, withoutFiles, acceptLowMemory }: ExportFlags) => {
        const { env, connection, progress, signal, now, printResult } = task;
        const { instance, cli } = await createConvexClients(connection, from, convexOf(task));
        await instance.version();
        await requireSafeSqliteTableScan(instance, { acceptLowMemory, say: task.say });
        const time = now()
          .toISOString()
          .replace(/[-:]|\.\d+/g, "");
        const file = resolve(out ?? localDataPath(env, "snapshots", `${from}-${time}.zip`));
        await exportSnapshot(instance, cli, file, { includeFiles: !withoutFiles, progress, signal });
        const report = await validateSnapshot(file, { progress, signal, filesRequired: !withoutFiles });
        const { problems } = report;
        printResult(
          { environment: env.name, side: from, ...report },
          () =>
            `${formatSnapshotSummary(report)}${problems.length > 0 ? `\nThe file was written, but is invalid:\n${formatSnapshotProblems(problems)}` : ""}`,
        );
        return problems.length > 0 ? EXIT_CODE.failed : EXIT_CODE.ok;
      }),
    );

  const importCommand = declareModes(new Command("import"), "writes")
    .description("validate a snapshot, permanently replace all data in Convex with it, and verify the result")
    .argument("<file>", "the snapshot")
    .addOption(side("--to <side>", "which side's Convex"))
    .option("--replace-everything", "permanently delete the target's data; required unless it is empty", false)
    .option("--without-files", "accept a snapshot that was exported without stored files", false)
    .option(
      "--accept-mixed-numbers",
      "accept fields that mix int64 and floats; otherwise they count as damage by a JSON tool",
      false,
    )
    .option(
      "--leave-runs",
      "do not close ingestion runs that are marked as running; they block new ones until the app times them out",
      false,
    )
    .option("--by-cli", "upload with the convex CLI, which cannot resume an interrupted upload", false)
    .addOption(createContinueWithoutClaimOption())
    .option("--json", "print the result as JSON", false)
    .addHelpText(
      "after",
      `${CREDENTIALS_HELP}\n${IMPORT_NOTES}\n\nExit status: 0 the target matches the snapshot, 1 mismatch or refused, 2 error, 130 interrupted.`,
    )
    .action(
      run(async (task, file: string, options: ImportFlags) => {
        const { env, connection, progress, signal, say, printResult } = task;
        const { to, yes } = options;
        const report = await validateSnapshot(file, {
          progress,
          signal,
          filesRequired: !options.withoutFiles,
          acceptMixedNumbers: options.acceptMixedNumbers,
        });
        if (report.problems.length > 0) {
          printResult(
            { environment: env.name, side: to, imported: false, snapshot: report },
            () => `Nothing was imported: ${file} is invalid.\n${formatSnapshotProblems(report.problems)}`,
          );
          return EXIT_CODE.failed;
        }
        const { instance, cli } = await createConvexClients(connection, to, convexOf(task));
        await instance.version();
        const mayReplace = (contents: ImportTargetContents): void => {
          if (!options.replaceEverything && (contents.tables.length > 0 || contents.hasFiles))
            throw new UserError(
              `Convex of ${to} at ${instance.access.address} is not empty, and an import replaces everything. ` +
                `It has ${formatImportTargetContents(contents)}. ` +
                `Nothing was changed.\nFix: add --replace-everything to delete this data permanently; to keep a copy first: ` +
                `gvfx data export --from ${to}`,
            );
        };
        const storage = to === "nomad" ? openStorage(connection, signal) : undefined;
        const stream = storage && (await requireImportCapacity(storage, instance, report, { yes, say }));
        const recordFolder = localDataPath(env, "imports");
        const load = <T>(work: () => Promise<T>): Promise<T> =>
          storage ? withPostgresImportMode(storage, say, work) : work();
        const { imported, runs } = await withClaim({ ...task, yes }, "import", async (ended) => ({
          imported: options.byCli
            ? await load(() => importSnapshotWithCli(instance, cli, file, { mayReplace, progress }))
            : await load(() =>
                importSnapshot(instance, report, { mayReplace, progress, signal: ended, recordFolder, log: say }),
              ),
          runs: options.leaveRuns ? undefined : await closeRunningIngestionRuns(instance),
        }));
        const against = await compareSnapshotWithConvex(connection, report, to, { ...convexOf(task), progress });
        if (storage) say("Taking a base backup of the imported data.");
        const backup = storage && (await backUpAfterImport(storage, stream, { signal }));
        printResult(
          {
            environment: env.name,
            side: to,
            imported: true,
            ...(imported ? { import: imported } : {}),
            runs,
            against,
            backup,
          },
          () =>
            [
              formatComparison(against, to),
              ...(runs ? [formatClosedRuns(runs)] : []),
              ...(backup ? formatPostImportBackupResult(backup) : []),
            ].join("\n"),
        );
        return against.problems.length > 0 || (runs?.withoutId.length ?? 0) > 0 ? EXIT_CODE.failed : EXIT_CODE.ok;
      }),
    );

  const closeRuns = declareModes(new Command("close-runs"), "writes")
    .description("mark running ingestion runs as abandoned; stop the worker first, or its current run is marked too")
    .addOption(side("--on <side>", "which side's Convex"))
    .addOption(createContinueWithoutClaimOption())
    .option("--json", "print the result as JSON", false)
    .addHelpText("after", `${CREDENTIALS_HELP}\n\nExit status: 0 all closed, 1 some could not be closed, 2 error.`)
    .action(
      run(async (task, { on, yes }: { readonly on: CutoverSide; readonly yes: boolean }) => {
        const { instance } = await createConvexClients(task.connection, on, convexOf(task));
        const runs = await withClaim({ ...task, yes }, "import", () => closeRunningIngestionRuns(instance));
        task.printResult({ environment: task.env.name, side: on, ...runs }, () => formatClosedRuns(runs));
        return runs.withoutId.length > 0 ? EXIT_CODE.failed : EXIT_CODE.ok;
      }),
    );

  const adminKey = declareModes(new Command("admin-key"), {
    "--store [--side --show]": "writes",
    "[--side --show]": "reads",
  })
    .description("derive the Convex admin key from the instance secret, check it, and optionally store it")
    .addOption(
      new Option("--side <side>", "which side's Convex; legacy's key is read from its host and never stored")
        .choices(CUTOVER_SIDES)
        .default("nomad"),
    )
    .option("--store", "write it to the secret store, so its readers need no access to the instance secret", false)
    .option("--show", "print the key to standard output", false)
    .addHelpText("after", `${CREDENTIALS_HELP}\n\nExit status: 0 Convex accepts the key, 1 Convex rejects it, 2 error.`)
    .action(
      run(async (task, { side: of, store, show }: AdminKeyFlags) => {
        const { connection, say, logError, write } = task;
        const storeName = secretStoreName(task.env);
        if (of === "legacy" && store)
          throw new Error(
            "the admin key of legacy's Convex is never stored: it comes from legacy.commands.convexAdminKey or LEGACY_CONVEX_ADMIN_KEY.\nFix: remove --store",
          );
        const found = of === "nomad" ? await keys(connection).read() : undefined;
        const access = await open(connection, of);
        const key = found?.key ?? (await access.adminKey());
        if (store && found && !found.stored) {
          await keys(connection).store(key);
          say(`The admin key is stored in ${storeName} now, at ${keys(connection).path}.`);
        } else if (found)
          say(
            found.stored
              ? `The admin key is the one stored in ${storeName}, at ${keys(connection).path}${found.issued ? `, issued ${found.issued.toISOString()}` : ""}.`
              : `The admin key was computed from INSTANCE_SECRET. It is not stored in ${storeName}; --store does that.`,
          );
        if (show) write(key);
        const { instance } = await createConvexClients(connection, of, {
          ...convexOf(task),
          access: () => ({ ...access, adminKey: async () => key }),
        });
        const tables = await instance.tables().catch((error: unknown) => {
          if (error instanceof ConvexFailure && error.reason === "key-refused") return error;
          throw error;
        });
        const whose = `key of instance ${key.split("|")[0]}`;
        if (tables instanceof Error) {
          logError(
            `Convex of ${of} at ${access.address} refuses the ${whose}: ` +
              `the key was derived from a different instance name or secret` +
              (of === "nomad" ? `.\nFix: deploy Convex with the secret stored in ${storeName}` : ""),
          );
          return EXIT_CODE.failed;
        }
        say(`Convex of ${of} at ${access.address} accepts the ${whose}, and has ${tables.length} tables.`);
        return EXIT_CODE.ok;
      }),
    );
  return [exportCommand, importCommand, closeRuns, adminKey];
}

function formatClosedRuns({ closed, withoutId }: ClosedIngestionRuns): string {
  const left =
    withoutId.length > 0
      ? `\n${withoutId.length} runs stay open, because they have no id that the app can close them by: ${withoutId.slice(0, 5).join(", ")}`
      : "";
  if (closed === 0 && left === "") return "No ingestion run had to be closed.";
  return `Ingestion runs closed: ${closed}. They were still marked as running ("${RUN_CLOSED_BY_IMPORT_ERROR_SUMMARY}").${left}`;
}

const CREDENTIALS_HELP = `
The platform's admin key comes from the secret store, with NOMAD_TOKEN (the cutover operator's to read, the operator's
to store) or, with Vault, VAULT_TOKEN and VAULT_CACERT. Legacy's is LEGACY_CONVEX_ADMIN_KEY, or over SSH the output of
legacy.commands.convexAdminKey or the key of \`npx convex dev\`. The lab needs no credentials.`;

const IMPORT_NOTES = `
A snapshot has no functions, schema, environment variables or scheduled functions: see gvfx data move.
Ids and creation times are preserved. Ingestion runs that the snapshot marks as running would block their feeds, so they
are closed with the summary "closed by data import". After an interruption, run the same command to resume.
With --to nomad, it checks both app nodes' disk space over SSH first (--yes continues if they cannot be inspected), and
takes a base backup afterwards.`;
