/** The steps that export the data, validate it, import it, and verify that the copy is identical. */
import { rm } from "node:fs/promises";
import type { SnapshotTable, TableDiff } from "../../../data/snapshot/types";
import { refusal, type Step, type StepContext } from "../step";
import type { Timescale } from "../world";
import { requireFrozen } from "./freeze";
import { asPreflightSaw, databaseInUse, foundFromHost } from "./source";

/** Maximum number of problems listed in an error. The rest are only counted. */
const MOST_LISTED = 10;

export const exportData: Step<"export"> = {
  id: "export",
  title: "Export legacy's Convex, and check the snapshot",
  phase: "freeze",
  async run(context) {
    const { world, file, fact } = context;
    const path = file("legacy.zip");
    await world.source.exportTo(path);
    const { problems, ...report } = await world.snapshots.validate(path);
    if (problems.length > 0) throw refusal(listed(problems.map(({ place, what, fix }) => `${place}: ${what}. ${fix}`)));
    if (!report.files)
      throw refusal([
        `${path} holds no files (_storage), although it was exported with them: the model artefacts would be lost. Fix: check the Convex CLI's output above, and retry`,
      ]);
    const { counts } = fact("quiet");
    const exported = new Map(report.tables.map(({ name, documents }) => [name, documents]));
    const different = [...new Set([...Object.keys(counts), ...exported.keys()])].filter(
      (table) => !table.startsWith("_") && (counts[table] ?? 0) !== (exported.get(table) ?? 0),
    );
    if (different.length > 0)
      throw refusal(
        listed(
          different.map(
            (table) =>
              `${table}: Convex counts ${counts[table] ?? 0} rows, and the snapshot has ${exported.get(table) ?? 0}; repeat the export`,
          ),
        ),
      );
    await requireFrozen(context);
    return { file: path, bytes: report.bytes, sha256: report.sha256, tables: report.tables, files: report.files };
  },
};

export const importData: Step<"import"> = {
  id: "import",
  title: "Import it into the platform's Convex",
  phase: "freeze",
  undoneLate: true,
  async run(context) {
    await requireFrozen(context);
    await asPreflightSaw(context);
    await context.world.target.importFrom(context.fact("export").file);
    return {};
  },
  async undo({ world, maybe, left }) {
    const kept = maybe("keep-target");
    if (!kept || left()) return;
    await world.target.importFrom(kept.file);
  },
};

export const validate: Step<"validate"> = {
  id: "validate",
  title: "Validate the platform's Convex against the snapshot",
  phase: "freeze",
  async run(context) {
    const { world, fact, settings } = context;
    await foundFromHost(context);
    const { file, tables } = fact("export");
    const counts = await world.target.counts();
    const wrong = tables.flatMap(({ name, documents }) =>
      (counts.get(name) ?? 0) === documents
        ? []
        : [
            `${settings.criticalTables.includes(name) ? "critical table " : ""}${name}: the snapshot has ${documents} rows, and Convex counts ${counts.get(name) ?? 0}`,
          ],
    );
    const surplus = [...counts.keys()].filter(
      (name) => !name.startsWith("_") && !tables.some((table) => table.name === name),
    );
    wrong.push(...surplus.map((name) => `${name}: ${counts.get(name)} rows, and the snapshot has no such table`));
    wrong.push(...(await world.target.compare(file)));
    if (wrong.length > 0) throw refusal(listed(wrong));
    return { tables: tables.length };
  },
};

export const compare: Step<"compare"> = {
  id: "compare",
  title: "Export it again, and compare byte by byte",
  phase: "freeze",
  async run({ world, file, fact }) {
    const { file: original, tables, files } = fact("export");
    const again = file("again.zip");
    await world.target.exportTo(again);
    const diffs = await world.snapshots.diff(original, again);
    if (diffs.length > 0) throw refusal(listed(diffs.map((diff) => differs(diff, "by the import"))));
    await rm(again, { force: true });
    return {
      tables: tables.length,
      documents: tables.reduce((sum, { documents }) => sum + documents, 0),
      files: files?.count ?? 0,
    };
  },
};

const differs = ({ table, added, removed, changed, samples }: TableDiff, how: string): string =>
  `${table}: ${added} added, ${removed} missing, ${changed} changed ${how} (${samples
    .slice(0, 3)
    .map(({ id, kind }) => `${id} ${kind}`)
    .join(", ")})`;

/**
 * Closes the ingestion runs that the freeze interrupted. This is the only intended change to the data, so it runs after
 * the comparison.
 */
export const closeRuns: Step<"close-runs"> = {
  id: "close-runs",
  title: "Close ingestion runs that were left running",
  phase: "freeze",
  async run({ world, say }) {
    const closed = await world.target.closeRuns();
    if (closed > 0)
      say(
        `${closed} ingestion run${closed === 1 ? " that was" : "s that were"} running when the worker stopped ${closed === 1 ? "is" : "are"} now closed ("closed by data import")`,
      );
    return { closed };
  },
};

export const moveTimescale: Step<"timescale"> = {
  id: "timescale",
  title: "Copy the TIMESCALE_URL database",
  phase: "freeze",
  undoneLate: true,
  async run({ world, fact, progress }) {
    if (!fact("preflight").timescale) return null;
    // The preflight refuses the move if `dataMove.timescale` is needed but not set.
    const timescale = world.timescale!;
    const step = progress.step("copy the database of TIMESCALE_URL");
    await timescale.copy();
    const { wrong, tables, rows } = await compareDatabases(timescale);
    if (wrong.length > 0) throw refusal(listed(wrong));
    if (tables === 0)
      throw refusal([
        "the database of TIMESCALE_URL has no tables although the app uses it, so nothing was copied. Fix: correct dataMove.timescale.schema, and resume the move",
      ]);
    step.done(`${tables} tables`);
    return { tables, rows };
  },
  async undo(context) {
    const {
      world: { timescale },
      maybe,
      left,
      settings,
    } = context;
    if (!maybe("preflight")?.timescale || left() || !timescale) return;
    const inUse = await databaseInUse(context, await timescale.targetUrl());
    if (inUse.length > 0)
      throw refusal(inUse, `The platform's database was not emptied. Then resume: ${settings.commands.undo}`);
    await timescale.clear();
    // Restore the previous tables even if they were empty: the app creates its tables only at startup.
    const before = maybe("keep-target")?.database;
    if (before !== undefined) await timescale.bringBack(before);
  },
};

async function compareDatabases(
  timescale: Timescale,
): Promise<{ readonly wrong: readonly string[]; readonly tables: number; readonly rows: number }> {
  const [legacy, platform] = await Promise.all([timescale.fingerprint("legacy"), timescale.fingerprint("nomad")]);
  const tables = [...new Set([...legacy.keys(), ...platform.keys()])].sort();
  const wrong = tables.flatMap((table) => {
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
  return { wrong, tables: tables.length, rows: [...platform.values()].reduce((sum, { rows }) => sum + rows, 0) };
}

/**
 * Verifies that legacy's data has not changed since the export. Exports its Convex again and compares the two exports
 * byte by byte, then compares its TIMESCALE_URL database with the copy. Unlike row counts, this detects rows that were
 * updated in place. Takes as long as the first export.
 * @param database whether to compare the database too; by default, only if it was moved
 * @throws UserError if either has changed; the second export is then kept next to the first
 */
export async function stillAsExported(
  context: StepContext,
  database = context.fact("preflight").timescale,
): Promise<void> {
  const { world, file, fact, settings } = context;
  await requireFrozen(context);
  const again = file("legacy-again.zip");
  await world.source.exportTo(again);
  const diffs = await world.snapshots.diff(fact("export").file, again);
  const changed = diffs.map((diff) => differs(diff, "since the export"));
  if (database) changed.push(...(await compareDatabases(world.timescale!)).wrong);
  if (changed.length > 0)
    throw refusal(
      listed(changed),
      `Legacy's data was changed after it was copied, so the copy is out of date. ` +
        `Another client writes to it although worker and API are stopped. ` +
        `Find that client, and start over: ${settings.commands.undo}; then ${settings.commands.move}`,
    );
  await rm(again, { force: true });
}

/**
 * Verifies that an export includes every non-empty table, because an empty export would pass snapshot validation.
 * @param counts rows per table, counted before the export
 * @throws UserError if a table that had rows has none in the export
 */
export function requireExportedRows(
  path: string,
  tables: readonly SnapshotTable[],
  counts: ReadonlyMap<string, number>,
): void {
  const exported = new Set(tables.filter(({ documents }) => documents > 0).map(({ name }) => name));
  const missing = [...counts].filter(([name, rows]) => rows > 0 && !name.startsWith("_") && !exported.has(name));
  if (missing.length > 0)
    throw refusal([
      `${path} has no rows of ${missing.map(([name]) => name).join(", ")}, which would be lost when the platform's Convex is replaced. ` +
        `Fix: check that Convex's log, and repeat the command`,
    ]);
}

export function listed(problems: readonly string[]): readonly string[] {
  return problems.length <= MOST_LISTED
    ? problems
    : [...problems.slice(0, MOST_LISTED), `and ${problems.length - MOST_LISTED} more`];
}
