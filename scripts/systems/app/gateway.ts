/** Reads a gateway's trading state. */
import { z } from "zod";
import { TRADING_STATE_PATH } from "../../../contracts/trading";
import { Duration } from "../../../contracts/units";
import { parseJson } from "../../command/json";
import { request } from "../http";

/** Timeout for reading a gateway's trading state. Short, because HAProxy responds itself, without calling a backend. */
const TIMEOUT = Duration.seconds(2);

const stateSchema = z.object({ trading: z.enum(["halted", "open"]), inFlight: z.number() });
export type GatewayTradingState = z.output<typeof stateSchema>;

/**
 * Returns whether a gateway has halted trading, and its number of requests in flight.
 * @throws Unreachable, or Error if the gateway predates trading halts
 */
export async function readGatewayTradingState(address: string): Promise<GatewayTradingState> {
  const { text } = await request(`${address}${TRADING_STATE_PATH}`, {
    connectTimeout: TIMEOUT,
    responseTimeout: TIMEOUT,
  });
  const state = stateSchema.safeParse(parseJson(text));
  if (!state.success) throw new Error("it is from a release without halts; deploy all stacks");
  return state.data;
}
