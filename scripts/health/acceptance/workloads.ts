/** The requests that `gvfx perf` repeats. All are reads, so they are safe on a live trading system. */
import { Duration } from "../../../contracts/units";
import type { Connection } from "../../systems/connection";
import { resolveAppApiUrls, readApiToken } from "../../data/backfill/backfill-access";
import type { CutoverSide } from "../../systems/sides";
import { frontendAddresses } from "./options";
import type { LatencyTestWorkload } from "./perf";
import { sendAppRequest } from "../../systems/app/request";

const RESPONSE_TIMEOUT = Duration.seconds(15);

/**
 * Returns the performance workloads for the app on the legacy host or on Nomad. Like the app's own performance scripts,
 * they send all requests to one address.
 * @throws Error when a credential is missing
 */
export async function perfWorkloads(connection: Connection, side: CutoverSide): Promise<LatencyTestWorkload[]> {
  const { env } = connection;
  const token = await readApiToken(connection, side);
  const [[api], [frontend]] = [resolveAppApiUrls(connection, side), frontendAddresses(connection, side)];
  const pair = env.markets.crypto[0];
  const get = (id: string, title: string, url: string, bearer?: string): LatencyTestWorkload => ({
    id,
    title,
    async sendRequest(signal) {
      const { status } = await sendAppRequest(url, { side, token: bearer, signal, responseTimeout: RESPONSE_TIMEOUT });
      if (status !== 200) throw new Error(`${url} answered ${status}`);
    },
  });
  return [
    get("api-health", "GET /health", `${api}/health`),
    get(
      "api-candles",
      "GET 500 candles",
      `${api}/bingx/market-data/candles?pair=${encodeURIComponent(pair)}&interval=${env.coverage.intervals[0]}&limit=500`,
      token,
    ),
    get("api-gaps", "GET /ops/gaps/health", `${api}/ops/gaps/health`, token),
    get("api-alerts", "GET /ops/alerts", `${api}/ops/alerts`, token),
    get("frontend-page", "the frontend's first page", `${frontend}/`),
  ];
}
