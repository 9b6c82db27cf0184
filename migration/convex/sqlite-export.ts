/**
 * Estimates the memory and time needed to read a SQLite-backed Convex. For each page of rows, that backend loads the
 * whole rest of the table into memory, and serves no other request meanwhile.
 */
import { Option } from "commander";
import { Duration } from "../../contracts/units";
import { UserError } from "../../scripts/command/errors";
import type { ConvexTransferClient } from "../systems/convex-transfer";
import { EXPORT_PAGE_SIZE_VARIABLE, type SqliteConvexBackend } from "../systems/legacy-convex-backend";
import { formatBytes, formatDuration } from "../../scripts/command/format";
import { SQLITE_LOAD_TIME_AND_MEMORY_PER_ROW } from "./reference-figures";

/**
 * Maximum time that an export may spend reloading rows. Convex on SQLite reloads the rest of a table for every page.
 */
const MAX_RELOAD_TIME = Duration.minutes(5);
/**
 * Number of copies of a table that Convex is assumed to keep in RAM on macOS. Each export loads a new copy, and macOS
 * swaps out the older ones.
 */
const MACOS_TABLE_COPIES = 2;
const START_MEMORY_NOTE = "The backend's start needs about twice its SQLite file's size in memory";

export interface SqliteExportPlan extends SqliteConvexBackend {
  readonly largestTable: { readonly name: string; readonly rows: number };
  /** Memory that Convex needs to load its largest table, in total for all of the command's exports. */
  readonly neededBytes: number;
  /** Number of extra row loads in one export, because each page reloads the rest of its table. */
  readonly reloadedRows: number;
}

type InspectedInstance = Pick<ConvexTransferClient, "access" | "counts">;

/**
 * Estimates the memory and time that an export needs, from document counts alone. Returns undefined unless the Convex
 * backend is on SQLite.
 * @param exports number of exports that the command makes
 */
export async function planSqliteExport(
  instance: InspectedInstance,
  exports = 1,
): Promise<SqliteExportPlan | undefined> {
  const backend = await instance.access.inspectBackend?.();
  if (backend?.store !== "sqlite") return undefined;
  const counts = await instance.counts();
  const [[name, rows] = ["", 0]] = [...counts].sort(([, a], [, b]) => b - a);
  const reloadedRows = [...counts.values()].reduce((sum, tableRows) => {
    const laterPages = Math.floor(tableRows / backend.exportPageSize);
    return sum + laterPages * tableRows - (backend.exportPageSize * laterPages * (laterPages + 1)) / 2;
  }, 0);
  const neededBytes =
    rows > backend.exportPageSize
      ? rows * SQLITE_LOAD_TIME_AND_MEMORY_PER_ROW.pagedBytes
      : computeOnePageBytes(rows, backend, backend.singleArena ? 1 : exports);
  return { ...backend, largestTable: { name, rows }, neededBytes, reloadedRows };
}

/**
 * Returns the memory that Convex needs to export a table as one page.
 * @param copies how many copies of the table stay in memory, because glibc does not reuse what earlier exports freed
 */
const computeOnePageBytes = (rows: number, { mac }: SqliteConvexBackend, copies: number): number =>
  rows * SQLITE_LOAD_TIME_AND_MEMORY_PER_ROW.bytes * (mac === "process" ? MACOS_TABLE_COPIES : copies);

/**
 * Returns the memory available to an export. With a single malloc arena, that includes the memory that Convex has
 * already allocated.
 */
const computeUsableBytes = ({ availableBytes = 0, heldBytes = 0, singleArena }: SqliteConvexBackend): number =>
  availableBytes + (singleArena ? heldBytes : 0);

/** Returns the backend's environment variables with which exports take the least time and memory. */
export function recommendSqliteSettings({ largestTable, mac }: SqliteExportPlan): Record<string, string> {
  return {
    [EXPORT_PAGE_SIZE_VARIABLE]: `${2 * largestTable.rows}`,
    ...(mac !== "process" && { MALLOC_ARENA_MAX: "1" }),
  };
}

/** Returns why an export would endanger the running backend; empty if it would not. */
export function findSqliteExportProblems(plan: SqliteExportPlan, acceptLowMemory: boolean): string[] {
  const { largestTable, neededBytes, reloadedRows, exportPageSize } = plan;
  const problems: string[] = [];
  const settings = Object.entries(recommendSqliteSettings(plan)).map((setting) => setting.join("="));
  const restart = `restart it with ${settings.join(" ")} in its environment`;
  if (!acceptLowMemory && neededBytes > computeUsableBytes(plan))
    problems.push(
      `legacy's Convex is on SQLite, so each export loads all ${largestTable.rows} rows of ${largestTable.name} into memory. ` +
        `It needs about ${formatBytes(neededBytes)}, but ${describeAvailableMemory(plan)}: the backend could be killed. ` +
        `Fix: ${describeMemoryFix(plan, restart)}. ${START_MEMORY_NOTE}. ` +
        `To take the risk, give \`data move\` or \`data export\` the option --accept-low-memory`,
    );
  const reloadMs = reloadedRows * SQLITE_LOAD_TIME_AND_MEMORY_PER_ROW.seconds * 1_000;
  if (reloadMs > MAX_RELOAD_TIME.milliseconds)
    problems.push(
      `legacy's Convex is on SQLite and exports ${exportPageSize} rows at a time, loading the rest of the table for each page: ` +
        `every export would block it for about ${formatDuration(reloadMs)}. ` +
        `Fix: ${restart}, for example by putting the variables before \`npx convex dev\`. ${START_MEMORY_NOTE}`,
    );
  return problems;
}

/** Describes how to give the backend enough memory to export. A restart with a larger page size may not be enough. */
function describeMemoryFix(plan: SqliteExportPlan, restart: string): string {
  const { largestTable, exportPageSize, availableBytes = 0, heldBytes = 0, singleArena, mac } = plan;
  const needsRestart = largestTable.rows > exportPageSize || !(singleArena || mac === "process");
  const onePageBytes = computeOnePageBytes(largestTable.rows, plan, 1);
  const missingBytes = onePageBytes - availableBytes - heldBytes;
  const provideMemory = {
    linux: `free ${formatBytes(missingBytes)} of memory on that host, or add as much swap`,
    process: `quit other applications, and keep ${formatBytes(2 * onePageBytes)} free on the startup disk, to which macOS swaps`,
    container: `give Docker's virtual machine ${formatBytes(missingBytes)} more memory or swap (Docker Desktop: Settings, Resources)`,
  }[mac ?? "linux"];
  return [
    needsRestart && `${restart}, after which it needs ${formatBytes(onePageBytes)} in total`,
    missingBytes > 0 && provideMemory,
  ]
    .filter(Boolean)
    .join("; also ");
}

/**
 * Checks that Convex can safely serve a command that reads whole tables. Only warns if the legacy host cannot be
 * inspected, because with LEGACY_CONVEX_ADMIN_KEY the command needs no SSH access.
 * @throws UserError if reading would endanger a backend on SQLite
 */
export async function requireSafeSqliteTableScan(
  instance: InspectedInstance,
  { acceptLowMemory = false, say }: { readonly acceptLowMemory?: boolean; readonly say?: (line: string) => void },
): Promise<void> {
  const plan = await planSqliteExport(instance).catch((error: Error) => {
    say?.(
      `Warning: if the legacy host's Convex uses SQLite, this command may exhaust its memory. The host could not be inspected: ${error.message}`,
    );
    return undefined;
  });
  const problems = plan ? findSqliteExportProblems(plan, acceptLowMemory) : [];
  if (problems.length > 0) throw new UserError(problems.join("\n"), { problems, unchanged: true });
}

export const createAcceptLowMemoryOption = (): Option =>
  new Option(
    "--accept-low-memory",
    "export a legacy Convex on SQLite although its host seems to lack the memory",
  ).default(false);

export const describeSqliteExport = (plan: SqliteExportPlan): string =>
  `Legacy's Convex is on SQLite: its exports need about ${formatBytes(plan.neededBytes)} of memory, and ${describeAvailableMemory(plan)}.`;

const describeAvailableMemory = (backend: SqliteConvexBackend): string =>
  backend.availableBytes === undefined
    ? "the host does not report its free memory"
    : `the host has ${formatBytes(computeUsableBytes(backend))} available`;
