/** The steps that export the data, validate it, import it, and verify that the copy is identical. */
import { rm } from "node:fs/promises";
import { settleAll } from "../../../runtime/shared/settle";
import { leavePostgresImportMode, withPostgresImportMode } from "../../convex/import-mode";
import type { SnapshotTableSummary, TableDiff } from "../../snapshot/types";
import { createDataMoveRefusalError, type DataMoveStep, type DataMoveStepContext } from "../step";
import type { ConvexAdminClient, TimescaleMover } from "../clients";
import { createSnapshotWithoutMarketData, selectSnapshotToImport } from "./archive";
import { undoImport } from "./erase";
import { requireNoWritesSinceLegacyStopped } from "./write-activity";
import {
  requireUnchangedSincePreflight,
  findLegacyUsesOfPlatformPostgres,
  requireHostReachesTargetConvex,
} from "./safety-checks";

/** Maximum number of problems listed in an error. The rest are only counted. */
const MAX_LISTED_PROBLEMS = 10;

export const exportLegacyConvexStep: DataMoveStep<"export"> = {
  id: "export",
  title: "Export legacy's Convex, and check the snapshot",
  phase: "freeze",
  async run(context) {
    const { clients, file, fact } = context;
    const path = file("legacy.zip");
    const { archive } = fact("preflight");
    const legacyMarker = archive && (await clients.source.markWrites());
    await clients.source.exportTo(path);
    const { problems, ...report } = await clients.snapshots.validate(path);
    if (problems.length > 0)
      throw createDataMoveRefusalError(
        truncateProblemList(problems.map(({ place, what, fix }) => `${place}: ${what}. ${fix}`)),
      );
    if (!report.files)
      throw createDataMoveRefusalError([
        `${path} holds no files (_storage), although it was exported with them: the model artefacts would be lost. Fix: check the Convex CLI's output above, and retry`,
      ]);
    const { counts } = fact("quiet");
    const exported = new Map(report.tables.map(({ name, documents }) => [name, documents]));
    const different = [...new Set([...Object.keys(counts), ...exported.keys()])].filter(
      (table) => !table.startsWith("_") && (counts[table] ?? 0) !== (exported.get(table) ?? 0),
    );
    if (different.length > 0)
      throw createDataMoveRefusalError(
        truncateProblemList(
          different.map(
            (table) =>
              `${table}: Convex counts ${counts[table] ?? 0} rows, and the snapshot has ${exported.get(table) ?? 0}; repeat the export`,
          ),
        ),
      );
    await requireNoWritesSinceLegacyStopped(context);
    const complete = {
      file: path,
      bytes: report.bytes,
      sha256: report.sha256,
      tables: report.tables,
      files: report.files,
    };
    return archive
      ? { ...complete, imported: await createSnapshotWithoutMarketData(context, complete), legacyMarker }
      : complete;
  },
};

export const importIntoTargetConvexStep: DataMoveStep<"import"> = {
  id: "import",
  title: "Import it into the platform's Convex",
  phase: "freeze",
  undoAfterRestart: true,
  async run(context) {
    await requireNoWritesSinceLegacyStopped(context);
    await requireUnchangedSincePreflight(context);
    if (context.attempts("import") > 1) await requireKnownTargetCounts(context);
    const { storage, target } = context.clients;
    await withPostgresImportMode(storage, context.say, () => target.importFrom(selectSnapshotToImport(context).file));
    return {};
  },
  async undo(context) {
    await leavePostgresImportMode(context.clients.storage, context.say);
    if (context.optionalFact("keep-target") && !context.isTargetLeftInPlace()) await undoImport(context);
  },
};

/**
 * Before an import is retried, throws if another client may have written to the platform's Convex. Imports are atomic,
 * so without such writes Convex is empty, or has the row counts of either its pre-move backup or legacy's snapshot.
 */
async function requireKnownTargetCounts({ clients, fact, settings }: DataMoveStepContext): Promise<void> {
  const format = (counts: Iterable<readonly [string, number]>): string =>
    [...counts]
      .filter(([table, rows]) => rows > 0 && !table.startsWith("_"))
      .map(([table, rows]) => `${table}: ${rows}`)
      .sort()
      .join();
  const exported = selectSnapshotToImport({ fact }).tables.map(({ name, documents }) => [name, documents] as const);
  const known = [[], Object.entries(fact("keep-target").counts), exported].map(format);
  if (!known.includes(format(await clients.target.counts())))
    throw createDataMoveRefusalError(
      [
        "the platform's Convex has changed since its backup: another client writes to it, and the import would replace its rows",
      ],
      `Find that client, and start over: ${settings.commands.undo}; then ${settings.commands.move}`,
    );
}

export const validateImportedDataStep: DataMoveStep<"validate"> = {
  id: "validate",
  title: "Validate the platform's Convex against the snapshot",
  phase: "freeze",
  async run(context) {
    const { clients, fact, settings } = context;
    await requireHostReachesTargetConvex(context);
    const { file, tables } = selectSnapshotToImport({ fact });
    const counts = await clients.target.counts();
    const problems = tables.flatMap(({ name, documents }) =>
      (counts.get(name) ?? 0) === documents
        ? []
        : [
            `${settings.criticalTables.includes(name) ? "critical table " : ""}${name}: the snapshot has ${documents} rows, and Convex counts ${counts.get(name) ?? 0}`,
          ],
    );
    const surplus = [...counts.keys()].filter(
      (name) => !name.startsWith("_") && !tables.some((table) => table.name === name),
    );
    problems.push(...surplus.map((name) => `${name}: ${counts.get(name)} rows, and the snapshot has no such table`));
    problems.push(...(await clients.target.compare(file)));
    if (problems.length > 0) throw createDataMoveRefusalError(truncateProblemList(problems));
    return { tables: tables.length };
  },
};

/**
 * Verifies that the platform's Convex matches the imported snapshot. Also compares legacy's Convex with the snapshot,
 * if it has a change log in which later writes can be detected. Without a change log, that comparison is postponed
 * until just before CONVEX_URL is switched.
 */
export const compareCopiedDataStep: DataMoveStep<"compare"> = {
  id: "compare",
  title: "Export it again, and compare byte by byte",
  phase: "freeze",
  async run(context) {
    const { tables, files } = selectSnapshotToImport(context);
    // With `dataMove.archiveMarketData`, reuse the position in legacy Convex's change log that the export step
    // recorded. This avoids a second export of legacy's Convex, which would account for half of the trading halt's
    // duration.
    const earlyMarker = context.fact("export").legacyMarker;
    // Record the current position in legacy Convex's change log before exporting it again, so that every write is
    // either in that export or in the log after this position.
    const legacyMarker = earlyMarker ?? (await context.clients.source.markWrites());
    await settleAll([
      requireIdenticalCopy(context),
      legacyMarker && !earlyMarker ? requireIdenticalLegacyExport(context) : undefined,
    ]);
    return {
      tables: tables.length,
      documents: tables.reduce((sum, { documents }) => sum + documents, 0),
      files: files?.count ?? 0,
      ...(legacyMarker && { legacyMarker }),
    };
  },
};

/** Exports a Convex again, and returns its differences from the move's snapshot. Keeps the file only if it differs. */
async function diffNewExport(
  { clients, file, fact }: DataMoveStepContext,
  convex: ConvexAdminClient,
  name: string,
): Promise<readonly TableDiff[]> {
  await convex.exportTo(file(name));
  const expected = convex.side === "legacy" ? fact("export") : selectSnapshotToImport({ fact });
  const diffs = await clients.snapshots.diff(expected.file, file(name));
  if (diffs.length === 0) await rm(file(name), { force: true });
  return diffs;
}

async function requireIdenticalCopy(context: DataMoveStepContext): Promise<void> {
  const diffs = await diffNewExport(context, context.clients.target, "again.zip");
  if (diffs.length > 0)
    throw createDataMoveRefusalError(truncateProblemList(diffs.map((diff) => formatTableDiff(diff, "by the import"))));
}

async function requireIdenticalLegacyExport(context: DataMoveStepContext): Promise<void> {
  const diffs = await diffNewExport(context, context.clients.source, "legacy-again.zip");
  refuseLegacyChanges(
    context,
    diffs.map((diff) => formatTableDiff(diff, "since the export")),
  );
}

function refuseLegacyChanges({ settings }: DataMoveStepContext, changes: readonly string[]): void {
  if (changes.length > 0)
    throw createDataMoveRefusalError(
      truncateProblemList(changes),
      `Legacy's data was changed after it was copied, so the copy is out of date. ` +
        `Another client writes to it although worker and API are stopped. ` +
        `Find that client, and start over: ${settings.commands.undo}; then ${settings.commands.move}`,
    );
}

const formatTableDiff = ({ table, added, removed, changed, samples }: TableDiff, how: string): string =>
  `${table}: ${added} added, ${removed} missing, ${changed} changed ${how} (${samples
    .slice(0, 3)
    .map(({ id, kind }) => `${id} ${kind}`)
    .join(", ")})`;

/**
 * Closes the ingestion runs that stopping the legacy processes left open. This is the only intended change to the data,
 * so it runs after the copy has been compared with the original.
 */
export const closeInterruptedIngestionRunsStep: DataMoveStep<"close-runs"> = {
  id: "close-runs",
  title: "Close ingestion runs that were left running",
  phase: "freeze",
  async run({ clients, say }) {
    const closed = await clients.target.closeRuns();
    if (closed > 0)
      say(
        `${closed} ingestion run${closed === 1 ? " that was" : "s that were"} running when the worker stopped ${closed === 1 ? "is" : "are"} now closed ("closed by data import")`,
      );
    return { closed };
  },
};

export const copyTimescaleStep: DataMoveStep<"timescale"> = {
  id: "timescale",
  title: "Copy the TIMESCALE_URL database",
  phase: "freeze",
  undoAfterRestart: true,
  async run({ clients, fact, progress, say }) {
    if (!fact("preflight").timescale) return null;
    // The preflight refuses the move if `dataMove.timescale` is needed but not set.
    const timescale = clients.timescale!;
    const step = progress.step("copy the database of TIMESCALE_URL");
    await withPostgresImportMode(clients.storage, say, () => timescale.copy());
    const { wrong: problems, tables, rows } = await compareDatabases(timescale);
    if (problems.length > 0) throw createDataMoveRefusalError(truncateProblemList(problems));
    if (tables === 0)
      throw createDataMoveRefusalError([
        "the database of TIMESCALE_URL has no tables although the app uses it, so nothing was copied. Fix: correct dataMove.timescale.schema, and resume the move",
      ]);
    step.done(`${tables} tables`);
    return { tables, rows };
  },
  async undo(context) {
    const {
      clients: { timescale },
      optionalFact: maybe,
      isTargetLeftInPlace: left,
      settings,
    } = context;
    if (!maybe("preflight")?.timescale || left() || !timescale) return;
    const inUse = await findLegacyUsesOfPlatformPostgres(context, await timescale.targetUrl());
    if (inUse.length > 0)
      throw createDataMoveRefusalError(
        inUse,
        `The platform's database was not emptied. Then resume: ${settings.commands.undo}`,
      );
    await timescale.clear();
    // Restore the previous tables even if they were empty: the app creates its tables only at startup.
    const before = maybe("keep-target")?.database;
    if (before !== undefined) await timescale.bringBack(before);
    // Enable the kill switch in the restored tables too, because Nomad's API reads it from there.
    const halt = context.rewindHalt();
    if (halt) await context.clients.trades.enableKillSwitch(halt, await timescale.targetUrl());
  },
};

async function compareDatabases(
  timescale: TimescaleMover,
): Promise<{ readonly wrong: readonly string[]; readonly tables: number; readonly rows: number }> {
  const [legacy, platform] = await Promise.all([timescale.fingerprint("legacy"), timescale.fingerprint("nomad")]);
  const tables = [...new Set([...legacy.keys(), ...platform.keys()])].sort();
  const problems = tables.flatMap((table) => {
    const [one, other] = [legacy.get(table), platform.get(table)];
    // A missing table counts as empty, because an app that starts during the move creates any missing tables.
    const rows = one?.rows ?? 0;
    return rows === (other?.rows ?? 0) && (rows === 0 || one?.hash === other?.hash)
      ? []
      : [
          `the database of TIMESCALE_URL: ${table}: ` +
            `rows before ${one?.rows ?? "none"}, ` +
            `after ${other?.rows ?? "none"}${one && other && one.rows === other.rows ? ", with different contents" : ""}`,
        ];
  });
  return {
    wrong: problems,
    tables: tables.length,
    rows: [...platform.values()].reduce((sum, { rows }) => sum + rows, 0),
  };
}

/**
 * Verifies that legacy's data has not changed since the export, including rows updated in place, which row counts would
 * miss. Checks Convex's change log from the position that the "compare" step recorded; if there is no position or the
 * log is unreadable, exports legacy's Convex again. Then compares legacy's TIMESCALE_URL database with the copy.
 * @param database whether to compare the database too; by default, only if it was moved
 * @throws UserError if either has changed
 */
export async function requireUnchangedSinceExport(
  context: DataMoveStepContext,
  database = context.fact("preflight").timescale,
): Promise<void> {
  const { clients, fact, say } = context;
  await requireNoWritesSinceLegacyStopped(context);
  const { legacyMarker } = fact("compare");
  const written = legacyMarker && (await clients.source.writtenSince(legacyMarker));
  if (legacyMarker && !written) say("the change log of legacy's Convex cannot be read, so it is exported again");
  if (written)
    refuseLegacyChanges(
      context,
      written.map((table) => `${table}: written since the export`),
    );
  else await requireIdenticalLegacyExport(context);
  if (database) refuseLegacyChanges(context, (await compareDatabases(clients.timescale!)).wrong);
}

/**
 * Verifies that an export includes every non-empty table, because an empty export would pass snapshot validation.
 * @param counts rows per table, counted before the export
 * @throws UserError if a table that had rows has none in the export
 */
export function requireExportHasAllNonEmptyTables(
  path: string,
  tables: readonly SnapshotTableSummary[],
  counts: ReadonlyMap<string, number>,
): void {
  const exported = new Set(tables.filter(({ documents }) => documents > 0).map(({ name }) => name));
  const missing = [...counts].filter(([name, rows]) => rows > 0 && !name.startsWith("_") && !exported.has(name));
  if (missing.length > 0)
    throw createDataMoveRefusalError([
      `the export ${path} has no rows of ${missing.map(([name]) => name).join(", ")}, although the platform's Convex has some. ` +
        `They would be lost when its data is replaced. ` +
        `Fix: check that Convex's log, and repeat the command`,
    ]);
}

export function truncateProblemList(problems: readonly string[]): readonly string[] {
  return problems.length <= MAX_LISTED_PROBLEMS
    ? problems
    : [...problems.slice(0, MAX_LISTED_PROBLEMS), `and ${problems.length - MAX_LISTED_PROBLEMS} more`];
}
