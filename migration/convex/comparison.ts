/**
 * Compares a snapshot with a running Convex, either by querying counts and samples (`gvfx data validate`), or by
 * exporting the instance and comparing every byte (`gvfx data diff`).
 */
import { rm } from "node:fs/promises";
import { join } from "node:path";
import { silentProgress, type ProgressReporter } from "../../scripts/command/progress";
import { diffSnapshots } from "../snapshot/diff";
import type { SnapshotProblem, SnapshotReader, SnapshotValidationReport, TableDiff } from "../snapshot/types";
import { ARTIFACT_TABLES, verifyModelArtifact } from "./artifacts";
import type { ConvexCli } from "../../scripts/systems/convex/cli";
import { exportSnapshot } from "./export";
import type { ConvexTransferClient } from "../systems/convex-transfer";
import { isTooLargeToQuery } from "./query-limit";
import { checkStoredFiles } from "./stored-files";
import { listDifferingFields, parseExportedDocument } from "../systems/convex-values";
import { type ConvexDocument } from "../../scripts/systems/convex/instance";
import { INGESTION_RUNS_TABLE } from "../../scripts/data/convex/runs";
import { isIngestionRunClosedByImport } from "./closed-runs";

/** Number of oldest, and of newest, documents compared per table. One page is cheap for the backend. */
const DEFAULT_SAMPLE_SIZE = 100;
/** Differing documents that are listed per table; the rest are counted. */
const MAX_LISTED_PROBLEMS = 5;

interface ComparisonOptions {
  /**
   * Tables from `dataMove.criticalTables`. The report labels them "critical", and flags those that are empty in the
   * snapshot.
   */
  readonly criticalTables?: readonly string[];
  /** Number of oldest, and of newest, documents per table that are compared field by field. @default 100 */
  readonly samples?: number;
  readonly progress?: ProgressReporter;
  readonly signal?: AbortSignal;
}

interface TableComparison {
  readonly name: string;
  readonly inSnapshot: number;
  /** Document count in the running Convex, or undefined if it has no such table. */
  readonly inInstance: number | undefined;
  /** Number of documents compared field by field. */
  readonly compared: number;
  readonly critical: boolean;
  /** Set if no document was compared, because the table is too large to query on SQLite. */
  readonly countedOnly?: true;
}

export interface ComparisonReport {
  readonly tables: readonly TableComparison[];
  readonly files: {
    readonly inSnapshot: number;
    readonly inInstance: number;
    readonly whole: number;
    readonly bytes: number;
  };
  readonly artifacts: {
    readonly whole: number;
    readonly uncheckable: readonly { readonly place: string; readonly why: string }[];
  };
  /**
   * Number of sampled ingestion runs that differ from the snapshot only because the import marked these unfinished runs
   * as ended. Such a difference is expected.
   */
  readonly closedRuns: number;
  /** Empty when every check passed. */
  readonly problems: readonly SnapshotProblem[];
}

/**
 * Compares a snapshot with a running Convex: table counts, sampled documents, every stored file and every model
 * artefact.
 * @param report the snapshot's validation report, which supplies its counts
 * @throws if the instance or the snapshot cannot be read
 */
export async function compareSnapshotWithInstance(
  report: SnapshotValidationReport,
  snapshot: SnapshotReader,
  instance: ConvexTransferClient,
  options: ComparisonOptions = {},
): Promise<ComparisonReport> {
  const { criticalTables = [], samples = DEFAULT_SAMPLE_SIZE, progress = silentProgress, signal } = options;
  const { side } = instance.access;
  const problems: SnapshotProblem[] = [];

  const counting = progress.step(`count the tables of ${side}`);
  const counts = await instance.counts();
  counting.done(`${counts.size} tables`);
  const expected = new Map(report.tables.map(({ name, documents }) => [name, documents]));
  const names = [
    ...new Set([
      ...expected.keys(),
      ...criticalTables,
      ...[...counts].filter(([, documents]) => documents > 0).map(([name]) => name),
    ]),
  ].sort();

  const sampling = progress.step(`compare sampled documents with ${side}`, names.length);
  const tables: TableComparison[] = [];
  let closedRuns = 0;
  for (const name of names) {
    signal?.throwIfAborted();
    const [inSnapshot, inInstance] = [expected.get(name) ?? 0, counts.get(name)];
    if (inSnapshot !== (inInstance ?? 0))
      problems.push(countMismatchProblem(name, inSnapshot, inInstance, side, criticalTables.includes(name)));
    const countedOnly = await isTooLargeToQuery(instance, inInstance ?? 0, "verification");
    const sample =
      !inInstance || countedOnly ? new Map<string, ConvexDocument>() : await sampleDocuments(instance, name, samples);
    const compared = await compareSample(name, sample, snapshot, side);
    closedRuns += compared.closedRuns;
    problems.push(...compared.problems);
    tables.push({
      name,
      inSnapshot,
      inInstance,
      compared: sample.size,
      critical: criticalTables.includes(name),
      ...(countedOnly && { countedOnly }),
    });
    sampling.advance(1);
  }
  sampling.done(`${tables.reduce((sum, { compared }) => sum + compared, 0).toLocaleString("en-US")} documents`);

  const files = await checkStoredFiles(instance, snapshot, { progress, signal });
  problems.push(...files.problems);
  const artifacts = { whole: 0, uncheckable: [] as { place: string; why: string }[] };
  for (const table of ARTIFACT_TABLES) {
    if (!counts.get(table)) continue;
    const step = progress.step(`check the artefacts of ${table}`, counts.get(table));
    for await (const row of instance.documents(table)) {
      const place = `${table} ${String(row._id)}`;
      const seen = verifyModelArtifact(row, files);
      if (seen.verdict === "whole") artifacts.whole++;
      else if (seen.verdict === "uncheckable") artifacts.uncheckable.push({ place, why: seen.why });
      else if (seen.verdict === "damaged")
        problems.push({
          place,
          what: seen.why,
          fix: "restore the artefact from a backup, or train it again; no agent may use this one",
        });
      step.advance(1);
    }
    step.done();
  }
  const { inSnapshot, inInstance, whole, bytes } = files;
  return { tables, files: { inSnapshot, inInstance, whole, bytes }, artifacts, closedRuns, problems };
}

export const describeCountOnlyTableComparisons = (tables: readonly TableComparison[], side: string): string[] =>
  tables
    .filter(({ countedOnly }) => countedOnly)
    .map(
      ({ name }) =>
        `${name} was only counted: it is too large to query on SQLite. To compare its documents: gvfx data diff SNAPSHOT --against ${side}`,
    );

function countMismatchProblem(
  name: string,
  inSnapshot: number,
  inInstance: number | undefined,
  side: string,
  critical: boolean,
): SnapshotProblem {
  const fix =
    inSnapshot > (inInstance ?? 0)
      ? "documents are missing: import the snapshot again"
      : "another client writes there, or the import did not replace it: stop the writers, and import the snapshot again with --replace-everything";
  return {
    place: name,
    what: `${critical ? "critical table: " : ""}the snapshot has ${inSnapshot} documents, ${side} ${inInstance === undefined ? "has no such table" : `has ${inInstance}`}`,
    fix,
  };
}

/** Returns a table's oldest and newest documents, keyed by `_id`. */
async function sampleDocuments(
  instance: ConvexTransferClient,
  table: string,
  samples: number,
): Promise<Map<string, ConvexDocument>> {
  const sample = new Map<string, ConvexDocument>();
  for (const order of ["asc", "desc"] as const) {
    let taken = 0;
    if (samples === 0) break;
    for await (const document of instance.documents(table, order, samples)) {
      sample.set(String(document._id), document);
      if (++taken >= samples) break;
    }
  }
  return sample;
}

async function compareSample(
  table: string,
  sample: ReadonlyMap<string, ConvexDocument>,
  snapshot: SnapshotReader,
  side: string,
): Promise<{ readonly problems: SnapshotProblem[]; readonly closedRuns: number }> {
  const left = new Set(sample.keys());
  const problems: SnapshotProblem[] = [];
  let [closedRuns, unlisted] = [0, 0];
  const report = (problem: SnapshotProblem): void =>
    void (problems.length < MAX_LISTED_PROBLEMS ? problems.push(problem) : unlisted++);
  if (left.size > 0 && snapshot.tables().includes(table)) {
    for await (const { id, line } of snapshot.documents(table)) {
      if (!left.delete(id)) continue;
      const [before, now] = [parseExportedDocument(line.toString("utf8")), sample.get(id)!];
      const fields = listDifferingFields(before, now);
      if (fields.length > 0 && table === INGESTION_RUNS_TABLE && isIngestionRunClosedByImport(before, now))
        closedRuns++;
      else if (fields.length > 0)
        report({
          place: `${table} ${id}`,
          what: `differs between the snapshot and ${side} in ${fields.join(", ")}`,
          fix: `another client wrote since, or the import changed it; see every difference with: gvfx data diff SNAPSHOT --against ${side}`,
        });
      if (left.size === 0) break;
    }
  }
  for (const id of left)
    report({
      place: `${table} ${id}`,
      what: `${side} has this document, but the snapshot does not`,
      fix: "another client wrote since: stop the writers, and import again",
    });
  if (unlisted > 0) problems[problems.length - 1] = { ...problems[problems.length - 1], more: unlisted };
  return { problems, closedRuns };
}

interface InstanceDiffOptions {
  /** Folder for the temporary export, which is deleted after the comparison. */
  readonly folder: string;
  readonly progress?: ProgressReporter;
  readonly signal?: AbortSignal;
}

/**
 * Exports the instance and diffs every document and file with the snapshot. Items that only the instance has count as
 * "added".
 * @throws if the export fails, or either snapshot cannot be read
 */
export async function diffSnapshotWithInstanceExport(
  path: string,
  instance: ConvexTransferClient,
  cli: ConvexCli,
  { folder, ...options }: InstanceDiffOptions,
): Promise<readonly TableDiff[]> {
  const other = join(folder, `compared-${instance.access.side}-${process.pid}-${Date.now()}.zip`);
  try {
    await exportSnapshot(instance, cli, other, { progress: options.progress, signal: options.signal });
    return await diffSnapshots(path, other, options);
  } finally {
    await rm(other, { force: true });
  }
}
