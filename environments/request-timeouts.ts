/** Derives the gateway's timeouts from the app's, so that the gateway never ends a call that the app still waits for. */
import { LONGEST_REQUEST_DURATION, DEFAULT_GATEWAY_TIMEOUT } from "../contracts/http";
import { MAX_KILL_TIMEOUT } from "../contracts/singleton";
import { Duration } from "../contracts/units";
import type { Environment } from "./schema";

export interface RequestTimeouts {
  readonly ordinary: Duration;
  /** Timeout of the routes in `LONG_ROUTES`. */
  readonly long: Duration;
  /** How long a stopping task waits for its requests. */
  readonly drain: Duration;
}

/** Margin by which the gateway's timeout exceeds the frontend proxy's. The proxy's error is the more useful one. */
const PROXY_MARGIN_MS = 5_000;
/** Longest connection drain: Nomad's maximum kill timeout, less a minute for the gateway to exit. */
const MAX_DRAIN_MS = MAX_KILL_TIMEOUT.milliseconds - 60_000;
/** HAProxy rejects a timeout above 24.8 days. */
const MAX_TIMEOUT_MS = Duration.days(24).milliseconds;

export function requestTimeouts({ tuning: { api, worker, frontend } }: Pick<Environment, "tuning">): RequestTimeouts {
  const proxy = Number(frontend.BACKEND_PROXY_TIMEOUT_MS ?? frontend.API_PROXY_TIMEOUT_MS ?? 0);
  const ordinary = Math.max(DEFAULT_GATEWAY_TIMEOUT.milliseconds, proxy + PROXY_MARGIN_MS);
  const training = [api, worker].map((settings) => Number(settings.RL_SERVICE_TIMEOUT_MS ?? 0));
  const long = Math.max(LONGEST_REQUEST_DURATION.milliseconds, ordinary, ...training);
  return {
    ordinary: Duration.ms(Math.min(ordinary, MAX_TIMEOUT_MS)),
    long: Duration.ms(Math.min(long, MAX_TIMEOUT_MS)),
    drain: Duration.ms(Math.min(long, MAX_DRAIN_MS)),
  };
}
