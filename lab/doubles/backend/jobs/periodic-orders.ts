/**
 * Places one order per second, so that a drill can detect two active workers; the app's worker places none. The client
 * order id consists of the Nomad job's name and the current second of the clock that all containers share, so two
 * workers of one job place identical orders, which the exchange double counts as duplicates. They are test orders,
 * because a position without a trade would be a difference between the books.
 */
import type { BingxClient } from "../bingx";

const ORDER_PAIR = "BTC-USDT";
const ORDER_QUANTITY = 0.001;

export class PeriodicOrderPlacer {
  /** Last second of the monotonic clock for which an order was attempted. */
  private lastAttemptedSecond: number;
  private placing = false;
  failures = 0;

  constructor(
    private readonly bingx: Pick<BingxClient, "quote" | "testOrder">,
    private readonly job: string,
    private readonly monotonic: () => number,
    private readonly isEnabled: () => Promise<boolean> = async () => true,
  ) {
    this.lastAttemptedSecond = this.currentSecond();
  }

  private currentSecond(): number {
    return Math.floor(this.monotonic() / 1_000);
  }

  /**
   * Fetches the ticker and places an order if a new second has begun. Call it frequently. A failed order is not
   * retried.
   */
  async step(): Promise<void> {
    const second = this.currentSecond();
    if (this.placing || second === this.lastAttemptedSecond) return;
    this.lastAttemptedSecond = second;
    this.placing = true;
    try {
      if (!(await this.isEnabled())) return;
      await this.bingx.quote("/openApi/swap/v2/quote/ticker", ORDER_PAIR);
      await this.bingx.testOrder({
        pair: ORDER_PAIR,
        side: "long",
        quantity: ORDER_QUANTITY,
        clientOrderId: `worker-${this.job}-${second}`,
      });
    } catch {
      this.failures += 1;
    } finally {
      this.placing = false;
    }
  }
}
