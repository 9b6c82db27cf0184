/** Collects everything that `gvfx status` reports about an environment. */
import { ProblemError } from "../../../contracts/problem";
import { JOBS } from "../../../contracts/services";
import { readCaFile } from "../../../environments/files";
import type { MarketDataReport } from "../../../contracts/market-data-report";
import type { OpenPage } from "../../../runtime/guardian/paging/conditions";
import { createBackfillConnections } from "../../data/backfill/backfill-access";
import { readRecoveryKitStatus, type RecoveryKitFreshness } from "../../keys/kit/status";
import {
  openClientIfCredentialsSet,
  withTransport,
  type Connection,
  type SuggestedCommandLines,
} from "../../systems/connection";
import { listAppNodeNomadUrls } from "../../systems/nomad/certificates";
import { createCommandHints } from "../../systems/connect";
import { openAdminKeyStore } from "../../systems/convex/admin-key-store";
import { MissingCredential } from "../../systems/credentials";
import { readMarketDataReport, readOpenAlertsAndSilences } from "../../systems/guardian";
import { createTradingHaltClients } from "../../trading/access";
import { readTradingStateIfHalted } from "../../trading/operations";
import { listPositionReadErrors, readPositionsStatus, type PositionsStatus } from "../../trading/positions";
import type { TradingHaltState } from "../../trading/state";
import { findIncompleteProcedureProblems, readProceduresInProgress, type ObservedProceduresInProgress } from "./claims";
import { assessContinuousBackup, readBackupReports, type ContinuousBackupStatus } from "./continuous-backup";
import { findMarketDataStatusProblems, deriveMarketDataStatus } from "./market-data";
import { observePlatform, tryQuery, type PlatformStatusClients } from "./observation";
import { findOpenAlertProblems } from "./pages";
import { findPositionProblems } from "./positions";
import {
  readBackupFreshness,
  findFutureTimestampProblems,
  readCertificateExpiries,
  nomadCertificateLabel,
  measureMarketDataFreshness,
} from "./freshness-and-expiry";
import {
  findStalenessProblems,
  findExpiryProblems,
  assessJobs,
  findPlatformProblems,
  listReasonsWorkerCountIsUnverified,
  type DataFreshness,
  type ExpiringItem,
  type ObservedPlatform,
  type StatusProblem,
  type QueryResult,
} from "./report";
import { findReleaseProblems, readReleaseStatus, type ObservedRelease } from "./release";
import { createPlatformStatusClients, shareConnection, STATUS_REQUEST_OPTIONS } from "./sources";
import { findStorageProblems, listUnmeasuredDisks, readStorageStatus, type StorageStatus } from "./storage";
import { findTradingAgentProblems, findTradingHaltProblems } from "./trading";
import { readUntrustedVersions } from "./versions";
import { readTradingAgentStatus, type TradingAgentStatus } from "../../trading/agent";
import type { PlatformStatus } from "./platform-status";

/** Collects an environment's status. @throws Error when an environment variable names an unreadable file */
export async function collectPlatformStatus(given: Connection): Promise<PlatformStatus> {
  const connection = shareConnection(given);
  const { env } = connection;
  const help = createCommandHints(env);
  const sources = createPlatformStatusClients(connection);
  // Start the two queries that need SSH first, because they are the slowest.
  const earlyFeeds = tryQuery(() => readFeedAgesIfLeased(connection, sources, help));
  const observed = observePlatform(sources);
  // Double the timeout, because reading the unresolved alerts takes two requests: to Nomad, then to the guardian job.
  const signal = AbortSignal.timeout(2 * STATUS_REQUEST_OPTIONS.responseTimeout.milliseconds);
  const pages = tryQuery(() => readOpenAlertsAndSilences(connection, signal));
  const marketData = tryQuery(() => readMarketDataReport(connection, signal));
  const positions = readPositionsStatus(connection, "skip");
  const versions = readUntrustedVersions(connection);
  const [platform, backup, reports, storage, ends, claims, kit, trading, agent, release, feedAges] = await Promise.all([
    observed,
    tryQuery(async () => [await readBackupFreshness(env, sources.nomad(), help)]),
    tryQuery(() => readBackupReports(sources.nomad())),
    tryQuery(() => readStorageStatus(env, sources.nomad(), new Date())),
    tryQuery(() => readCertificateExpiries(env, listAppNodeNomadUrls(connection), nomadCaCertificate(connection))),
    readProceduresInProgress(connection),
    readRecoveryKitStatus(connection),
    readTradingStateIfHalted(createTradingHaltClients(connection)),
    readTradingAgentStatus(connection),
    readReleaseStatus(connection),
    earlyFeeds,
  ]);
  const continuousBackup =
    "value" in reports ? { value: assessContinuousBackup(env, reports.value, platform, help, new Date()) } : reports;
  const feeds = !holdsLeaseOnNomad(platform)
    ? { value: [] }
    : "error" in feedAges
      ? feedAges
      : await tryQuery(async () => feedAges.value ?? readFeedAges(connection, help));
  const report = await pages;
  const paging =
    "value" in report
      ? {
          pages: { value: report.value.pages },
          silences: report.value.silences,
          undeliveredAlerts: report.value.undelivered,
        }
      : { pages: report };
  const reported = { ...paging, marketData: await marketData, positions: await positions };
  return assembleStatus(env.name, platform, help, new Date(), {
    ...reported,
    untrustedVersions: await versions,
    backup,
    continuousBackup,
    storage,
    kit,
    trading,
    agent,
    ...release,
    feeds,
    ends,
    ...claims,
  });
}

/** Returns whether the worker on Nomad holds the worker lease. Until it does, no market data is ingested. */
function holdsLeaseOnNomad({ lease }: ObservedPlatform): boolean {
  return "value" in lease && lease.value.owner === "nomad" && lease.value.verdict === "held";
}

/** Reads the feeds' ages if Consul's keys show that the worker runs on Nomad, without waiting for the other queries. */
async function readFeedAgesIfLeased(
  connection: Connection,
  sources: PlatformStatusClients,
  help: SuggestedCommandLines,
): Promise<DataFreshness[] | undefined> {
  const keys = sources.lease().readKeys();
  const ended = new AbortController();
  const adminKey = requireAdminKey(withTransport(connection, { signal: ended.signal }));
  // A failure to read the admin key counts only if the key is needed.
  adminKey.catch(() => undefined);
  try {
    const { owner, lease } = await keys;
    return owner?.value === "nomad" && lease.session ? await readFeedAges(connection, help, adminKey) : undefined;
  } finally {
    ended.abort();
  }
}

async function readFeedAges(
  connection: Connection,
  help: SuggestedCommandLines,
  adminKey = requireAdminKey(connection),
): Promise<DataFreshness[]> {
  await adminKey;
  return measureMarketDataFreshness(connection.env, createBackfillConnections(connection, "nomad").data, help);
}

/**
 * Verifies that Convex's admin key, which is needed to query the market data feeds, is readable. If the Nomad token is
 * read-only and so cannot read secrets, the feeds are reported as unchecked instead of as a problem.
 */
async function requireAdminKey(connection: Connection): Promise<void> {
  connection.secrets("read Convex's admin key, which is needed to check the feeds' ages");
  try {
    await openAdminKeyStore(connection).read();
  } catch (error) {
    if (connection.env.vault || !(error instanceof ProblemError && error.id === "secret-denied")) throw error;
    throw new MissingCredential(`the feeds' ages need Convex's admin key: ${error.message}`);
  }
}

const nomadCaCertificate = (connection: Connection): string | undefined =>
  openClientIfCredentialsSet(() => connection.nomad("reader"))?.transport?.ca ?? readCaFile(connection.env);

interface StatusQueryResults
  extends
    ObservedProceduresInProgress,
    ObservedRelease,
    Pick<PlatformStatus, "silences" | "undeliveredAlerts" | "untrustedVersions"> {
  readonly backup: QueryResult<readonly DataFreshness[]>;
  readonly continuousBackup: QueryResult<ContinuousBackupStatus>;
  readonly storage: QueryResult<StorageStatus>;
  readonly kit: RecoveryKitFreshness;
  readonly trading?: TradingHaltState;
  readonly agent?: TradingAgentStatus;
  readonly positions?: PositionsStatus;
  readonly pages: QueryResult<readonly OpenPage[]>;
  readonly marketData: QueryResult<MarketDataReport | undefined>;
  readonly feeds: QueryResult<readonly DataFreshness[]>;
  readonly ends: QueryResult<readonly ExpiringItem[]>;
}

/** Combines the query results into a status with its problems and unchecked items. Performs no I/O. */
export function assembleStatus(
  environment: string,
  platform: ObservedPlatform,
  help: SuggestedCommandLines,
  at: Date,
  results: StatusQueryResults,
): PlatformStatus {
  const { backup, continuousBackup, storage, kit, trading, agent, release, feeds, ends, claims } = results;
  const { appImagesError, releaseHistoryError, pages, positions, marketData: report } = results;
  const marketData = "error" in report ? report : report.value && { value: deriveMarketDataStatus(report.value, at) };
  const market = findMarketDataStatusProblems(marketData, environment);
  const jobs = assessJobs(platform);
  const known = <T>(of: QueryResult<readonly T[]>): readonly T[] => ("value" in of ? of.value : []);
  const ages = [...known(backup), ...known(feeds)];
  const failed = (what: string, of: QueryResult<unknown>, command: string): StatusProblem[] =>
    "error" in of && !of.unchecked ? [{ what: `${what}: ${of.error}`, help: command }] : [];
  // If Nomad is unreachable, report that once instead of for every query that depends on it.
  const nomadAnswers = "value" in platform.nomad;
  const parts: readonly QueryResult<unknown>[] = [
    platform.nomad,
    platform.consul,
    ...(platform.vault ? [platform.vault] : []),
    platform.lease,
    feeds,
    backup,
    continuousBackup,
    storage,
    ends,
    claims,
  ];
  const unreadCertificates = platform.expected.nodes
    .filter((name) => "value" in ends && !ends.value.some(({ node }) => node === name))
    .map(nomadCertificateLabel);
  const unchecked = [
    ...parts.flatMap((part) => ("error" in part && part.unchecked ? [part.error] : [])),
    ...listReasonsWorkerCountIsUnverified(platform),
    ...findTradingAgentProblems(agent).unchecked,
    ...(positions ? listPositionReadErrors(positions) : []),
    ...(nomadAnswers ? market.unchecked : []),
    ...("value" in storage ? listUnmeasuredDisks(storage.value, help) : []),
    ...unreadCertificates.map((name) => `${name} could not be read`),
    ...(nomadAnswers && appImagesError ? [appImagesError] : []),
    // Report an error reading the release history only if the command locks, which are in the same Consul folder, could
    // be read. Otherwise one Consul outage or missing token would be reported twice.
    ...("value" in claims && releaseHistoryError ? [releaseHistoryError] : []),
  ];
  const status: PlatformStatus = {
    ...platform,
    environment,
    at,
    jobs,
    ages,
    ends: known(ends),
    claims,
    continuousBackup,
    storage,
    kit,
    ...(trading && { trading }),
    ...(agent && { agent }),
    ...(positions && { positions }),
    ...(release && { release }),
    ...(results.imageAdvisory && { imageAdvisory: results.imageAdvisory }),
    ...(results.untrustedVersions?.length ? { untrustedVersions: results.untrustedVersions } : {}),
    ...(marketData && { marketData }),
    pages,
    ...(results.silences && { silences: results.silences }),
    ...(results.undeliveredAlerts && { undeliveredAlerts: results.undeliveredAlerts }),
    problems: [
      ...findTradingHaltProblems(trading),
      ...findPlatformProblems(platform, jobs, help),
      ...findPositionProblems(positions),
      ...findTradingAgentProblems(agent).problems,
      ...market.problems,
      ...findIncompleteProcedureProblems(claims, help),
      ...findReleaseProblems(release, claims),
      ...(nomadAnswers ? failed("the newest backup", backup, help.job("gvfx-backup")) : []),
      ...(nomadAnswers ? failed("continuous backup", continuousBackup, help.job(JOBS.backupStream)) : []),
      ...("value" in continuousBackup && continuousBackup.value.problem ? [continuousBackup.value.problem] : []),
      ...(nomadAnswers ? failed("rehearsals and disk space", storage, help.deploy) : []),
      ...("value" in storage ? findStorageProblems(storage.value, platform) : []),
      ...failed("the feeds", feeds, help.lease),
      ...failed("certificates", ends, help.deploy),
      ...findStalenessProblems(ages, at),
      ...findFutureTimestampProblems(known(backup), at),
      ...findExpiryProblems(known(ends), at),
    ],
    unchecked: [...new Set(unchecked)],
    ...(platform.vault && { vaultName: help.vaultName }),
  };
  const paged = findOpenAlertProblems(pages, status, help);
  return {
    ...status,
    problems: [...status.problems, ...paged.problems],
    unchecked: [...status.unchecked, ...(nomadAnswers ? paged.unchecked : [])],
  };
}
