/** Reads the account's open positions from the exchange. */
import type { ExchangeAccount, Position } from "../../contracts/positions";
import type { ExchangeClient, ExchangeApiCredentials } from "./exchange-client";

const POSITIONS_PATH = "/openApi/swap/v2/user/positions";
const MODE_PATH = "/openApi/swap/v1/positionSide/dual";

export class ExchangeAccountReader {
  /** @param recvWindow the clock skew allowed for the app's orders, so that a wrong clock fails these reads too */
  constructor(
    private readonly client: Pick<ExchangeClient, "get">,
    private readonly key: ExchangeApiCredentials,
    private readonly recvWindow: string,
  ) {}

  /**
   * Reads the open positions.
   * @param withMode Whether to also read the position mode (one-way or hedge). That costs a request, and matters only
   *   if the app holds both sides of a symbol.
   */
  async read(withMode: boolean): Promise<ExchangeAccount> {
    const get = (path: string): Promise<unknown> => this.client.get(path, { recvWindow: this.recvWindow }, this.key);
    const mode = withMode ? ((await get(MODE_PATH)) as { dualSidePosition?: unknown } | null) : null;
    const rows = await get(POSITIONS_PATH);
    if (!Array.isArray(rows)) throw new Error("the exchange's response contains no list of positions");
    return {
      positions: rows.map(parsePosition).filter(({ size }) => size > 0),
      isOneWay: String(mode?.dualSidePosition) === "false",
    };
  }
}

function parsePosition(row: { symbol?: unknown; positionSide?: unknown; positionAmt?: unknown } | null): Position {
  const { symbol, positionSide, positionAmt } = row ?? {};
  const amount = Number.parseFloat(String(positionAmt));
  const side = ({ LONG: "long", SHORT: "short", BOTH: amount < 0 ? "short" : "long" } as const)[String(positionSide)];
  if (typeof symbol !== "string" || !side || !Number.isFinite(amount))
    throw new Error("the exchange's positions have an unknown format");
  return { symbol, side, size: Math.abs(amount) };
}
