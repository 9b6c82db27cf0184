/**
 * `gvfx data validate` and `gvfx data diff`: check a snapshot offline, or compare it with another snapshot or a running
 * Convex.
 */
import { Command, Option } from "commander";
import type { Environment } from "../../environments/schema";
import { createCommandActionFactory, type CommandContext } from "../../scripts/systems/command-context";
import type { CommandIo } from "../../scripts/command/io";
import { EXIT_CODE } from "../../scripts/command/exit-codes";
import { declareModes } from "../../scripts/command/modes";
import { CUTOVER_SIDES, type CutoverSide } from "../../scripts/systems/sides";
import { diffSnapshotWithConvex, compareSnapshotWithConvex } from "../convex/file-comparison";
import { explainConvexError } from "../../scripts/systems/convex/error-hints";
import { formatComparison, formatSnapshotProblems, formatSnapshotSummary } from "../convex/format-results";
import { diffSnapshots } from "./diff";
import { formatSnapshotDiff } from "./text-diff";
import { SnapshotError, type TableDiff } from "./types";
import { validateSnapshot } from "./validate";
import type { ConvexDependencies } from "../convex/sides";

interface SnapshotCommandDependencies extends CommandIo, Pick<ConvexDependencies, "access"> {}

interface ValidateFlags {
  readonly against?: CutoverSide;
  readonly withoutFiles: boolean;
  readonly acceptMixedNumbers: boolean;
}

/**
 * Builds `gvfx data validate` and `gvfx data diff`.
 * @param environment loads the environment; called only when `--against` is given
 */
export function snapshotCommands(environment: () => Environment, io: SnapshotCommandDependencies = {}): Command[] {
  const run = createCommandActionFactory(environment, io, {
    explain: explainConvexError,
    interrupt: { result: "Interrupted; nothing was changed." },
  });
  const convexOf = ({ signal, say, progress }: CommandContext) => ({ signal, say, progress, access: io.access });
  /** Runs `work`, and reports a corrupt snapshot as a failed check (exit code 1) instead of an error. */
  const read = async ({ printResult }: CommandContext, work: () => Promise<number>): Promise<number> => {
    try {
      return await work();
    } catch (error) {
      if (!(error instanceof SnapshotError) || !error.isCorrupt) throw error;
      printResult({ path: error.path, problems: [error.problem] }, error.message);
      return EXIT_CODE.failed;
    }
  };
  const against = (what: string): Option => new Option("--against <side>", what).choices(CUTOVER_SIDES);

  const validate = declareModes(new Command("validate"), "reads")
    .description("validate a snapshot offline; with --against, also compare it with a running Convex")
    .argument("<file>", "the zip file that gvfx data export or convex export wrote")
    .addOption(
      against("compare with this side's Convex: counts, sampled documents, all stored files and model artefacts"),
    )
    .option("--without-files", "accept a snapshot that was exported without stored files", false)
    .option(
      "--accept-mixed-numbers",
      "accept fields that mix int64 and floats; otherwise they count as damage by a JSON tool",
      false,
    )
    .option("--json", "print the report as JSON", false)
    .addHelpText("after", VALIDATE_NOTES)
    .action(
      run((task, file: string, { against: side, withoutFiles, acceptMixedNumbers }: ValidateFlags) =>
        read(task, async () => {
          const convex = convexOf(task);
          const report = await validateSnapshot(file, { ...convex, filesRequired: !withoutFiles, acceptMixedNumbers });
          if (report.problems.length > 0 || side === undefined) {
            task.printResult(report, () =>
              formatValidationResult(formatSnapshotSummary(report), formatSnapshotProblems(report.problems), side),
            );
            return report.problems.length > 0 ? EXIT_CODE.failed : EXIT_CODE.ok;
          }
          const compared = await compareSnapshotWithConvex(task.connection, report, side, convex);
          task.printResult(
            { ...report, against: { side, ...compared } },
            () => `${formatSnapshotSummary(report)}\n\n${formatComparison(compared, side)}`,
          );
          return compared.problems.length > 0 ? EXIT_CODE.failed : EXIT_CODE.ok;
        }),
      ),
    );

  const diff = declareModes(new Command("diff"), "writes")
    .description("compare a snapshot byte for byte with another, or with a new export of Convex")
    .argument("<file>", "the first snapshot")
    .argument("[other]", "the second snapshot")
    .addOption(against("compare with this side's Convex instead of a second file"))
    .option("--json", "print the result as JSON", false)
    .addHelpText("after", DIFF_NOTES)
    .action(
      run((task, file: string, other: string | undefined, { against: side }: { readonly against?: CutoverSide }) =>
        read(task, async () => {
          if ((other === undefined) === (side === undefined))
            throw new Error(
              "exactly one comparison target is needed.\nFix: give either a second file or --against legacy|nomad",
            );
          const diffs =
            side === undefined
              ? await diffSnapshots(file, other!, convexOf(task))
              : await diffSnapshotWithConvex(task.connection, file, side, convexOf(task));
          task.printResult({ first: file, second: other ?? side, tables: diffs }, () =>
            formatSnapshotDiff(diffs, file, other ?? `Convex of ${side}`),
          );
          return diffs.some(hasDifferences) ? EXIT_CODE.failed : EXIT_CODE.ok;
        }),
      ),
    );
  return [validate, diff];
}

const hasDifferences = ({ added, removed, changed }: TableDiff): boolean => added + removed + changed > 0;

function formatValidationResult(snapshot: string, problems: string, side: CutoverSide | undefined): string {
  if (problems === "") return `${snapshot}\nThe snapshot is valid.`;
  return `${snapshot}\n\nThe snapshot must not be imported:\n${problems}${side === undefined ? "" : `\nIt was not compared with Convex of ${side}.`}`;
}

const VALIDATE_NOTES = `
Checks the archive (no stray bytes, CRC-32 of every member), the table list, every line (one object in Convex's JSON),
_id (present and unique), _creationTime, number types, and stored files against their rows (SHA-256, size, none missing
or extra). Offline it cannot detect rows removed from a repacked archive, or floats turned into int64 in a field of
whole numbers when no _creationTime is whole.
Exit status: 0 valid, 1 invalid, 2 unreadable, 130 interrupted.`;

const DIFF_NOTES = `
Added rows are only in the second snapshot, removed rows only in the first. Stored files are the table _storage.
Exit status: 0 identical, 1 different or damaged, 2 unreadable, 130 interrupted.`;
