/**
 * Resolves what the acceptance checks need for a side (legacy or Nomad): its addresses, its API token, and access to
 * its data.
 */
import { setTimeout as pause } from "node:timers/promises";
import { JOBS } from "../../../contracts/services";
import { kvPaths } from "../../../contracts/kv";
import { ingestedPairs } from "../../../contracts/markets";
import { Duration } from "../../../contracts/units";
import { resolveAppApiUrls, readApiToken, createBackfillConnections } from "../../data/backfill/backfill-access";
import { listExchangeFaults, readWorkerMarketDataReport } from "../../data/backfill/worker-report";
import { findWorkersWithoutLease } from "../../systems/legacy/connect";
import { openClientIfCredentialsSet, type Connection } from "../../systems/connection";
import { createCommandHints } from "../../systems/connect";
import { resolveLegacyOrNomadServiceUrls, type CutoverSide } from "../../systems/sides";
import { assessLease, type LeaseStatus } from "../../worker/assess";
import { createWorkerLeaseClients, buildLeaseCommandHints } from "../../worker/lease-access";
import type { WorkerState } from "../../worker/sources";
import { readLease } from "../../worker/read-lease";
import type { ExpectedGoldAndCryptoPageState, GoldAndCryptoCheckOptions } from "./sections";
import type { SmokeOptions } from "./smoke";
import { ConsulCluster } from "../../systems/consul/cluster";

/**
 * Time to wait for a new market data row. The worker writes streamed data every second (the app's
 * BINGX_WS_FLUSH_INTERVAL_MS), and polls other feeds once a minute.
 */
const NEW_ROW_WAIT = Duration.seconds(15);

/**
 * Builds the options of the smoke checks for a side.
 * @throws Error when a credential is missing
 */
export async function resolveSmokeOptions(
  connection: Connection,
  side: CutoverSide,
  signal?: AbortSignal,
): Promise<SmokeOptions> {
  const { env } = connection;
  const [convex, token] = await Promise.all([resolveConvexSide(connection, side), readApiToken(connection, side)]);
  const { data } = createBackfillConnections(connection, convex, signal);
  const lease = async () =>
    assessLease(
      await readLease(createWorkerLeaseClients(connection).sources, () => findWorkersWithoutLease(connection)),
      buildLeaseCommandHints(env),
    );
  return {
    side,
    apis: resolveAppApiUrls(connection, side),
    frontends: frontendAddresses(connection, side),
    rlServices: rlServiceAddresses(connection, side),
    token,
    pairs: ingestedPairs(env.markets),
    data,
    maxSilence: env.coverage.maxSilence,
    interval: env.coverage.intervals[0],
    apart: NEW_ROW_WAIT,
    workerRuns: async () => {
      const { verdict } = await lease();
      // The legacy worker holds no lease, but counts as running if it writes to the Convex database being checked, as
      // it does once the data has been migrated.
      return (
        verdict === "held" || (verdict === "unleased" && (await resolveConvexSide(connection, "legacy")) === convex)
      );
    },
    ...(openClientIfCredentialsSet(() => createWorkerLeaseClients(connection)) && {
      twoWorkers: async () => describeDuplicateWorkers(await lease()),
    }),
    ...(env.egress &&
      side === "nomad" &&
      openClientIfCredentialsSet(() => createWorkerLeaseClients(connection)) && {
        publicAddress: async () => {
          const { workers } = await readLease(createWorkerLeaseClients(connection).sources);
          if ("problem" in workers) throw new Error(workers.problem);
          const runs = workers.flatMap((worker) => ("state" in worker ? [worker.state] : []));
          return selectWorkerPublicAddress(runs);
        },
      }),
    ...(side === "nomad" && {
      exchangeFaults: async () => listExchangeFaults(await readWorkerMarketDataReport(connection, signal)),
    }),
    wait: async (time, ended) => {
      await pause(time.milliseconds, undefined, { signal: ended });
    },
    commands: {
      why: createCommandHints(env).status,
      log: side === "nomad" ? createCommandHints(env).log(JOBS.worker) : "on the legacy host",
      lease: buildLeaseCommandHints(env).status,
    },
  };
}

/**
 * Describes the running workers if there are two.
 * @throws Error if the legacy host could not be checked, because its worker takes no lease and so could run undetected
 */
export function describeDuplicateWorkers({ verdict, runs, seen: { unleased } }: LeaseStatus): string | undefined {
  if (unleased && "problem" in unleased) throw new Error(`the legacy host could not be checked: ${unleased.problem}`);
  return verdict === "two" ? runs : undefined;
}

/**
 * Returns whose Convex database, the legacy host's or the Nomad cluster's, the app on `side` writes to. The legacy app
 * uses the cluster's once Consul records a successful data migration, and is assumed to use its own if that record
 * cannot be read.
 */
async function resolveConvexSide(connection: Connection, side: CutoverSide): Promise<CutoverSide> {
  if (side === "nomad") return side;
  const moved = async (): Promise<boolean> => {
    const { addresses, token, transport } = connection.consul();
    const key = `${kvPaths(connection.env.nomad.namespace).evidence}/data-move`;
    return (await new ConsulCluster(addresses, token, transport).read(key))?.value === "pass";
  };
  return (await moved().catch(() => false)) ? "nomad" : side;
}

/**
 * Builds the options of the section checks.
 * @throws Error when a credential is missing
 */
export async function resolveGoldAndCryptoCheckOptions(
  connection: Connection,
  expected: ExpectedGoldAndCryptoPageState,
): Promise<GoldAndCryptoCheckOptions> {
  return {
    expected,
    frontends: frontendAddresses(connection, "nomad"),
    apis: resolveAppApiUrls(connection, "nomad"),
    token: await readApiToken(connection, "nomad"),
    catalog: connection.env.markets,
    ingested: connection.env.markets.bingxOverride,
    interval: connection.env.coverage.intervals[0],
  };
}

/**
 * Returns a side's frontend URLs: for Nomad, one per app node's gateway.
 * @throws Error when none can be reached
 */
export function frontendAddresses(connection: Connection, side: CutoverSide): string[] {
  const { env } = connection;
  return resolveLegacyOrNomadServiceUrls(connection, side, {
    what: "the frontend",
    nomad: env.ports.frontend,
    legacy: env.legacy.ports.frontend,
  });
}

/** Returns a side's RL service URLs: for Nomad, one per app node's gateway. */
export function rlServiceAddresses(connection: Connection, side: CutoverSide): string[] {
  const { env } = connection;
  return resolveLegacyOrNomadServiceUrls(connection, side, {
    what: "the RL service",
    nomad: env.ports.rlService,
    legacy: env.legacy.ports.rlService,
  });
}

/**
 * Returns the public IP address that the running worker reports, or else that of the first worker allocation. While the
 * worker still runs on the legacy host, Nomad's allocation is in standby but has already looked up its address.
 */
export function selectWorkerPublicAddress(states: readonly WorkerState[]): WorkerState["publicAddress"] {
  return (states.find(({ childPid }) => childPid !== null) ?? states.at(0))?.publicAddress;
}
