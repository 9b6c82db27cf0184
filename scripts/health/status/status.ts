/** Collects everything that `gvfx status` reports about an environment. */
import { ProblemError } from "../../../contracts/problem";
import { CLUSTER_PORTS, JOBS } from "../../../contracts/services";
import { authorityOf } from "../../../environments/files";
import { backfillAccess } from "../../data/backfill/backfill-access";
import { readKitStatus, type KitStatus } from "../../keys/kit/status";
import { ifCredentialed, type Connection, type CommandHints } from "../../systems/connection";
import { commandHints } from "../../systems/connect";
import { adminKeyStore } from "../../systems/convex/admin-key-store";
import { MissingCredential } from "../../systems/credentials";
import { tradingAccess } from "../../trading/access";
import { readTradingIfHalted } from "../../trading/operations";
import type { TradingState } from "../../trading/state";
import { claimProblems, readClaims, type ClaimsSeen } from "./claims";
import { assessContinuousBackup, readBackupReports, type ContinuousBackup } from "./continuous-backup";
import { lookAtPlatform, seen } from "./look";
import { backupAge, certificateEnds, certificateName, feedAges } from "./moments";
import {
  ageProblems,
  endProblems,
  jobsOf,
  platformProblems,
  uncheckedWorkers,
  type Age,
  type End,
  type JobStatus,
  type PlatformSeen,
  type Problem,
  type Seen,
} from "./report";
import { platformSources } from "./sources";
import { haltProblems } from "./trading";

export interface PlatformStatus extends PlatformSeen {
  readonly environment: string;
  readonly at: Date;
  readonly jobs: readonly JobStatus[];
  readonly ages: readonly Age[];
  readonly ends: readonly End[];
  readonly claims: ClaimsSeen["claims"];
  readonly continuousBackup: Seen<ContinuousBackup>;
  /** A missing or stale kit is a warning, not a problem: the platform runs without one. */
  readonly kit: KitStatus;
  /**
   * The trading halt's state; absent if Consul records no halt. A complete halt is not a problem, because the operator
   * ordered it.
   */
  readonly trading?: TradingState;
  readonly problems: readonly Problem[];
  /** What could not be checked, and why. */
  readonly unasked: readonly string[];
  /** Absent in an environment without Vault. */
  readonly vaultName?: string;
}

/** Collects an environment's status. @throws Error when an environment variable names an unreadable file */
export async function platformStatus(connection: Connection): Promise<PlatformStatus> {
  const { env } = connection;
  const help = commandHints(env);
  const sources = platformSources(connection);
  const [platform, backup, reports, ends, claims, kit, trading] = await Promise.all([
    lookAtPlatform(sources),
    seen(async () => [await backupAge(env, sources.nomad(), help)]),
    seen(() => readBackupReports(sources.nomad())),
    seen(() => certificateEnds(env, nomadServers(connection), authority(connection))),
    readClaims(connection),
    readKitStatus(connection),
    readTradingIfHalted(tradingAccess(connection)),
  ]);
  const continuousBackup =
    "value" in reports ? { value: assessContinuousBackup(env, reports.value, platform, help, new Date()) } : reports;
  const feeds = await seen(() => feedsOf(connection, platform, help));
  return assembled(env.name, platform, help, new Date(), {
    backup,
    continuousBackup,
    kit,
    trading,
    feeds,
    ends,
    ...claims,
  });
}

/**
 * Returns the feeds' ages, but only while Nomad's worker holds the lease. Before that, its Convex is expected to
 * receive no rows.
 */
async function feedsOf(connection: Connection, { lease }: PlatformSeen, help: CommandHints): Promise<Age[]> {
  if ("error" in lease || lease.value.owner !== "nomad" || lease.value.verdict !== "held") return [];
  await requireAdminKey(connection);
  return feedAges(connection.env, backfillAccess(connection, "nomad").data, help);
}

/**
 * Verifies that Convex's admin key is readable. The reader token may not read secrets, which leaves the feeds unchecked
 * instead of reporting a problem.
 */
async function requireAdminKey(connection: Connection): Promise<void> {
  connection.secrets("read Convex's admin key, which is needed to check the feeds' ages");
  try {
    await adminKeyStore(connection).read();
  } catch (error) {
    if (connection.env.vault || !(error instanceof ProblemError && error.id === "secret-denied")) throw error;
    throw new MissingCredential(`the feeds' ages need Convex's admin key: ${error.message}`);
  }
}

/** Returns the URL of Nomad's API on each app node. */
function nomadServers({ env, urls }: Connection): { readonly node: string; readonly url: string }[] {
  return env.nodes.map(({ name, tailnetAddress: address }) => {
    const [url] = urls("its Nomad", [{ name, address, port: CLUSTER_PORTS.nomadHttp }]);
    return { node: name, url: url.replace("http:", "https:") };
  });
}

const authority = (connection: Connection): string | undefined =>
  authorityOf(connection.env) ?? ifCredentialed(() => connection.nomad("reader"))?.transport?.ca;

interface Moments extends ClaimsSeen {
  readonly backup: Seen<readonly Age[]>;
  readonly continuousBackup: Seen<ContinuousBackup>;
  readonly kit: KitStatus;
  readonly trading?: TradingState;
  readonly feeds: Seen<readonly Age[]>;
  readonly ends: Seen<readonly End[]>;
}

/** Combines the query results into a status with its problems and unchecked items. Performs no I/O. */
export function assembled(
  environment: string,
  platform: PlatformSeen,
  help: CommandHints,
  at: Date,
  { backup, continuousBackup, kit, trading, feeds, ends, claims, ledgerError }: Moments,
): PlatformStatus {
  const jobs = jobsOf(platform);
  const known = <T>(of: Seen<readonly T[]>): readonly T[] => ("value" in of ? of.value : []);
  const ages = [...known(backup), ...known(feeds)];
  const failed = (what: string, of: Seen<unknown>, command: string): Problem[] =>
    "error" in of && !of.unasked ? [{ what: `${what}: ${of.error}`, help: command }] : [];
  // If Nomad is unreachable, report that once instead of for every query that depends on it.
  const nomadAnswers = "value" in platform.nomad;
  const parts: readonly Seen<unknown>[] = [
    platform.nomad,
    platform.consul,
    ...(platform.vault ? [platform.vault] : []),
    platform.lease,
    feeds,
    backup,
    continuousBackup,
    ends,
    claims,
  ];
  const unreadCertificates = platform.expected.nodes
    .map(certificateName)
    .filter((name) => "value" in ends && !ends.value.some(({ what }) => what === name));
  const unasked = [
    ...parts.flatMap((part) => ("error" in part && part.unasked ? [part.error] : [])),
    ...uncheckedWorkers(platform),
    ...unreadCertificates.map((name) => `${name} could not be read`),
    ...(nomadAnswers && ledgerError ? [ledgerError] : []),
  ];
  return {
    ...platform,
    environment,
    at,
    jobs,
    ages,
    ends: known(ends),
    claims,
    continuousBackup,
    kit,
    ...(trading && { trading }),
    problems: [
      ...haltProblems(trading),
      ...platformProblems(platform, jobs, help),
      ...claimProblems(claims, help),
      ...(nomadAnswers ? failed("the newest backup", backup, help.job("gvfx-backup")) : []),
      ...(nomadAnswers ? failed("continuous backup", continuousBackup, help.job(JOBS.backupStream)) : []),
      ...("value" in continuousBackup && continuousBackup.value.problem ? [continuousBackup.value.problem] : []),
      ...failed("the feeds", feeds, help.lease),
      ...failed("certificates", ends, help.deploy),
      ...ageProblems(ages, at),
      ...endProblems(known(ends), at),
    ],
    unasked: [...new Set(unasked)],
    ...(platform.vault && { vaultName: help.vaultName }),
  };
}
