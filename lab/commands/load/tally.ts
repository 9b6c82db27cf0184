/**
 * Aggregates the request outcomes of a load test. Free of I/O, so that the figures reported for a deploy can be tested.
 */
import { percentile } from "../../../scripts/command/collections";

export type RequestFailureKind = "connection" | "timeout" | "status";

/** The outcome of one request. Times are in milliseconds since the load test began. */
export interface RequestOutcome {
  readonly id: string;
  readonly method: "GET" | "POST";
  /** Scheduled send time. Latency is measured from here, so that it includes the sender's own delay. */
  readonly dueMs: number;
  readonly sentMs: number;
  readonly endMs: number;
  /** Why the request failed; undefined if it succeeded. */
  readonly failure?: { readonly kind: RequestFailureKind; readonly detail: string };
}

export interface RequestCounts {
  readonly sent: number;
  readonly ok: number;
  readonly failed: number;
}

export interface LoadTestResult extends RequestCounts {
  /** ID of the load test, which prefixes every request's `x-request-id`. */
  readonly run: string;
  readonly seconds: number;
  /** Target rate in requests per second. */
  readonly rate: number;
  /**
   * Number of requests sent more than `LATE_SEND_THRESHOLD_MS` behind schedule, which means that the sender could not
   * sustain the rate.
   */
  readonly late: number;
  readonly byMethod: Readonly<Record<"GET" | "POST", RequestCounts>>;
  readonly byKind: Readonly<Record<RequestFailureKind, number>>;
  /**
   * Latency of successful requests in milliseconds, from scheduled send time to response. Undefined if none succeeded.
   */
  readonly latency:
    { readonly p50: number; readonly p95: number; readonly p99: number; readonly max: number } | undefined;
  readonly firstFailures: readonly {
    readonly id: string;
    readonly method: string;
    readonly atSeconds: number;
    readonly kind: RequestFailureKind;
    readonly detail: string;
  }[];
}

/**
 * How far behind schedule a request must be sent to count as late: four send intervals at the usual 200 requests per
 * second. Shorter delays do not distort the load.
 */
export const LATE_SEND_THRESHOLD_MS = 20;
/** Number of failures listed individually; enough to show a pattern. */
const MAX_LISTED_FAILURES = 20;

export class RequestTally {
  private readonly outcomes: RequestOutcome[] = [];

  constructor(
    private readonly run: string,
    private readonly rate: number,
  ) {}

  add(outcome: RequestOutcome): void {
    this.outcomes.push(outcome);
  }

  result(seconds: number): LoadTestResult {
    const all = this.outcomes;
    const failures = all.filter((outcome) => outcome.failure).sort((a, b) => a.dueMs - b.dueMs);
    const latencies = all
      .filter(({ failure }) => !failure)
      .map(({ dueMs, endMs }) => endMs - dueMs)
      .sort((a, b) => a - b);
    const count = (some: readonly RequestOutcome[]): RequestCounts => ({
      sent: some.length,
      ok: some.filter(({ failure }) => !failure).length,
      failed: some.filter(({ failure }) => failure).length,
    });
    const ofKind = (kind: RequestFailureKind): number =>
      failures.filter(({ failure }) => failure?.kind === kind).length;
    return {
      run: this.run,
      seconds,
      rate: this.rate,
      ...count(all),
      late: all.filter(({ dueMs, sentMs }) => sentMs - dueMs > LATE_SEND_THRESHOLD_MS).length,
      byMethod: {
        GET: count(all.filter(({ method }) => method === "GET")),
        POST: count(all.filter(({ method }) => method === "POST")),
      },
      byKind: { connection: ofKind("connection"), timeout: ofKind("timeout"), status: ofKind("status") },
      latency:
        latencies.length === 0
          ? undefined
          : {
              p50: percentile(latencies, 50),
              p95: percentile(latencies, 95),
              p99: percentile(latencies, 99),
              max: latencies[latencies.length - 1],
            },
      firstFailures: failures.slice(0, MAX_LISTED_FAILURES).map(({ id, method, dueMs, failure }) => ({
        id,
        method,
        atSeconds: dueMs / 1_000,
        kind: failure!.kind,
        detail: failure!.detail,
      })),
    };
  }
}

export function formatLoadTestResult(result: LoadTestResult): string {
  const { run, seconds, rate, sent, ok, failed, late, byMethod, byKind, latency, firstFailures } = result;
  const ms = (value: number): string => `${value.toFixed(value < 10 ? 1 : 0)} ms`;
  return [
    `${sent} requests in ${seconds.toFixed(1)} s (${rate}/s requested, ${late} sent late); x-request-id ${run}-1 to ${run}-${sent}`,
    `  ok      ${ok} (GET ${byMethod.GET.ok} of ${byMethod.GET.sent}, POST ${byMethod.POST.ok} of ${byMethod.POST.sent})`,
    `  failed  ${failed} (connection ${byKind.connection}, timeout ${byKind.timeout}, status ${byKind.status})`,
    latency
      ? `  latency p50 ${ms(latency.p50)}, p95 ${ms(latency.p95)}, p99 ${ms(latency.p99)}, max ${ms(latency.max)}`
      : "  latency: no successful response",
    ...firstFailures.map(
      ({ id, method, atSeconds, kind, detail }) =>
        `  failed at ${atSeconds.toFixed(2).padStart(7)} s  ${method.padEnd(4)} ${id}  ${kind}: ${detail}`,
    ),
    ...(failed > firstFailures.length ? [`  and ${failed - firstFailures.length} more`] : []),
  ].join("\n");
}
