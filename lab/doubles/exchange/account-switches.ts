/** Switches of the exchange double's account, and the input of the routes that control it. */
import * as z from "zod";
import { TRADING_SYMBOLS } from "./market";

const switchesSchema = z.strictObject({
  mode: z.enum(["hedge", "one-way"]),
  /** Whether to accept the app's orders, which BingX's documents rule out, and to return `orderId` as a string. */
  lenient: z.boolean(),
  /** Whether every key is refused. */
  revoked: z.boolean(),
  /** The keys' IP allowlist. Null allows any address. */
  allowedAddresses: z.array(z.string()).readonly().nullable(),
  /** How far the exchange's clock is ahead. */
  clockOffsetMs: z.int(),
  /** Delay of the reply to an order, which is filled at once. */
  replyDelayMs: z.int().nonnegative(),
  /** Number of the next accepted orders that are filled, but answered with HTTP 504. */
  loseReplies: z.int().nonnegative(),
  /** Number of the next orders that never reach the account. */
  dropOrders: z.int().nonnegative(),
});

const positionSchema = z.strictObject({
  symbol: z.enum(TRADING_SYMBOLS),
  side: z.enum(["long", "short"]),
  size: z.number().nonnegative(),
});

export const accountChangesSchema = switchesSchema.extend({ positions: z.array(positionSchema) }).partial();
export const apiKeySchema = z.strictObject({ apiKey: z.string().min(1), secretKey: z.string().min(1) });

export type AccountBehavior = z.infer<typeof switchesSchema>;
export type AccountChanges = z.infer<typeof accountChangesSchema>;
export type AccountPosition = z.infer<typeof positionSchema>;
export type ApiKey = z.infer<typeof apiKeySchema>;

export const DEFAULT_ACCOUNT_BEHAVIOR: Readonly<AccountBehavior> = {
  mode: "hedge",
  lenient: false,
  revoked: false,
  allowedAddresses: null,
  clockOffsetMs: 0,
  replyDelayMs: 0,
  loseReplies: 0,
  dropOrders: 0,
};
