/**
 * Places one order per second, so that a drill can detect two active workers; the app's worker places none. The client
 * order id consists of the job and the current second of the clock that all containers share, so two workers of one job
 * place identical orders, which the exchange double counts as duplicates.
 */
import type { Bingx } from "../bingx";

const PAIR = "BTC-USDT";
const QUANTITY = 0.001;

export class SecondOrders {
  /** Last second of the monotonic clock for which an order was attempted. */
  private last: number;
  private deciding = false;
  failures = 0;

  constructor(
    private readonly bingx: Pick<Bingx, "quote" | "placeOrder">,
    private readonly job: string,
    private readonly monotonic: () => number,
    private readonly wanted: () => Promise<boolean> = async () => true,
  ) {
    this.last = this.second();
  }

  private second(): number {
    return Math.floor(this.monotonic() / 1_000);
  }

  /**
   * Fetches the ticker and places an order if a new second has begun. Call it frequently. A failed order is not
   * retried.
   */
  async step(): Promise<void> {
    const second = this.second();
    if (this.deciding || second === this.last) return;
    this.last = second;
    this.deciding = true;
    try {
      if (!(await this.wanted())) return;
      await this.bingx.quote("/openApi/swap/v2/quote/ticker", PAIR);
      await this.bingx.placeOrder({
        pair: PAIR,
        side: "long",
        quantity: QUANTITY,
        clientOrderId: `worker-${this.job}-${second}`,
      });
    } catch {
      this.failures += 1;
    } finally {
      this.deciding = false;
    }
  }
}
