/**
 * The data move's preflight: checks every precondition before anything is changed, and reports all problems together.
 */
import { quoteIfNeeded } from "../../../contracts/shell";
import {
  describeFreeSpaceReadError,
  findCapacityProblems,
  formatCapacity,
  estimateImportDiskSpace,
  type ImportDiskSpaceEstimate,
} from "../../convex/capacity";
import { findSqliteExportProblems } from "../../convex/sqlite-export";
import {
  CONVEX_URL_VARIABLE,
  STORE_TRADING_IN_POSTGRES_ENV_FLAG,
  TIMESCALE_URL_VARIABLE,
} from "../../../scripts/systems/legacy/variables";
import { compareSettings, type SettingDifference } from "../../../scripts/systems/legacy/settings/compare";
import { formatDifferences } from "../../../scripts/systems/legacy/settings/report";
import { formatBytes } from "../../../scripts/command/format";
import { readLegacySettings } from "../../legacy-settings";
import { formatMissingSafeguard } from "../../safeguards";
import type { DataMoveStepResults } from "../facts";
import {
  createDataMoveRefusalError,
  type DataMoveSettings,
  type DataMoveStep,
  type DataMoveStepContext,
} from "../step";
import { CONVEX_NOT_ERASED_NOTICE, planTargetConvexErasure } from "./erase";
import { APP_CANNOT_TRADE_FLAG_MISUSE_MESSAGE, describeUnreadableKillSwitch } from "./kill-switch";
import { findStuckOrderProblems } from "./open-orders";
import {
  findEnvFileProblems,
  inspectEnvFiles,
  findTimescaleFlagMismatches,
  findTimescaleMoveProblems,
} from "./preflight-env";
import { forecastTradingHalt, describeHaltEstimate, type TradingHaltForecast } from "./preflight-halt";
import {
  requireHostReachesTargetConvex,
  isLegacyConvexUrl,
  findNomadWritingToConvexProblems,
  findEnabledTimescaleFlags,
} from "./safety-checks";
import type { DataMoveClients } from "../clients";
import { TradingDatabaseUnavailable } from "../../systems/legacy-api";
import { buildProcessSearchCommand } from "../../../scripts/systems/legacy/processes";
import {
  DATABASE_WRITER_ENTRY_FILES,
  DATABASE_WRITER_PROCESSES,
  type HostStatus,
} from "../../../scripts/systems/legacy/types";
import { describeUnreadableConvexUrl } from "../../systems/legacy-host";

export const preflightStep: DataMoveStep<"preflight"> = {
  id: "preflight",
  title: "Run the preflight checks",
  phase: "prepare",
  readOnly: true,
  async run(context) {
    const findings = await runPreflight(context, context.optionalFact("preflight"));
    const { facts, problems } = findings;
    for (const line of describeSettingsComparison(findings)) context.say(line);
    if (problems.length > 0 || !facts) throw createDataMoveRefusalError(problems);
    for (const what of facts.leftBehind ?? []) context.say(describeSkippedTimescaleObject(what));
    for (const line of describeHaltEstimate(findings, context.settings)) context.say(line);
    for (const line of describeDiskCapacityForImport(findings)) context.say(line);
    return facts;
  },
};

export const describeSkippedTimescaleObject = (what: string): string =>
  `not moved, because the platform's Postgres has no Timescale: ${what}`;

interface PreflightFindings extends TradingHaltForecast, SettingFindings {
  readonly facts: DataMoveStepResults["preflight"] | undefined;
  readonly problems: readonly string[];
  /**
   * The disk space that the import needs on the nodes. Unset if the data's size or the nodes' disk usage could not be
   * read.
   */
  readonly capacity?: ImportDiskSpaceEstimate;
}

export function describeDiskCapacityForImport({ capacity, facts }: PreflightFindings): string[] {
  if (!capacity) return [];
  return [...formatCapacity(capacity), ...(facts && !facts.erasure ? [CONVEX_NOT_ERASED_NOTICE] : [])];
}

/**
 * The result of comparing legacy's app settings with the platform's. Differences and read errors block the cutover, but
 * not the move, which leaves the app on the legacy host.
 */
interface SettingFindings {
  readonly settingDifferences?: readonly SettingDifference[];
  /** Why legacy's settings could not be read. */
  readonly settingsError?: string;
}

export function describeSettingsComparison({ settingDifferences = [], settingsError }: SettingFindings): string[] {
  if (settingsError === undefined) return formatDifferences(settingDifferences);
  return [`Legacy's settings could not be compared with the platform's: ${settingsError}`];
}

/**
 * Runs all preflight checks of a data move.
 * @param earlier the result of this move's first preflight, if a resume repeats it
 * @returns all problems found, and the facts that later steps need (undefined if a system could not be inspected)
 */
export async function runPreflight(
  {
    clients,
    settings,
    options,
    measurements = [],
  }: Pick<DataMoveStepContext, "clients" | "settings" | "options" | "measurements">,
  earlier?: DataMoveStepResults["preflight"],
): Promise<PreflightFindings> {
  const problems: string[] = [];
  /** Runs a check and records an exception as a problem, so that the other checks still run. */
  const tryCheck = async <T>(what: string, check: () => Promise<T>): Promise<T | undefined> => {
    try {
      return await check();
    } catch (error) {
      problems.push(`${what}: ${(error as Error).message}`);
      return undefined;
    }
  };
  const [host, files, , source, target, owners, evidence, free, usage] = await Promise.all([
    tryCheck("the legacy host", () => clients.host.inspect()),
    tryCheck("the legacy host's env files", () => inspectEnvFiles(clients, settings)),
    tryCheck("legacy's API", async () => {
      await clients.api.healthy();
      const unread = await clients.api.killSwitch().then(
        () => undefined,
        (error: unknown) => error,
      );
      if (unread instanceof TradingDatabaseUnavailable) {
        if (!options.appCannotTrade) problems.push(describeUnreadableKillSwitch(unread));
      } else if (unread !== undefined) throw unread;
    }),
    tryCheck("legacy's Convex", () => inspectConvex(clients.source)),
    tryCheck("the platform's Convex", () => inspectConvex(clients.target)),
    tryCheck("Consul's keys", () => clients.keys.owners()),
    tryCheck("Consul's evidence", () => clients.keys.evidence()),
    tryCheck("local disk space", () => clients.snapshots.freeBytes()),
    clients.storage.usage().catch((error: Error) => void problems.push(describeFreeSpaceReadError(error))),
    tryCheck("the Consul token's permissions", async () => {
      const keys = await clients.keys.unwritable();
      if (keys.length > 0)
        problems.push(
          `Consul's token may not write ${keys.join(", ")}, so the move would fail while the app is stopped. Fix: set CONSUL_HTTP_TOKEN to a token with write access`,
        );
    }),
    tryCheck("the app's functions", () => clients.app.check()),
    tryCheck("the new CONVEX_URL", async () => {
      if (!(await clients.host.reaches(`${settings.convexUrl}/version`)))
        problems.push(
          `the legacy host cannot reach ${settings.convexUrl}, its new CONVEX_URL (dataMove.convexUrl): ` +
            `it could not write there after the move. ` +
            `Fix: check on that host: curl ${quoteIfNeeded(settings.convexUrl)}/version; ` +
            `use an address instead of a name if it cannot resolve Consul's names`,
        );
      // Check only that the legacy host can reach the URL. Whether the URL leads to the platform's Convex can be
      // verified only after the import.
      else await requireHostReachesTargetConvex({ clients, settings }, false);
    }),
  ]);
  if (host) {
    const unready = await tryCheck("the legacy host's tools", () =>
      clients.host.checkReadiness({ files: settings.envFiles }),
    );
    problems.push(...hostProblems(host, settings), ...(unready ?? []));
  }
  if (files) problems.push(...findEnvFileProblems(files, settings));
  const timescale = findEnabledTimescaleFlags(files?.values ?? {}, host);
  if (host && files) problems.push(...findTimescaleFlagMismatches(timescale, settings));
  if (timescale.length > 0 && files) {
    const stale = DATABASE_WRITER_PROCESSES.filter(
      (writer) =>
        ![undefined, files.values[TIMESCALE_URL_VARIABLE]].includes(
          host?.writers[writer].variables[TIMESCALE_URL_VARIABLE],
        ),
    );
    if (clients.timescale && stale.length > 0)
      problems.push(
        `the running legacy ${stale.join(" and ")} ${stale.length > 1 ? "have" : "has"} a different ` +
          `${TIMESCALE_URL_VARIABLE} than the env files, so the move would copy the wrong database. ` +
          `Fix: make them match (a unit or a shell may set it), and restart ${stale.length > 1 ? "them" : "it"}`,
      );
    problems.push(...(await findTimescaleMoveProblems(timescale, files, clients, tryCheck, options.replaceEverything)));
  }
  if (host && files)
    problems.push(...((await tryCheck("legacy's pending orders", () => findStuckOrderProblems(clients))) ?? []));
  if (options.appCannotTrade && timescale.some(({ key }) => key === STORE_TRADING_IN_POSTGRES_ENV_FLAG))
    problems.push(APP_CANNOT_TRADE_FLAG_MISUSE_MESSAGE);
  if (source && totalRows(source.counts) === 0)
    problems.push(
      `legacy's Convex (${clients.source.address}) has no rows: it is the wrong instance, or was emptied. Fix: correct legacy.convexUrl`,
    );
  const targetRows = target ? totalRows(target.counts) : 0;
  if (targetRows > 0 && !options.replaceEverything)
    problems.push(
      `the platform's Convex already has rows (${describeLargestTables(target!.counts)}), which the import would replace. ` +
        `To replace them (they are backed up to a local file first): --replace-everything`,
    );
  const variables: string[] = [];
  for (const [name, value] of source?.variables ?? []) {
    const targetValue = target?.variables.get(name);
    if (targetValue === undefined) variables.push(name);
    else if (targetValue !== value)
      problems.push(
        `Convex's environment variable ${name} differs between the platform's Convex and legacy's. ` +
          `Fix: set it on either side; this sets the platform's (for legacy's, use ${clients.source.address} ` +
          `and --side legacy): CONVEX_SELF_HOSTED_URL=${clients.target.address} ` +
          `CONVEX_SELF_HOSTED_ADMIN_KEY="$(${settings.commands.adminKey} --side nomad --show)" ` +
          `npx convex env set ${name}`,
      );
  }
  if (owners) problems.push(...findNomadWritingToConvexProblems(owners, settings));
  for (const [where, bytes] of [
    ["on this machine", free],
    ["on the legacy host", host?.freeBytes],
  ] as const) {
    if (bytes !== undefined && bytes < settings.room.bytes)
      problems.push(
        `${formatBytes(bytes)} are free ${where}, and a move needs ${settings.room} (dataMove.room): ` +
          `the export could fill the disk and fail while the app is stopped. Fix: free disk space, or lower dataMove.room if the data is known to be smaller`,
      );
  }
  const sqlite =
    source && host && (await tryCheck("the store of legacy's Convex", () => clients.source.sqliteExport()));
  if (sqlite) problems.push(...findSqliteExportProblems(sqlite, options.acceptLowMemory === true));
  // Last, because the other fixes may outdate the recovery kit.
  problems.push(...(await clients.missingSafeguards()).map(formatMissingSafeguard));
  const halt: TradingHaltForecast =
    source && host && files
      ? await forecastTradingHalt(
          { clients, settings, options, measurements },
          {
            counts: source.counts,
            host,
            envValues: files.values,
            earlier,
            sqlite,
            movesPostgres: timescale.length > 0,
          },
        ).catch((error: Error) => ({ estimateError: error.message }))
      : {};
  // Report a failed size estimate only if there is no other problem, which would be its likely cause.
  if (halt.estimateError !== undefined && problems.length === 0)
    problems.push(
      `the size of legacy's data cannot be read (${halt.estimateError}), so the import might fill a disk. Fix: resolve that, and retry`,
    );
  const erasure =
    source && target && evidence && usage && planTargetConvexErasure(source, target, evidence.verdict, usage);
  const capacity = halt.estimate && usage && estimateImportDiskSpace(halt.estimate.size, usage, erasure?.beforeImport);
  if (capacity) problems.push(...findCapacityProblems(capacity));
  const comparison: SettingFindings = files
    ? await readLegacySettings(clients.host, settings.envFiles).then(
        (legacy) => ({ settingDifferences: compareSettings(legacy, settings.platform) }),
        (error: Error) => ({ settingsError: error.message }),
      )
    : {};
  const allInspected = host && files && source && target && evidence && usage;
  if (!allInspected) return { facts: undefined, problems, capacity, ...halt, ...comparison };
  const database = timescale.length > 0 && problems.length === 0 ? clients.timescale : undefined;
  const leftBehind = database && (await tryCheck("the objects of Timescale", () => database.leftBehind()));
  const running = DATABASE_WRITER_PROCESSES.filter((writer) => host.writers[writer].running !== undefined);
  // The TIMESCALE_URL database is moved only if the app uses it.
  const changed = timescale.length > 0 ? [CONVEX_URL_VARIABLE, TIMESCALE_URL_VARIABLE] : [CONVEX_URL_VARIABLE];
  const envFiles = files.setting
    .map(({ path, keys }) => ({ path, keys: keys.filter((key) => changed.includes(key)) }))
    .filter(({ keys }) => keys.length > 0);
  return {
    facts: {
      running,
      envFiles,
      targetRows,
      variables,
      evidence: { verdict: evidence.verdict ?? null, record: evidence.record ?? null },
      timescale: timescale.length > 0,
      ...(halt.archive?.archived && { archive: true }),
      ...(leftBehind?.length ? { leftBehind } : {}),
      ...(erasure && { erasure }),
      ...(halt.estimate && { estimate: halt.estimate }),
    },
    problems,
    capacity,
    ...halt,
    ...comparison,
  };
}

async function inspectConvex(side: DataMoveClients["source"]): Promise<{
  readonly counts: ReadonlyMap<string, number>;
  readonly variables: ReadonlyMap<string, string>;
  readonly imports: readonly string[];
}> {
  await side.answers();
  const [counts, variables, imports] = await Promise.all([side.counts(), side.environment(), side.imports()]);
  return { counts, variables, imports };
}

function hostProblems({ writers }: HostStatus, settings: DataMoveSettings): string[] {
  const problems: string[] = [];
  for (const writer of DATABASE_WRITER_PROCESSES) {
    const { running, ours, foreign, convexUrl } = writers[writer];
    if (running && !ours)
      problems.push(
        `the pid file of the legacy ${writer} names process ${running.pid}, ` +
          `which is "${running.args}" and not the ${writer}: another program has that pid now, and the move would stop it. ` +
          `Find the ${writer} (${buildProcessSearchCommand(DATABASE_WRITER_ENTRY_FILES[writer])}), and write its pid into the file; ` +
          `or remove the file if it is not running`,
      );
    for (const { pid, args, directoryUnknown } of foreign)
      problems.push(
        directoryUnknown
          ? `process ${pid} ("${args}") on the legacy host may be another ${writer} of this checkout: the SSH user cannot see its working directory. Fix: stop it for the move`
          : `another ${writer} runs on the legacy host, process ${pid} ("${args}"), which the pid file does not name: ` +
              `it would keep writing during the move. Fix: on that host, run: kill ${pid}`,
      );
    if (running && ours && convexUrl === undefined) problems.push(describeUnreadableConvexUrl(writer));
    if (running && convexUrl !== undefined && !isLegacyConvexUrl(convexUrl, settings))
      problems.push(
        convexUrl === settings.convexUrl
          ? `the legacy ${writer} already writes to ${convexUrl}: the data was already moved`
          : `the legacy ${writer} (process ${running.pid}) writes to ${convexUrl}, ` +
              `but the environment sets legacy's Convex to ${settings.sourceUrl} (legacy.convexUrl): ` +
              `the move would copy the wrong data. Fix: correct the environment file`,
      );
  }
  if (!writers.api.running)
    problems.push(
      "the legacy API is not running: the move needs it to set the kill switch and to reconcile open orders. Fix: start it, and retry",
    );
  if (!writers.worker.running && !settings.apiStartsAlone)
    problems.push(
      "the legacy worker is not running, but legacy.commands.start would start it with the API after the move. " +
        "Fix: set legacy.commands.startApi to a command that starts only the API",
    );
  return problems;
}

const totalRows = (counts: ReadonlyMap<string, number>): number => [...counts.values()].reduce((sum, n) => sum + n, 0);

function describeLargestTables(counts: ReadonlyMap<string, number>): string {
  const sorted = [...counts].sort((a, b) => b[1] - a[1]);
  return `${sorted
    .slice(0, 3)
    .map(([table, rows]) => `${table} ${rows}`)
    .join(", ")}${sorted.length > 3 ? ` and ${sorted.length - 3} more tables` : ""}`;
}
