/** Client for a gateway's own state. */
import { z } from "zod";
import { TRADING_STATE_PATH } from "../../../contracts/trading";
import { Duration } from "../../../contracts/units";
import { parseJson } from "../../command/json";
import { request } from "../http";

/** HAProxy answers without a backend. */
const TIMEOUT = Duration.seconds(2);

const stateSchema = z.object({ trading: z.enum(["halted", "open"]), inFlight: z.number() });
export type GatewayTrading = z.output<typeof stateSchema>;

/** @throws Unreachable, or Error for the gateway of an earlier release */
export async function readGatewayTrading(address: string): Promise<GatewayTrading> {
  const { text } = await request(`${address}${TRADING_STATE_PATH}`, {
    connectTimeout: TIMEOUT,
    responseTimeout: TIMEOUT,
  });
  const state = stateSchema.safeParse(parseJson(text));
  if (!state.success) throw new Error("it is from a release without halts; deploy all stacks");
  return state.data;
}
