/**
 * Reads the open positions that the app and the exchange each report. It asks the app's API on Nomad, so that the
 * exchange's API key never leaves that task.
 */
import { z } from "zod";
import {
  APP_TRADING_STATE_SQL,
  POSITIONS_PATH,
  type AppTradingState,
  type PositionsReading,
  type ReadFailure,
} from "../../../contracts/positions";
import { errorMessage } from "../../command/format";
import type { Connection } from "../connection";
import { connectToLegacyDatabase } from "../legacy/connect";
import { createAppApiReader } from "./reader";

const LEGACY_TIMEOUT_MS = 15_000;

const positionSchema = z.object({ symbol: z.string(), side: z.enum(["long", "short"]), size: z.number() });
const failureSchema = z.object({ error: z.string(), rejected: z.enum(["key", "address", "clock"]).optional() });
const booksSchema: z.ZodType<AppTradingState> = z.object({
  isLive: z.boolean(),
  positions: z.array(positionSchema),
  orders: z.array(
    positionSchema.extend({
      tradeId: z.string(),
      kind: z.enum(["entry", "exit"]),
      clientOrderId: z.string().nullable(),
      ageMs: z.number(),
    }),
  ),
});
const readingSchema: z.ZodType<PositionsReading> = z.discriminatedUnion("hasKey", [
  z.object({ hasKey: z.literal(false) }),
  z.object({
    hasKey: z.literal(true),
    at: z.number(),
    exchange: z.union([z.object({ positions: z.array(positionSchema), isOneWay: z.boolean() }), failureSchema]),
    app: z.union([z.tuple([booksSchema, booksSchema]), failureSchema]),
  }),
]);

/** Returns the app's and the exchange's open positions. @throws Error if no replica of the app's API answers */
export async function readPositions(connection: Connection): Promise<PositionsReading> {
  const read = createAppApiReader(connection, "nomad");
  const { data } = readingSchema.safeParse(await read(POSITIONS_PATH));
  if (!data) throw new Error("the app's API returned the open positions in an unknown format");
  return data;
}

/**
 * Like {@link readPositions}, but reads the app's positions and orders from legacy's Postgres, which holds the trades
 * until the data move.
 */
export async function readPositionsUsingLegacyDatabase(connection: Connection): Promise<PositionsReading> {
  const readBooks = async (): Promise<AppTradingState> => {
    const database = connectToLegacyDatabase(connection, AbortSignal.timeout(LEGACY_TIMEOUT_MS));
    return booksSchema.parse(JSON.parse((await database.query(`${APP_TRADING_STATE_SQL};`)).join("")));
  };
  const toFailure = (error: unknown): ReadFailure => ({ error: errorMessage(error).split("\n")[0] });
  const before = await readBooks().catch(toFailure);
  const reading = await readPositions(connection);
  if (!reading.hasKey) return reading;
  if ("error" in before) return { ...reading, app: before };
  return { ...reading, app: await readBooks().then((after) => [before, after] as const, toFailure) };
}
