/** Connects the operator's machine to the app's API and market data, for a backfill or a coverage check. */
import { isStoredInPostgres, POSTGRES_STORAGE_FLAGS } from "../../../contracts/app-store";
import { listServiceEnvEntries } from "../../../contracts/env";
import { ingestedPairs } from "../../../contracts/markets";
import { ProblemError } from "../../../contracts/problem";
import { Duration } from "../../../contracts/units";
import type { Environment } from "../../../environments/schema";
import type { Connection } from "../../systems/connection";
import { resolveLegacyOrNomadServiceUrls, type CutoverSide } from "../../systems/sides";
import { readSecretValue } from "../../systems/secrets";
import { createConvexAccess } from "../../systems/convex/access";
import { createIngestionClient, type IngestionClient } from "../../systems/app/ingestion";
import { sendAppRequest } from "../../systems/app/request";
import { connectToMarketDataDatabase } from "./app-database";
import { createConvexQueryClient } from "../../systems/convex/queries";
import { createConvexMarketDataReader } from "./convex-market-data";
import { withPairAliasesResolved, type MarketDataReader } from "./market-data";
import { createPostgresMarketDataReader } from "./postgres-market-data";
import { readWorkerMarketDataReport, type MarketDataReportOrError } from "./worker-report";

const API_TOKEN_VARIABLE = "API_TOKEN";
/** Timeout for the API's health check. It is short, because the app serves /health from memory. */
const HEALTH_TIMEOUT = Duration.seconds(5);

export interface BackfillConnections {
  /**
   * Returns a client for the first healthy API address.
   * @throws Error if no API responds, or the token is missing
   */
  api(): Promise<IngestionClient>;
  readonly data: MarketDataReader;
  /**
   * Reads the Nomad worker's market data report, which lists the periods for which the exchange has no candles.
   * Undefined for the legacy host, whose worker has no report.
   */
  readonly readWorkerReport?: () => Promise<MarketDataReportOrError>;
}

/**
 * Creates the API and market data clients for the legacy host or for Nomad.
 * @throws Error if this machine has no way to a required port
 */
export function createBackfillConnections(
  connection: Connection,
  side: CutoverSide,
  signal?: AbortSignal,
): BackfillConnections {
  const { markets, tuning } = connection.env;
  const convex = createConvexAccess(connection, side);
  const inConvex = createConvexMarketDataReader(createConvexQueryClient(convex.address, signal), () =>
    convex.adminKey(),
  );
  const pairs = ingestedPairs(markets);
  const stored = isStoredInPostgres(tuning.worker, POSTGRES_STORAGE_FLAGS.marketData)
    ? createPostgresMarketDataReader(connectToMarketDataDatabase(connection, side, signal), pairs, inConvex)
    : inConvex;
  return {
    data: withPairAliasesResolved(stored, pairs),
    ...(side === "nomad" && { readWorkerReport: () => readWorkerMarketDataReport(connection, signal) }),
    api: async () => {
      const token = await readApiToken(connection, side);
      return createIngestionClient(
        await findHealthyAddress(resolveAppApiUrls(connection, side), side, signal),
        token,
        side,
      );
    },
  };
}

/**
 * Returns the URLs of the app's API. On Nomad, these are the gateways of both app nodes.
 * @throws Error if this machine has no way to the API's port
 */
export function resolveAppApiUrls(connection: Connection, side: CutoverSide): string[] {
  const { env } = connection;
  return resolveLegacyOrNomadServiceUrls(connection, side, {
    what: "the app's api",
    nomad: env.ports.api,
    legacy: env.legacy.ports.api,
  });
}

async function findHealthyAddress(
  addresses: readonly string[],
  side: CutoverSide,
  signal: AbortSignal | undefined,
): Promise<string> {
  const failures: string[] = [];
  for (const address of addresses) {
    try {
      const { status } = await sendAppRequest(`${address}/health`, {
        side,
        connectTimeout: HEALTH_TIMEOUT,
        responseTimeout: HEALTH_TIMEOUT,
        signal,
      });
      if (status === 200) return address;
      failures.push(`${address} answered ${status}`);
    } catch (error) {
      signal?.throwIfAborted();
      failures.push((error as Error).message);
    }
  }
  throw new ProblemError(
    "no-api-answers",
    { failures },
    `the app's API is unreachable, so nothing was ingested: ${failures.join("; ")}. ` +
      `Start it (for Nomad: deploy the app stack, and check each node's gateway), or switch between legacy and nomad with --side`,
  );
}

/** Returns the app's API_TOKEN. The legacy host may run without one, and then accepts every request. */
export async function readApiToken(connection: Connection, side: CutoverSide): Promise<string | undefined> {
  return side === "legacy"
    ? connection.variables[API_TOKEN_VARIABLE]?.trim() || undefined
    : readSecretValue(connection, API_TOKEN_VARIABLE);
}

/** Returns the app's timeout for an unfinished ingestion run: the deployed setting, or the app's default. */
export function resolveIngestionRunTimeout(env: Environment): Duration {
  const key = "INGESTION_RUN_TIMEOUT_MIN";
  const minutes = Number(
    env.tuning.api[key] ?? listServiceEnvEntries("api").find((entry) => entry.key === key)?.default ?? "30",
  );
  return Duration.minutes(minutes);
}
