/** `gvfx data export` and `import`: copy the data of a running Convex to a snapshot, and back. */
import { resolve } from "node:path";
import { Command } from "commander";
import type { Environment } from "../../environments/schema";
import type { CommandContext } from "../../scripts/systems/command-context";
import type { CommandIo } from "../../scripts/command/io";
import { UserError } from "../../scripts/command/errors";
import { EXIT_CODE } from "../../scripts/command/exit-codes";
import { declareModes } from "../../scripts/command/modes";
import { withClaim, createContinueWithoutClaimOption } from "../../scripts/procedure/open-claims";
import type { Connection } from "../../scripts/systems/connection";
import type { CutoverSide } from "../../scripts/systems/sides";
import { validateSnapshot } from "../snapshot/validate";
import { compareSnapshotWithConvex } from "./file-comparison";
import { exportSnapshot } from "./export";
import { backUpAfterImport, formatPostImportBackupResult } from "./import-backup";
import { requireImportCapacity } from "./import-guard";
import { withPostgresImportMode } from "./import-mode";
import { connectToPlatformStorage, type PlatformStorage } from "./platform-storage";
import { importSnapshotWithCli, importSnapshot, type ImportTargetContents } from "../systems/convex-import";
import { createAcceptLowMemoryOption, requireSafeSqliteTableScan } from "./sqlite-export";
import {
  formatComparison,
  formatImportTargetContents,
  formatSnapshotProblems,
  formatSnapshotSummary,
} from "./format-results";
import { closeRunningIngestionRuns, formatClosedRuns } from "../../scripts/data/convex/runs";
import { localDataPath, createConvexClients, type ConvexDependencies } from "./sides";
import { createConvexActionFactory, createSideOption, CREDENTIALS_HELP } from "../../scripts/data/convex/action";

interface ConvexCommandDependencies extends CommandIo, Pick<ConvexDependencies, "access"> {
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
  const { storage: openStorage = connectToPlatformStorage } = io;
  const run = createConvexActionFactory(environment, io);
  const convexOf = ({ signal, say }: CommandContext): ConvexDependencies => ({ signal, say, access: io.access });

  const exportCommand = declareModes(new Command("export"), "writes")
    .description("export Convex and its stored files to a snapshot, and validate it")
    .addOption(createSideOption("--from <side>"))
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
    .addOption(createSideOption("--to <side>"))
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

  return [exportCommand, importCommand];
}

const IMPORT_NOTES = `
A snapshot has no functions, schema, environment variables or scheduled functions: see gvfx data move.
Ids and creation times are preserved. Ingestion runs that the snapshot marks as running would block their feeds, so they
are closed with the summary "closed by data import". After an interruption, run the same command to resume.
With --to nomad, it checks both app nodes' disk space over SSH first (--yes continues if they cannot be inspected), and
takes a base backup afterwards.`;
