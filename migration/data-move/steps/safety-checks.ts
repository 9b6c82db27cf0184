/** Checks that the legacy host still uses its own Convex, and that no other client writes to the platform's. */
import { existsSync } from "node:fs";
import { createDataMoveRefusalError, type DataMoveSettings, type DataMoveStepContext } from "../step";
import { isEnvFlagEnabled } from "../../../contracts/app-store";
import { quoteIfNeeded } from "../../../contracts/shell";
import {
  CONVEX_URL_VARIABLE,
  TIMESCALE_URL_VARIABLE,
  POSTGRES_STORAGE_ENV_FLAGS,
} from "../../../scripts/systems/legacy/variables";
import type { WorkerAndTrafficAssignment, DataMoveClients } from "../clients";
import {
  DATABASE_WRITER_PROCESSES,
  type HostStatus,
  type DatabaseWriterProcess,
} from "../../../scripts/systems/legacy/types";
import { describeUnreadableConvexUrl } from "../../systems/legacy-host";

const LOOPBACK_HOSTS = ["localhost", "127.0.0.1", "[::1]"];

/**
 * Returns whether a URL used on the legacy host points at legacy's own Convex. A loopback address counts as that host's
 * address.
 */
export function isLegacyConvexUrl(url: string, { sourceUrl, hostAddress }: DataMoveSettings): boolean {
  if (!URL.canParse(url)) return false;
  const [one, other] = [new URL(url), new URL(sourceUrl)];
  const host = LOOPBACK_HOSTS.includes(one.hostname) ? hostAddress : one.hostname;
  return one.port === other.port && one.protocol === other.protocol && host === other.hostname;
}

export interface EnabledTimescaleFlag {
  readonly key: string;
  /**
   * The running processes that have the `TIMESCALE_*` flag enabled although no env file enables it: the value came from
   * a systemd unit, a shell, or an earlier version of a file. Empty if an env file enables the flag.
   */
  readonly onlyOf: readonly DatabaseWriterProcess[];
}

/**
 * Returns the `TIMESCALE_*` flags that are enabled in an env file or in a running legacy process.
 * @param values the effective values of the env files
 */
export function findEnabledTimescaleFlags(
  values: Readonly<Record<string, string>>,
  host: HostStatus | undefined,
): EnabledTimescaleFlag[] {
  return POSTGRES_STORAGE_ENV_FLAGS.flatMap((key) => {
    const running = DATABASE_WRITER_PROCESSES.filter((writer) =>
      isEnvFlagEnabled(host?.writers[writer].variables[key]),
    );
    if (isEnvFlagEnabled(values[key])) return [{ key, onlyOf: [] }];
    return running.length > 0 ? [{ key, onlyOf: running }] : [];
  });
}

/**
 * Verifies that `dataMove.convexUrl` leads from the legacy host to the platform's Convex, by comparing import ids. That
 * host may resolve the name differently, and its processes must not be pointed at a Convex without the data.
 * @param imported whether this move's import has completed. Before that, both lists may be empty, which proves nothing
 * @throws UserError if the legacy host reaches a different Convex, or none
 */
export async function requireHostReachesTargetConvex(
  { clients, settings }: Pick<DataMoveStepContext, "clients" | "settings">,
  imported = true,
): Promise<void> {
  const { convexUrl } = settings;
  const fixHint = `Check on the legacy host: ping -c 1 ${new URL(convexUrl).hostname}; curl ${quoteIfNeeded(convexUrl)}/version. Fix: correct name resolution there, or dataMove.convexUrl`;
  const [targetImports, importsSeenByHost] = await Promise.all([
    clients.target.imports(),
    clients.importsFromHost(convexUrl).catch((error: Error) => {
      throw createDataMoveRefusalError([
        `the legacy host cannot verify that ${convexUrl} (dataMove.convexUrl) is the platform's Convex: ${error.message}. ${fixHint}`,
      ]);
    }),
  ]);
  if (imported && targetImports.length === 0)
    throw createDataMoveRefusalError([
      `the platform's Convex, ${clients.target.address}, shows no completed import, ` +
        `although this move has just imported into it. Without an import id to compare, ` +
        `the move cannot verify that ${convexUrl} leads from the legacy host to the platform's Convex. Fix: check that Convex's log; ` +
        `then undo and start over: ${settings.commands.undo}; then ${settings.commands.move}`,
    ]);
  if (targetImports.join() !== importsSeenByHost.join())
    throw createDataMoveRefusalError([
      `the Convex that the legacy host reaches at ${convexUrl} (dataMove.convexUrl) is not the platform's, ` +
        `${clients.target.address}: its count of completed imports is ` +
        `${importsSeenByHost.length}` +
        `${importsSeenByHost.length > 0 ? `, ${importsSeenByHost.at(-1)} among them` : ""}, ` +
        "and the platform's " +
        `${targetImports.length}${targetImports.length > 0 ? `, ${targetImports.at(-1)} among them` : ""}. ` +
        `The legacy processes would write to the wrong one. ${fixHint}`,
    ]);
}

/** Returns a problem, with its fix, for each of Nomad's worker, API and services that is writing to the platform's Convex. */
export function findNomadWritingToConvexProblems(
  owners: WorkerAndTrafficAssignment,
  { commands }: DataMoveSettings,
): string[] {
  return [
    ...(owners.worker === "nomad"
      ? [
          `worker-owner is nomad: Nomad's worker is writing to the platform's Convex. Fix: give the worker to legacy first: ${commands.giveBack}`,
        ]
      : []),
    ...(owners.traffic === "nomad"
      ? [
          `traffic goes to Nomad's API, which writes to the platform's Convex. Fix: send it to legacy first: ${commands.trafficBack}`,
        ]
      : []),
    ...(owners.writers ?? []).map(
      (job) =>
        `${job} has the app's database, and may write to the data being moved. Fix: remove its block from services and deploy app, until the move is done; its volume is kept`,
    ),
  ];
}

/**
 * Verifies that neither the worker nor the traffic is assigned to Nomad, which would write to the data being replaced.
 * @throws UserError if either is; also throws if Consul cannot be read
 */
export async function requireLegacyOwnsWorkerAndTraffic(
  { keys }: DataMoveClients,
  settings: DataMoveSettings,
): Promise<void> {
  const problems = findNomadWritingToConvexProblems(await keys.owners(), settings);
  if (problems.length > 0) throw createDataMoveRefusalError(problems);
}

/**
 * Starts the given legacy processes. For the worker, checks just before and just after the start that legacy owns it,
 * because the guardian or an operator may have reassigned it.
 */
export async function startLegacyWriters(
  { clients, settings }: Pick<DataMoveStepContext, "clients" | "settings">,
  writers: readonly DatabaseWriterProcess[],
): Promise<void> {
  const requireWorkerOwnership = async (done: string): Promise<void> => {
    const { worker } = await clients.keys.owners();
    // If the worker-owner key does not exist, only legacy can run the worker.
    if (worker === undefined || worker === "legacy") return;
    if (done !== "") await clients.host.stop("worker");
    throw createDataMoveRefusalError([
      `worker-owner is ${worker}, and the legacy worker starts only when legacy is the owner: two workers would ingest and reconcile twice. ` +
        `${done || "Nothing was started"}. Fix: give the worker to legacy, and retry: ${settings.commands.giveBack}`,
    ]);
  };
  const startsWorker = writers.includes("worker");
  if (startsWorker) await requireWorkerOwnership("");
  await clients.host.start(writers);
  if (startsWorker) await requireWorkerOwnership("It was stopped again");
}

/**
 * Verifies that started legacy processes are still running, since one may exit right after its start.
 * @throws UserError if any of `wanted` is not running
 */
export async function requireLegacyWritersRunning(
  { host }: DataMoveClients,
  wanted: readonly DatabaseWriterProcess[],
): Promise<void> {
  const { writers } = await host.inspect();
  const stopped = wanted.filter((writer) => !writers[writer].running || !writers[writer].ours);
  if (stopped.length > 0)
    throw createDataMoveRefusalError(
      stopped.map(
        (writer) =>
          `the legacy ${writer} is not running although it was started. Fix: check its log on the legacy host`,
      ),
    );
}

/**
 * Verifies that legacy's own Convex still matches the move's snapshot, before an undo points legacy back at it.
 * @throws UserError listing the differences
 */
export async function requireLegacyConvexUnchanged({
  clients,
  fact,
  settings,
  say,
}: DataMoveStepContext): Promise<void> {
  const { file, tables } = fact("export");
  const fix = `restore the snapshot, and retry: ${settings.commands.import("legacy", file)}`;
  const counts = await clients.source.counts().catch((error: Error) => {
    throw createDataMoveRefusalError([
      `legacy's own Convex (${clients.source.address}) does not respond, and the undo needs it: ${error.message}. Nothing was changed. Fix: start it, and retry`,
    ]);
  });
  const wrong = tables.flatMap(({ name, documents }) =>
    name.startsWith("_") || (counts.get(name) ?? 0) === documents
      ? []
      : [`${name}: ${documents} rows in the snapshot, but it has ${counts.get(name) ?? 0}`],
  );
  if (wrong.length === 0 && existsSync(file)) wrong.push(...(await clients.source.compare(file)));
  if (wrong.length > 0)
    throw createDataMoveRefusalError([
      "legacy's own Convex no longer matches the move's snapshot " +
        `(${wrong.slice(0, 3).join("; ")}${wrong.length > 3 ? `; and ${wrong.length - 3} more` : ""}). ` +
        `Nothing was changed. Fix: ${fix}`,
    ]);
  say(`legacy's own Convex matches the move's snapshot: ${tables.length} tables`);
}

/** Returns a problem for each of the move's env files whose CONVEX_URL does not point at legacy's own Convex. */
export async function findEnvFilesWithWrongConvexUrl({
  clients,
  settings,
  optionalFact: maybe,
}: DataMoveStepContext): Promise<string[]> {
  const found: { readonly path: string; readonly url: string }[] = [];
  for (const { path, keys } of maybe("preflight")?.envFiles ?? []) {
    if (!keys.includes(CONVEX_URL_VARIABLE)) continue;
    const { [CONVEX_URL_VARIABLE]: url } = await clients.host.envValues(path, [CONVEX_URL_VARIABLE]);
    if (url !== undefined) found.push({ path, url });
  }
  // The first env file that sets CONVEX_URL takes precedence, so it must point at legacy's own Convex. Later files may
  // point at any Convex except the platform's, which is about to be emptied.
  return found.flatMap(({ path, url }, index) =>
    isLegacyConvexUrl(url, settings) || (index > 0 && url !== settings.convexUrl)
      ? []
      : [
          `${path} on the legacy host sets ${CONVEX_URL_VARIABLE}=${url}, which is not legacy's own Convex. Fix: set it to ${settings.sourceUrl}`,
        ],
  );
}

/** Returns a problem for each running legacy process whose CONVEX_URL is unknown, or is not legacy's own Convex. */
export async function findWritersWithWrongConvexUrl({
  clients,
  settings,
}: Pick<DataMoveStepContext, "clients" | "settings">): Promise<string[]> {
  const { writers } = await clients.host.inspect();
  return DATABASE_WRITER_PROCESSES.flatMap((writer) => {
    const { running, convexUrl } = writers[writer];
    if (!running) return [];
    if (convexUrl === undefined) return [describeUnreadableConvexUrl(writer)];
    return isLegacyConvexUrl(convexUrl, settings)
      ? []
      : [
          `the legacy ${writer} (process ${running.pid}) writes to ${convexUrl}, which is not legacy's own Convex: ` +
            `another file or its unit sets ${CONVEX_URL_VARIABLE}; set it to ${settings.sourceUrl} there, and restart the ${writer}`,
        ];
  });
}

/**
 * Returns a problem for each env file and running process whose TIMESCALE_URL still points at the platform's database.
 * The messages omit the URL, which contains a password.
 */
export async function findLegacyUsesOfPlatformPostgres(
  { clients, settings }: DataMoveStepContext,
  target: string,
): Promise<string[]> {
  const [{ writers }, ...files] = await Promise.all([
    clients.host.inspect(),
    ...settings.envFiles.map(async (path) => ({
      path,
      values: await clients.host.envValues(path, [TIMESCALE_URL_VARIABLE]),
    })),
  ]);
  return [
    ...files.flatMap(({ path, values }) =>
      values[TIMESCALE_URL_VARIABLE] === target
        ? [
            `${path} on the legacy host still has the platform's database in ${TIMESCALE_URL_VARIABLE}. Fix: set it to legacy's own`,
          ]
        : [],
    ),
    ...DATABASE_WRITER_PROCESSES.flatMap((writer) =>
      writers[writer].running && writers[writer].variables[TIMESCALE_URL_VARIABLE] === target
        ? [
            `the legacy ${writer} (process ${writers[writer].running.pid}) still has the platform's database in ${TIMESCALE_URL_VARIABLE}. Fix: restart it with legacy's own`,
          ]
        : [],
    ),
  ];
}

/**
 * Returns a problem if the data move verdict or report in Consul has changed since this move's preflight, as it does
 * when another move has run.
 */
async function findEvidenceChanges({ clients, fact }: DataMoveStepContext): Promise<string[]> {
  const before = fact("preflight").evidence;
  const { verdict = null, record = null } = await clients.keys.evidence();
  return verdict === before.verdict && record === before.record
    ? []
    : [
        `the evidence in Consul (gate data-move: ` +
          `${verdict ?? "nothing"}) has changed since this move began (was: ${before.verdict ?? "nothing"}): ` +
          `another move has run, or the evidence was edited`,
      ];
}

/**
 * Verifies that the preflight's findings still hold, because a resumed move may be hours old. Called before legacy is
 * stopped, and before the platform's Convex is erased or replaced.
 * @throws UserError listing everything that has changed
 */
export async function requireUnchangedSincePreflight(context: DataMoveStepContext): Promise<void> {
  const { clients, settings, fact, attempts } = context;
  const [owners, evidence, files, writers] = await Promise.all([
    clients.keys.owners(),
    findEvidenceChanges(context),
    findEnvFilesWithWrongConvexUrl(context),
    findWritersWithWrongConvexUrl(context),
  ]);
  const problems = [...findNomadWritingToConvexProblems(owners, settings), ...files, ...writers, ...evidence];
  // Check that the platform's Convex still has the same row counts as its pre-move backup. Skip this when the import is
  // retried, because the first attempt changed those counts.
  if (attempts("import") <= 1) {
    const now = await clients.target.counts();
    // An interrupted "erase" step may have emptied the platform's Convex without recording a result.
    const isErased = context.optionalFact("erase")?.erased ?? (attempts("erase") > 1 && now.size === 0);
    const counts: Readonly<Record<string, number>> = isErased ? {} : fact("keep-target").counts;
    const changed = [...new Set([...Object.keys(counts), ...now.keys()])]
      .filter((table) => !table.startsWith("_") && (counts[table] ?? 0) !== (now.get(table) ?? 0))
      .sort();
    if (changed.length > 0)
      problems.push(
        `the platform's Convex has changed since its backup (${changed
          .slice(0, 3)
          .map((table) => `${table}: ${counts[table] ?? 0} -> ${now.get(table) ?? 0} rows`)
          .join(
            ", ",
          )}${changed.length > 3 ? `, and ${changed.length - 3} more tables` : ""}): another client writes to it. ` +
          `The import would replace its rows, and the backup does not have them`,
      );
  }
  if (problems.length > 0)
    throw createDataMoveRefusalError(
      problems,
      `The state has changed since this move began, so it stopped without further changes. ` +
        `Find out why, then undo and start over: ${settings.commands.undo}; then ${settings.commands.move}`,
    );
}
