/** Reads a gateway's trading state and request counters. */
import { z } from "zod";
import { METRICS_SCRAPE_TARGETS, type GatewayService } from "../../../contracts/services";
import { TRADING_STATE_PATH } from "../../../contracts/trading";
import { Duration } from "../../../contracts/units";
import { parseJson } from "../../command/json";
import { request, requireStatus200 } from "../http";

/** Timeout for a request to a gateway. Short, because HAProxy responds itself, without calling a backend. */
const TIMEOUT = Duration.seconds(2);

const stateSchema = z.object({ trading: z.enum(["halted", "open"]), inFlight: z.number() });
export type GatewayTradingState = z.output<typeof stateSchema>;

/**
 * Returns whether a gateway has halted trading, and its number of requests in flight.
 * @throws Unreachable, or Error if the response is not a gateway's
 */
export async function readGatewayTradingState(address: string): Promise<GatewayTradingState> {
  const { text } = await request(`${address}${TRADING_STATE_PATH}`, {
    connectTimeout: TIMEOUT,
    responseTimeout: TIMEOUT,
  });
  const state = stateSchema.safeParse(parseJson(text));
  if (!state.success) throw new Error("the gateway returned its trading state in an unknown format");
  return state.data;
}

export interface RequestCounts {
  /** Requests sent to the service's allocations. Each counts once, however often it was retried. */
  readonly attempts: number;
  /** Requests whose final response had a 5xx status. */
  readonly failures: number;
}
export type RequestCountsByService = Readonly<Record<GatewayService, RequestCounts>>;

const METRICS_PATH = METRICS_SCRAPE_TARGETS.find(({ name }) => name === "gateway")!.path;
const COUNTER_PATTERN = /^haproxy_backend_http_responses_total\{(.*)\} (\S+)$/gm;

/**
 * Returns counts of the requests that a gateway has sent to Nomad's allocations since it started. Requests that it
 * rejected because trading was halted are not counted.
 * @param address the gateway's listener for the RL service; the gateway serves its own metrics there
 * @throws Unreachable, or Error if the response has no counters
 */
export async function readGatewayRequestCounts(address: string): Promise<RequestCountsByService> {
  const response = await request(`${address}${METRICS_PATH}?scope=backend`, {
    connectTimeout: TIMEOUT,
    responseTimeout: TIMEOUT,
  });
  const counters = [...requireStatus200(response, "the gateway's metrics").text.matchAll(COUNTER_PATTERN)];
  const count = (service: GatewayService): RequestCounts => {
    const own = counters.filter(([, labels]) => new RegExp(`proxy="${service}_(nomad|unchecked)"`).test(labels));
    if (own.length === 0) throw new Error(`the gateway's metrics have no counters of ${service}`);
    const failed = own.filter(([, labels]) => labels.includes('code="5xx"'));
    const sum = (matches: typeof own): number => matches.reduce((total, [, , value]) => total + Number(value), 0);
    return { attempts: sum(own), failures: sum(failed) };
  };
  return { api: count("api"), frontend: count("frontend"), "rl-service": count("rl-service") };
}
