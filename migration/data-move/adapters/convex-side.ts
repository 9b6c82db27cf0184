/** Implements `ConvexAdminClient` with the functions behind the `gvfx data` commands. */
import { rm } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import type { ProgressReporter } from "../../../scripts/command/progress";
import { isTooLargeToQuery } from "../../convex/query-limit";
import { openSnapshot } from "../../snapshot/open";
import { compareSnapshotWithInstance, describeCountOnlyTableComparisons } from "../../convex/comparison";
import { exportSnapshot } from "../../convex/export";
import { importSnapshot } from "../../systems/convex-import";
import { estimateDataSize } from "../../convex/size";
import { planSqliteExport } from "../../convex/sqlite-export";
import { createChangeLogCheckpoint, findTablesWrittenSince } from "../../convex/write-marker";
import type { ConvexAdminClient } from "../clients";
import type { SnapshotValidator } from "./snapshot-validator";
import { closeRunningIngestionRuns, INGESTION_RUNS_TABLE } from "../../../scripts/data/convex/runs";
import type { ConvexClients } from "../../convex/sides";

/**
 * Poll interval for a running import. Importing a GiB takes minutes, and Convex updates the progress every few seconds.
 */
const IMPORT_POLL_INTERVAL_MS = 1_000;
/**
 * Number of times a data move exports legacy's Convex: as a trial, for the copy, and to verify that nothing changed.
 */
const LEGACY_EXPORTS = 3;

interface ConvexAdminClientOptions {
  /** Folder that records uploads, so that an interrupted upload can resume. */
  readonly recordFolder: string;
  readonly criticalTables: readonly string[];
  readonly check: SnapshotValidator;
  readonly progress: ProgressReporter;
  readonly say: (line: string) => void;
  readonly signal: AbortSignal;
}

export function createConvexAdminClient(
  { instance, cli }: ConvexClients,
  { recordFolder, criticalTables, check, progress, say, signal }: ConvexAdminClientOptions,
): ConvexAdminClient {
  const { side, address } = instance.access;
  const ignoreUnlessInterrupted = (error: unknown): undefined => {
    if (signal.aborted) throw error;
    return undefined;
  };
  return {
    side,
    address,
    async answers() {
      await instance.version();
      // Listing the tables verifies the admin key, which /version does not require.
      await instance.tables();
    },
    counts: async () => new Map([...(await instance.counts())].filter(([, rows]) => rows > 0)),
    size: (counts) => estimateDataSize(instance, counts),
    sqliteExport: () => planSqliteExport(instance, LEGACY_EXPORTS),
    markWrites: () => createChangeLogCheckpoint(instance, signal).catch(ignoreUnlessInterrupted),
    writtenSince: (marker) => findTablesWrittenSince(instance, marker, signal).catch(ignoreUnlessInterrupted),
    imports: async () =>
      (await instance.imports()).flatMap(({ id, state }) => (state === "completed" ? [id] : [])).sort(),
    async newestRun() {
      if (!(await instance.tables()).includes(INGESTION_RUNS_TABLE)) return undefined;
      // Skip the query for the newest ingestion run if it would time out on SQLite. Callers can still detect a new run
      // from the table's row count.
      if (await isTooLargeToQuery(instance, await instance.count(INGESTION_RUNS_TABLE), "verification"))
        return undefined;
      for await (const { started_at } of instance.documents(INGESTION_RUNS_TABLE, "desc", 1))
        return typeof started_at === "string" ? started_at : undefined;
      return undefined;
    },
    environment: () => instance.environment(),
    setVariable: (name, value) => cli.setEnvironment({ [name]: value }),
    removeVariable: (name) => cli.removeEnvironment(name),
    async exportTo(file) {
      // Remove any export from an earlier attempt: it may be out of date.
      await rm(file, { force: true });
      await exportSnapshot(instance, cli, file, { progress, signal });
    },
    async importFrom(file) {
      const report = await check(file, { filesRequired: false });
      if (report.problems.length > 0)
        throw new Error(
          `${file} is no longer valid (${report.problems[0].place}: ${report.problems[0].what}), although it was when written. Fix: check this machine's disk`,
        );
      await waitForOtherImport(file);
      await importSnapshot(instance, report, {
        recordFolder: join(recordFolder, basename(dirname(file)), basename(file)),
        progress,
        log: say,
        signal,
      });
    },
    deploy: (folder) => cli.deploy(folder),
    async closeRuns() {
      const { closed, withoutId } = await closeRunningIngestionRuns(instance);
      if (withoutId.length > 0)
        say(
          `${withoutId.length} ingestion runs stay marked as running, because they have no id by which the app could close them: ${withoutId.slice(0, 3).join(", ")}`,
        );
      return closed;
    },
    async compare(file) {
      const report = await check(file);
      const snapshot = await openSnapshot(file);
      try {
        const { problems, tables } = await compareSnapshotWithInstance(report, snapshot, instance, {
          criticalTables,
          progress,
          signal,
        });
        for (const line of describeCountOnlyTableComparisons(tables, side)) say(line);
        return problems.map(({ place, what, more }) => `${place}: ${what}${more ? `, and ${more} more like it` : ""}`);
      } finally {
        await snapshot.close();
      }
    },
  };

  /**
   * Waits for an import that a killed command left running, because concurrent imports would mix their data. Does not
   * wait for the move's own import of legacy.zip, which `importSnapshot` resumes.
   */
  async function waitForOtherImport(file: string): Promise<void> {
    const running = async (): Promise<boolean> =>
      (await instance.imports()).some(({ state }) => state === "in_progress");
    if (file.endsWith("legacy.zip") || !(await running())) return;
    const step = progress.step(`wait for the import in progress at ${side}`);
    while (await running()) await pause(IMPORT_POLL_INTERVAL_MS, undefined, { signal });
    step.done();
  }
}
