/**
 * Predicts what reading a Convex on SQLite costs. For each page of rows, that backend loads the whole rest of the table
 * into memory, and serves no other request meanwhile.
 */
import { Option } from "commander";
import { Duration } from "../../../contracts/units";
import { UserError } from "../../command/errors";
import { formatElapsed } from "../../command/format";
import type { ConvexInstance } from "../../systems/convex/instance";
import { EXPORT_PAGE_SIZE_VARIABLE, type SqliteConvexBackend } from "../../systems/legacy/convex-backend";
import { SQLITE_ROW_LOAD } from "./reference-figures";
import { formatBytes } from "./size";

/** The longest that one export may spend loading rows again. A restart with a larger page avoids that time entirely. */
const MAX_RELOAD_TIME = Duration.minutes(5);

export interface SqliteExportPlan extends SqliteConvexBackend {
  readonly largestTable: { readonly name: string; readonly rows: number };
  /** Memory that loading the largest table takes. */
  readonly neededBytes: number;
  /** Rows that one export loads in addition to loading each row once. */
  readonly reloadedRows: number;
}

type InspectedInstance = Pick<ConvexInstance, "access" | "counts">;

/** Predicts the cost of an export without reading a document. Returns undefined unless the backend is on SQLite. */
export async function planSqliteExport(instance: InspectedInstance): Promise<SqliteExportPlan | undefined> {
  const backend = await instance.access.inspectBackend?.();
  if (backend?.store !== "sqlite") return undefined;
  const counts = await instance.counts();
  const [[name, rows] = ["", 0]] = [...counts].sort(([, a], [, b]) => b - a);
  const reloadedRows = [...counts.values()].reduce((sum, tableRows) => {
    const laterPages = Math.floor(tableRows / backend.exportPageSize);
    return sum + laterPages * tableRows - (backend.exportPageSize * laterPages * (laterPages + 1)) / 2;
  }, 0);
  const neededBytes = rows * (rows > backend.exportPageSize ? SQLITE_ROW_LOAD.pagedBytes : SQLITE_ROW_LOAD.bytes);
  return { ...backend, largestTable: { name, rows }, neededBytes, reloadedRows };
}

/** Returns why an export would endanger the running backend; empty if it would not. */
export function findSqliteExportProblems(plan: SqliteExportPlan, acceptLowMemory: boolean): string[] {
  const { largestTable, neededBytes, availableBytes, reloadedRows, exportPageSize } = plan;
  const problems: string[] = [];
  const restart = `restart it with ${EXPORT_PAGE_SIZE_VARIABLE}=${2 * largestTable.rows} in its environment`;
  if (!acceptLowMemory && neededBytes > (availableBytes ?? 0))
    problems.push(
      `legacy's Convex is on SQLite, so an export loads all ${largestTable.rows} rows of ${largestTable.name} into memory, ` +
        `about ${formatBytes(neededBytes)}, but ${describeAvailableMemory(availableBytes)}: the backend could be killed. ` +
        `Fix: ${describeMemoryFix(plan, restart)}. ` +
        `To take the risk, give \`data move\` or \`data export\` the option --accept-low-memory`,
    );
  const reloadMs = reloadedRows * SQLITE_ROW_LOAD.seconds * 1_000;
  if (reloadMs > MAX_RELOAD_TIME.milliseconds)
    problems.push(
      `legacy's Convex is on SQLite and exports ${exportPageSize} rows at a time, loading the rest of the table for each page: ` +
        `every export would block it for about ${formatElapsed(reloadMs)}. ` +
        `Fix: ${restart}, such as in front of \`npx convex dev\``,
    );
  return problems;
}

/** Lists every step that is needed: a restart with one page may not be enough. */
function describeMemoryFix(
  { largestTable: { rows }, exportPageSize, availableBytes = 0, mac }: SqliteExportPlan,
  restart: string,
): string {
  const onePageBytes = rows * SQLITE_ROW_LOAD.bytes;
  const missingBytes = onePageBytes - availableBytes;
  const provideMemory = {
    linux: `free ${formatBytes(missingBytes)} of memory on that host, or add as much swap`,
    process: `quit other applications, and keep ${formatBytes(2 * onePageBytes)} free on the startup disk, to which macOS swaps`,
    container: `give Docker's virtual machine ${formatBytes(missingBytes)} more memory or swap (Docker Desktop: Settings, Resources)`,
  }[mac ?? "linux"];
  return [
    rows > exportPageSize && `${restart}, which lowers that to ${formatBytes(onePageBytes)}`,
    missingBytes > 0 && provideMemory,
  ]
    .filter(Boolean)
    .join("; also ");
}

/**
 * Guards a command that reads whole tables. With LEGACY_CONVEX_ADMIN_KEY it needs no SSH, so a host that cannot be
 * inspected only gets a warning.
 * @throws UserError if reading would endanger a backend on SQLite
 */
export async function requireSafeToRead(
  instance: InspectedInstance,
  { acceptLowMemory = false, say }: { readonly acceptLowMemory?: boolean; readonly say?: (line: string) => void },
): Promise<void> {
  const plan = await planSqliteExport(instance).catch((error: Error) => {
    say?.(
      `Warning: if legacy's Convex is on SQLite, this may exhaust its memory. It could not be checked: ${error.message}`,
    );
    return undefined;
  });
  const problems = plan ? findSqliteExportProblems(plan, acceptLowMemory) : [];
  if (problems.length > 0) throw new UserError(problems.join("\n"), { problems, unchanged: true });
}

export const acceptLowMemoryOption = (): Option =>
  new Option(
    "--accept-low-memory",
    "export a legacy Convex on SQLite although its host seems to lack the memory",
  ).default(false);

export const describeSqliteExport = ({ neededBytes, availableBytes }: SqliteExportPlan): string =>
  `Legacy's Convex is on SQLite: an export needs about ${formatBytes(neededBytes)} of memory, and ${describeAvailableMemory(availableBytes)}.`;

const describeAvailableMemory = (bytes: number | undefined): string =>
  bytes === undefined ? "the host does not report its free memory" : `the host has ${formatBytes(bytes)} available`;
