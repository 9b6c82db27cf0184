/**
 * The parts of the app's HTTP contract that the gateway needs: which routes are slow. All other routes respond within
 * the ordinary timeout.
 */
import { API_WRITES, FRONTEND_WRITES, RL_SERVICE_WRITES, type WriteRoute } from "./http-writes";
import { Duration } from "./units";
import type { GatewayService } from "./services";

/**
 * Gateway timeout for ordinary calls. Slightly longer than the 45 s timeout of the frontend's proxy
 * (BACKEND_PROXY_TIMEOUT_MS).
 */
export const DEFAULT_GATEWAY_TIMEOUT = Duration.seconds(50);

/** Duration of the app's longest HTTP call, a training run. Connection draining lasts equally long. */
export const LONGEST_REQUEST_DURATION = Duration.minutes(20);

/**
 * HTTP methods that change nothing, and are therefore safe to retry (RFC 9110, 9.2.1). Other requests are sent only
 * once, because a replayed order would trade twice.
 */
export const SAFE_METHODS = ["GET", "HEAD", "OPTIONS"] as const;

/**
 * Path of the backfill route, which loads market data and affects no orders. It is the only state-changing route for
 * which a request header may tell the gateway to route to the legacy host or to Nomad.
 */
export const BACKFILL_PATH = "/ingestion/bingx/backfill";

/** Path prefix under which the frontend forwards requests to the API. */
export const FRONTEND_PROXY_PREFIX = "/api/backend";

/**
 * Request header that disables the gateway's retries. The health checks during a release send it, because retries would
 * hide failures.
 */
export const NO_RETRY_HEADER = "x-gvfx-no-retry";

/**
 * The state-changing routes of each service. Routes with `long` get the long gateway timeout. The frontend lists no
 * routes: its proxy (/api/backend/) ends every call after 45 s, and its other routes only read.
 */
export const WRITE_ROUTES_BY_SERVICE: Readonly<Record<GatewayService, readonly WriteRoute[]>> = {
  frontend: FRONTEND_WRITES,
  api: API_WRITES,
  "rl-service": RL_SERVICE_WRITES,
};

export interface LongRoute {
  readonly service: GatewayService;
  /**
   * HTTP method that gets the long timeout. Other methods on the route's path, such as GET, get the ordinary timeout.
   */
  readonly method: WriteRoute["method"];
  /** Anchored regular expression on the path. */
  readonly path: string;
  readonly timeout: Duration;
  readonly why: string;
}

/** Routes for which the gateway uses a longer timeout. */
export const LONG_ROUTES: readonly LongRoute[] = (Object.keys(WRITE_ROUTES_BY_SERVICE) as GatewayService[]).flatMap(
  (service) =>
    WRITE_ROUTES_BY_SERVICE[service].flatMap(({ method, path, long }) =>
      long
        ? [
            {
              service,
              method,
              path: `^${path.replaceAll(/:[A-Za-z]+/g, "[^/]+")}$`,
              timeout: LONGEST_REQUEST_DURATION,
              why: long,
            },
          ]
        : [],
    ),
);
