/**
 * Counts requests, to detect those that the gateway sent twice. Every mutating request with an x-request-id is also
 * reported to the exchange double, which sums over all API instances and outlives them.
 */
import { RequestIdCounter, RequestCounts, type RequestIdReport } from "../../exchange/request-counts";

const SAFE_METHODS = new Set(["GET", "HEAD", "OPTIONS"]);
/**
 * Timeout for reporting a request id to the exchange double. It is short, because that double is nearby and the API
 * request waits for the report.
 */
const REPORT_TIMEOUT_MS = 2_000;

export class RequestTracker {
  private readonly requests = new RequestCounts();
  private readonly ids = new RequestIdCounter();
  private unreported = 0;

  constructor(
    private readonly exchangeUrl: string,
    private readonly instance: string,
    private readonly fetcher: typeof fetch,
  ) {}

  /** Records a request before it is handled. */
  async add(method: string, path: string, requestId: string | null, nowMs: number): Promise<void> {
    this.requests.add(method, path);
    if (requestId && !SAFE_METHODS.has(method)) await this.count(requestId, nowMs);
  }

  /**
   * Counts a request id locally and reports it to the exchange double.
   * @returns how often the id was seen by this process and by all instances (null if the report failed)
   */
  async count(id: string, nowMs: number): Promise<{ readonly here: number; readonly everywhere: number | null }> {
    const here = this.ids.add(id, this.instance, nowMs);
    try {
      const response = await this.fetcher(`${this.exchangeUrl}/lab/echo`, {
        method: "POST",
        headers: { "content-type": "application/json" },
        body: JSON.stringify({ id, reporter: this.instance }),
        signal: AbortSignal.timeout(REPORT_TIMEOUT_MS),
      });
      const { count } = (await response.json()) as { count?: number };
      if (typeof count !== "number")
        throw new Error("the exchange double's response has no count of how often this request was received");
      return { here, everywhere: count };
    } catch {
      this.unreported += 1;
      return { here, everywhere: null };
    }
  }

  report(prefix: string): {
    instance: string;
    requests: Record<string, number>;
    ids: RequestIdReport;
    unreported: number;
  } {
    return {
      instance: this.instance,
      requests: this.requests.report(),
      ids: this.ids.report(prefix),
      unreported: this.unreported,
    };
  }
}
