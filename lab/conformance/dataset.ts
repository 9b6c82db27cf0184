/** Conformance checks that move the generated data set in and out of Convex, and then deploy the functions. */
import { importSnapshot, importSnapshotWithCli } from "../../migration/systems/convex-import";
import type { ConvexTransferClient } from "../../migration/systems/convex-transfer";
import { diffSnapshots } from "../../migration/snapshot/diff";
import { openSnapshot } from "../../migration/snapshot/open";
import type { SnapshotProblem, SnapshotValidationReport } from "../../migration/snapshot/types";
import { validateSnapshot } from "../../migration/snapshot/validate";
import { compareSnapshotWithInstance } from "../../migration/convex/comparison";
import { exportSnapshot } from "../../migration/convex/export";
import { requireEqual, requireFailure, type ConformanceCheck, type ConformanceContext } from "./check";

const MAX_LISTED_PROBLEMS = 5;

function requireNoProblems(problems: readonly SnapshotProblem[]): void {
  const listed = problems.slice(0, MAX_LISTED_PROBLEMS).map(({ place, what }) => `${place}: ${what}`);
  if (listed.length > 0) throw new Error(listed.join("; "));
}

/** Asserts that Convex has the snapshot's document counts, sampled documents and files. @throws Error otherwise */
export async function requireInstanceMatchesSnapshot(
  report: SnapshotValidationReport,
  instance: ConvexTransferClient,
): Promise<void> {
  const snapshot = await openSnapshot(report.path);
  try {
    requireNoProblems((await compareSnapshotWithInstance(report, snapshot, instance)).problems);
  } finally {
    await snapshot.close();
  }
}

/** Exports the instance to a working file. @throws Error if the export is not a valid snapshot */
export async function exportValidSnapshot(
  { instance, cli, file, signal }: ConformanceContext,
  name: string,
): Promise<SnapshotValidationReport> {
  await exportSnapshot(instance, cli, file(name), { signal });
  const report = await validateSnapshot(file(name));
  requireNoProblems(report.problems);
  return report;
}

export const DATASET_CHECKS: readonly ConformanceCheck[] = [
  {
    what: "a snapshot is imported in parts of 5 MiB, and every document written",
    async run({ instance, dataset, file, signal }) {
      const { written } = await importSnapshot(instance, dataset, { recordFolder: file("uploads"), signal });
      const documents = dataset.tables.reduce((sum, table) => sum + table.documents, 0);
      requireEqual("documents written", written, documents);
    },
  },
  {
    what: "counts, documents and stored files are those of the snapshot",
    run: ({ instance, dataset }) => requireInstanceMatchesSnapshot(dataset, instance),
  },
  {
    what: "an export can be canceled until it has ended, and not afterwards",
    async run({ instance }) {
      await instance.requestExport();
      const { id } = (await instance.latestExport())!;
      // The export may complete before it is canceled. Its final state must match the result of the cancel request.
      const expected = await instance.cancelExport(id).then(
        () => "canceled",
        () => "completed",
      );
      requireEqual("state", (await instance.latestExport())?.state, expected);
      await requireFailure(instance.cancelExport(id), /status 500/);
    },
  },
  {
    what: "an export passes every check of a snapshot, and is the same to the byte",
    async run(context) {
      const { path } = await exportValidSnapshot(context, "there.zip");
      const tables = await diffSnapshots(context.dataset.path, path);
      const differing = tables
        .filter(({ added, removed, changed }) => added + removed + changed > 0)
        .map(({ table, added, removed, changed }) => ({ table, added, removed, changed }));
      requireEqual("differences", differing, []);
    },
  },
  {
    what: "that export is imported by the convex CLI, and nothing is lost",
    async run({ instance, cli, dataset, file }) {
      await importSnapshotWithCli(instance, cli, file("there.zip"), {});
      await requireInstanceMatchesSnapshot(dataset, instance);
    },
  },
  {
    what: "functions and a schema are deployed beside the data, which stays",
    async run({ instance, cli, dataset, functions }) {
      await cli.deploy(functions);
      await requireInstanceMatchesSnapshot(dataset, instance);
    },
  },
];
