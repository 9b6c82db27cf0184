/** The positions of the exchange double's account, and BingX's rules for the orders that change them. */
import type { AccountPosition, AccountBehavior } from "./account-switches";
import { priceAt, TRADING_SYMBOLS } from "./market";
import type { Order } from "./orders";
import { errorEnvelope, type ResponseEnvelope } from "./rest";

type Side = AccountPosition["side"];
type Rules = Pick<AccountBehavior, "mode" | "lenient">;

/** Absorbs the rounding of binary fractions. */
const round = (size: number): number => Number(size.toFixed(9));
const invalid = (reason: string): ResponseEnvelope => errorEnvelope(109400, `Invalid parameters, err:${reason}`);

/** Returns the error for an order that no position could make valid. */
export function checkOrderParameters(order: Order, { mode, lenient }: Rules): ResponseEnvelope | undefined {
  const { symbol, side, positionSide, type, quantity, reduceOnly, clientOrderId } = order;
  if (!/-USD[TC]$/.test(symbol)) return invalid("symbol: This field must end with -USDT or -USDC.");
  if (!TRADING_SYMBOLS.includes(symbol)) return errorEnvelope(109425, `${symbol} not exist`);
  if (side !== "BUY" && side !== "SELL") return invalid("side: This field must be BUY or SELL.");
  if (type !== "MARKET") return invalid("type: The double fills only MARKET orders.");
  if (!(quantity > 0 && quantity < Infinity)) return invalid("quantity: This field must be above 0.");
  if (clientOrderId && clientOrderId.length > 40) return invalid("clientOrderId: At most 40 characters are allowed.");
  if (lenient && positionSide === (side === "BUY" ? "LONG" : "SHORT")) return undefined;
  if (mode === "one-way")
    return ["", "BOTH"].includes(positionSide) ? undefined : invalid("PositionSide must be BOTH in one-way mode.");
  if (!["LONG", "SHORT"].includes(positionSide)) return invalid("PositionSide must be LONG or SHORT in hedge mode.");
  return reduceOnly ? invalid("ReduceOnly is not accepted in hedge mode.") : undefined;
}

export class Positions {
  private held: AccountPosition[] = [];

  list(): AccountPosition[] {
    return this.held.filter(({ size }) => size > 0).map((position) => ({ ...position }));
  }

  replace(positions: readonly AccountPosition[]): void {
    this.held = [];
    for (const { symbol, side, size } of positions) this.add(symbol, side, size);
  }

  /** Applies an order that passed {@link checkOrderParameters}. @returns the error if it closes more than is open */
  fill({ symbol, side, positionSide, quantity, reduceOnly }: Order, { mode }: Rules): ResponseEnvelope | undefined {
    const [opened, closed]: Side[] = side === "BUY" ? ["long", "short"] : ["short", "long"];
    const closable = this.find(symbol, closed)?.size ?? 0;
    const onlyCloses = reduceOnly || positionSide === closed.toUpperCase();
    if (onlyCloses && closable === 0) return errorEnvelope(101205, "No position to close");
    if (onlyCloses && quantity > closable) return errorEnvelope(101290, "The order exceeds the position to close");
    const closing = onlyCloses || mode === "one-way" ? Math.min(quantity, closable) : 0;
    this.add(symbol, closed, -closing);
    this.add(symbol, opened, quantity - closing);
    return undefined;
  }

  /** Returns the rows of `user/positions`. The double keeps no margin or profit, so those values are invented. */
  serialize(onlySymbol: string | null, { mode }: Rules, nowMs: number): object[] {
    return this.list()
      .filter(({ symbol }) => !onlySymbol || symbol === onlySymbol)
      .map(({ symbol, side, size }) => ({
        positionId: `18000000000000${this.held.indexOf(this.find(symbol, side)!) + 10_001}`,
        symbol,
        currency: "USDT",
        positionAmt: String(size),
        availableAmt: String(size),
        positionSide: side.toUpperCase(),
        isolated: false,
        avgPrice: String(priceAt(symbol, nowMs)),
        initialMargin: (size * priceAt(symbol, nowMs)).toFixed(4),
        leverage: 1,
        unrealizedProfit: "0.0000",
        realisedProfit: "0.0000",
        liquidationPrice: 0,
        onlyOnePosition: mode === "one-way",
      }));
  }

  private find(symbol: string, side: Side): AccountPosition | undefined {
    return this.held.find((it) => it.symbol === symbol && it.side === side);
  }

  private add(symbol: string, side: Side, size: number): void {
    const position = this.find(symbol, side);
    if (position) position.size = round(position.size + size);
    else this.held.push({ symbol, side, size: round(size) });
  }
}
