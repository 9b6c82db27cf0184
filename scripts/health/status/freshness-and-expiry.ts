/** Collects the age of the newest backup and of the market data feeds, and the expiry dates of certificates. */
import { BACKUP_STATUS_VARIABLE, type BackupStatus } from "../../../contracts/backup";
import { ingestedPairs, isUnstreamedPair } from "../../../contracts/markets";
import { JOBS } from "../../../contracts/services";
import type { Environment } from "../../../environments/schema";
import { CLOCK_SKEW_FIX_HINT, isInFuture } from "../../../runtime/shared/clock-skew";
import { gvfxInvocation } from "../../command/invocation";
import type { MarketDataReader } from "../../data/backfill/market-data";
import { formatCertificateRenewalCommand } from "../../keys/rotation/certificates";
import { parseCertificates, readServerCertificate } from "../../systems/certificate";
import { foreignCaError } from "../../systems/nomad/certificates";
import type { NomadClient } from "../../systems/nomad/client";
import { CONTINUOUS_MARKET_DATA_FEEDS, readNewestRowTimePerFeed } from "../acceptance/smoke";
import { MIN_CA_LIFETIME } from "../doctor/thresholds";
import type { SuggestedCommandLines } from "../../systems/connection";
import type { DataFreshness, ExpiringItem, StatusProblem } from "./report";

/** Returns the age of the newest backup's recovery point. */
export async function readBackupFreshness(
  env: Environment,
  nomad: NomadClient,
  help: SuggestedCommandLines,
): Promise<DataFreshness> {
  const { recoveryPoint, lastFailure } = ((await nomad.variable(BACKUP_STATUS_VARIABLE)) ?? {}) as BackupStatus;
  const { lateAfter } = env.dataPlane.backup;
  const created = recoveryPoint || lastFailure ? undefined : await nomad.createdAt(JOBS.backup);
  return {
    what: "newest backup",
    since: recoveryPoint === undefined ? undefined : new Date(recoveryPoint),
    ...(created && { firstDue: new Date(created.getTime() + lateAfter.milliseconds) }),
    atMost: lateAfter,
    help: help.job(JOBS.backup),
    pages: ["late:backup"],
  };
}

export function findFutureTimestampProblems(ages: readonly DataFreshness[], now: Date): StatusProblem[] {
  return ages.flatMap(({ what, since, pages }) =>
    since && isInFuture(+since, +now)
      ? [
          {
            what: `${what}: dated ${since.toISOString()}, in the future, so its age is unknown`,
            help: CLOCK_SKEW_FIX_HINT,
            pages,
          },
        ]
      : [],
  );
}

/**
 * Returns the age of the newest row in each live market data feed. Checks only the first trading pair that is expected
 * to have data, because one worker ingests all pairs; `gvfx smoke` checks every pair.
 */
export async function measureMarketDataFreshness(
  env: Environment,
  data: MarketDataReader,
  help: SuggestedCommandLines,
): Promise<DataFreshness[]> {
  const pairs = ingestedPairs(env.markets);
  const pair = pairs.find((one) => !isUnstreamedPair(one)) ?? pairs[0];
  const { maxSilence, intervals } = env.coverage;
  const [interval] = intervals;
  const rows = await readNewestRowTimePerFeed({ data, maxSilence, interval }, pair, CONTINUOUS_MARKET_DATA_FEEDS);
  return CONTINUOUS_MARKET_DATA_FEEDS.map((feed, index) => ({
    what: `${feed} of ${pair}`,
    since: rows[index] === undefined ? undefined : new Date(rows[index]),
    atMost: maxSilence[feed],
    help: help.log(JOBS.worker),
    pages: [`measured:FeedsSilent:${feed}:${pair}`],
  }));
}

/**
 * Returns the expiry dates of the Nomad server certificates, and of the Nomad and Consul CAs.
 * @param servers Nomad's API on each node
 * @param ca Nomad's CA certificates, in PEM
 * @throws ProblemError if another CA signed a server's certificate
 */
export async function readCertificateExpiries(
  env: Environment,
  servers: readonly { readonly node: string; readonly url: string }[],
  ca: string | undefined,
): Promise<ExpiringItem[]> {
  const gvfx = gvfxInvocation(env.name);
  const { fallback } = env.lease;
  const consul = fallback.enabled && fallback.ca && "pem" in fallback.ca ? fallback.ca.pem : "";
  // Unreadable certificates are omitted here, and the caller reports them.
  const certificates = await Promise.allSettled(servers.map(({ url }) => readServerCertificate(url, ca)));
  const foreign = certificates.findIndex((it) => it.status === "fulfilled" && it.value.foreign);
  if (foreign >= 0) throw foreignCaError(env, servers[foreign].node);
  return [
    ...certificates.flatMap((end, n) =>
      end.status === "fulfilled"
        ? [
            {
              ...certificateExpiry(
                nomadCertificateLabel(servers[n].node),
                end.value.expiry,
                formatCertificateRenewalCommand(env),
              ),
              node: servers[n].node,
              pages: [`measured:CertificateEnds:${servers[n].node}`],
            },
          ]
        : [],
    ),
    ...caBundleExpiry("Nomad's CA certificate", ca ?? "", `${gvfx} rotate ca`),
    ...caBundleExpiry("Consul's CA certificate", consul, "docs/guides/secrets.md#rotate-the-ca-and-tokens"),
  ];
}

export const nomadCertificateLabel = (node: string): string => `Nomad's certificate on ${node}`;

const certificateExpiry = (what: string, at: Date, help: string): ExpiringItem => ({
  what,
  at,
  renewWithin: MIN_CA_LIFETIME,
  help,
});

/** Returns the latest expiry in a CA bundle, which holds several certificates during a rotation. */
function caBundleExpiry(what: string, pem: string, help: string): ExpiringItem[] {
  const ends = parseCertificates(pem).map(({ validTo }) => Date.parse(validTo));
  return ends.length === 0 ? [] : [certificateExpiry(what, new Date(Math.max(...ends)), help)];
}
