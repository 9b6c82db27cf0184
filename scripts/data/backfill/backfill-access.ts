/** How the operator's machine gets at a side's api and Convex for a backfill and its proof. */
import { inPostgres, STORE_SWITCHES } from "../../../contracts/app-store";
import { entriesFor } from "../../../contracts/env";
import { allPairs } from "../../../contracts/markets";
import { ProblemError } from "../../../contracts/problem";
import { Duration } from "../../../contracts/units";
import type { Environment } from "../../../environments/schema";
import type { Connection } from "../../systems/connection";
import { resolveSideUrls, type Side } from "../../systems/sides";
import { readSecretValue } from "../../systems/secrets";
import { convexAccess } from "../../systems/convex/access";
import { appApi, type AppApi } from "../../systems/app/ingestion";
import { requestApp } from "../../systems/app/request";
import { appDatabase } from "./app-database";
import { convexCalls } from "../../systems/convex/queries";
import { convexMarketData } from "./convex-market-data";
import { withResolvedPairs, type MarketData } from "./market-data";
import { postgresMarketData } from "./postgres-market-data";

const TOKEN = "API_TOKEN";
/** /health is answered from memory. */
const HEALTH_TIMEOUT = Duration.seconds(5);

export interface BackfillAccess {
  /** @throws Error when no api answers, or the token is missing */
  api(): Promise<AppApi>;
  readonly data: MarketData;
}

/** @throws Error when the lab is not up, or does not publish a port that is needed */
export function backfillAccess(connection: Connection, side: Side, signal?: AbortSignal): BackfillAccess {
  const { markets, tuning } = connection.env;
  const convex = convexAccess(connection, side);
  const inConvex = convexMarketData(convexCalls(convex.address, signal), () => convex.adminKey());
  const pairs = markets.bingxOverride ?? allPairs(markets);
  const stored = inPostgres(tuning.worker, STORE_SWITCHES.marketData)
    ? postgresMarketData(appDatabase(connection, side, signal), pairs, inConvex)
    : inConvex;
  return {
    data: withResolvedPairs(stored, pairs),
    api: async () => {
      const token = await apiToken(connection, side);
      return appApi(await answering(apiAddresses(connection, side), side, signal), token, side);
    },
  };
}

/** Where a side's api may be asked: for Nomad the gateway of either app node. @throws Error when a lab publishes none */
export function apiAddresses(connection: Connection, side: Side): string[] {
  const { env } = connection;
  return resolveSideUrls(connection, side, {
    what: "the app's api",
    nomad: env.ports.api,
    legacy: env.legacy.ports.api,
  });
}

async function answering(addresses: readonly string[], side: Side, signal: AbortSignal | undefined): Promise<string> {
  const failures: string[] = [];
  for (const address of addresses) {
    try {
      const { status } = await requestApp(`${address}/health`, {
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
      `Start it (for Nomad: deploy app, and look at the gateway of each node), or choose the other side with --side`,
  );
}

/** An app that is given no API_TOKEN takes every call: legacy may run so. */
export async function apiToken(connection: Connection, side: Side): Promise<string | undefined> {
  return side === "legacy" ? connection.variables[TOKEN]?.trim() || undefined : readSecretValue(connection, TOKEN);
}

/** How long the app lets an ingest be before it takes it for dead: as it is deployed, or the app's default. */
export function runTimeout(env: Environment): Duration {
  const key = "INGESTION_RUN_TIMEOUT_MIN";
  const minutes = Number(env.tuning.api[key] ?? entriesFor("api").find((entry) => entry.key === key)?.default ?? "30");
  return Duration.minutes(minutes);
}
