/**
 * A circuit breaker for one process's requests to the exchange. Blocks those that could cause a ban, or would be sent
 * during one. A blocked request gets the exchange's last error for it, or an error that says why it was blocked.
 */
import { describeError } from "../shared/errors";
import { classifyExchangeResponse, type ExchangeFault, type ExchangeRefusal } from "../shared/exchange-faults";
import { MINUTE_MS, toIso } from "./time";

/** BingX bans an endpoint, for all symbols, after as few as five errors in 15 minutes. */
const ERROR_WINDOW_MS = 15 * MINUTE_MS;
const MAX_ERRORS = 4;
/**
 * Once an exchange endpoint has returned this many recent errors, its rejected requests are not retried, to avoid a
 * ban.
 */
const MAX_ERRORS_FOR_RETRY = 2;
/** Backoff after each consecutive rejection by the exchange. The first is short: stale data pauses trading. */
const HOLD_MINUTES = [1, 15, 30, 60];
/** How long `listFaults` still reports an exchange ban or outage after it ends, so that polling can catch up. */
const AFTERMATH_MS = 3 * MINUTE_MS;
const MAX_MESSAGE_LENGTH = 200;
const ALL_ENDPOINTS = "*";

export interface ExchangeReply {
  readonly status: number;
  readonly text: string;
  readonly refusal?: ExchangeRefusal;
}

interface Hold {
  readonly reply: ExchangeReply & { readonly refusal: ExchangeRefusal };
  readonly until: number;
  readonly failures: number;
  readonly symbol?: string;
}

export class ExchangeCircuitBreaker {
  /** Blocks on requests, keyed by scope: all endpoints, an endpoint, a symbol, or one series of an endpoint. */
  private readonly holds = new Map<string, Hold>();
  /** The errors that count towards a ban, by endpoint. */
  private readonly errors = new Map<string, { at: number; refusal: ExchangeRefusal }[]>();
  /** Consecutive failures by endpoint. Two or more count as an outage. */
  private readonly failures = new Map<string, number>();
  private outage = { message: "", at: -Infinity };

  /** Returns an error reply if the request must not be sent now, or undefined if it may be sent. */
  withhold(url: URL): ExchangeReply | undefined {
    const errors = this.listErrors(url.pathname);
    const hold = listScopes(url)
      .flatMap((scope) => this.holds.get(scope) ?? [])
      .find(({ until, symbol }) => Date.now() < until || (symbol && errors.length >= MAX_ERRORS_FOR_RETRY));
    if (hold || errors.length < MAX_ERRORS) return hold?.reply;
    const refusal = describeErrorLimit(errors);
    return { status: 200, text: JSON.stringify({ code: 109429, msg: `gvfx: ${refusal.message}` }), refusal };
  }

  /** Sends a request, and records any ban, refusal or outage that its reply shows. */
  async observe(url: URL, send: () => Promise<Pick<ExchangeReply, "status" | "text">>): Promise<ExchangeReply> {
    const { status, text } = await send().catch((error: unknown) => {
      this.recordFailure(url.pathname, `the exchange is unreachable: ${describeError(error)}`);
      throw error;
    });
    const [now, symbol] = [Date.now(), url.searchParams.get("symbol")];
    const refusal = classifyExchangeResponse(status, text, now);
    const [, endpoint, symbolScope, series] = listScopes(url);
    if (refusal?.kind === "outage") this.recordFailure(endpoint, refusal.message);
    else this.recordSuccess(endpoint);
    if (!refusal) for (const scope of [symbolScope, series]) this.holds.delete(scope);
    if (!refusal || refusal.kind === "outage") return { status, text, refusal };

    const reply = { status, text, refusal };
    if (refusal.until)
      this.holds.set(status === 418 ? ALL_ENDPOINTS : endpoint, { reply, until: refusal.until, failures: 0 });
    else {
      this.errors.set(endpoint, [...this.listErrors(endpoint), { at: now, refusal }]);
      const scope = refusal.kind === "symbol" ? symbolScope : series;
      const failures = (this.holds.get(scope)?.failures ?? 0) + 1;
      const until = now + MINUTE_MS * HOLD_MINUTES[Math.min(failures, HOLD_MINUTES.length) - 1];
      // Never block account requests (those without a symbol), so that a corrected API key takes effect at once.
      if (symbol) this.holds.set(scope, { reply, until, failures, symbol });
    }
    return reply;
  }

  recordFailure(endpoint: string, message: string): void {
    this.failures.set(endpoint, (this.failures.get(endpoint) ?? 0) + 1);
    if (this.failures.get(endpoint)! > 1) this.outage = { message, at: Date.now() };
  }

  recordSuccess(endpoint: string): void {
    this.failures.delete(endpoint);
  }

  /** Returns the exchange's current faults, one for each kind and symbol. */
  listFaults(): ExchangeFault[] {
    const now = Date.now();
    const faults: ExchangeFault[] = [
      ...(now - this.outage.at < AFTERMATH_MS ? [{ kind: "outage", message: this.outage.message } as const] : []),
      ...[...this.holds.values()].flatMap(({ reply: { refusal }, until, symbol }) =>
        refusal.kind === "symbol" || now < until + (symbol ? ERROR_WINDOW_MS : AFTERMATH_MS)
          ? [{ ...refusal, symbol }]
          : [],
      ),
      ...[...this.errors.keys()]
        .map((endpoint) => this.listErrors(endpoint))
        .flatMap((errors) => (errors.length >= MAX_ERRORS ? [describeErrorLimit(errors)] : [])),
    ].map(({ kind, message, symbol }: ExchangeFault) => ({
      kind,
      message: message.slice(0, MAX_MESSAGE_LENGTH),
      symbol,
    }));
    return [...new Map(faults.map((fault) => [`${fault.kind} ${fault.symbol}`, fault])).values()];
  }

  isBanned(): boolean {
    return [...this.holds.values()].some(({ until, symbol }) => !symbol && Date.now() < until);
  }

  private listErrors(endpoint: string): { at: number; refusal: ExchangeRefusal }[] {
    return this.errors.get(endpoint)?.filter(({ at }) => Math.abs(Date.now() - at) <= ERROR_WINDOW_MS) ?? [];
  }
}

function listScopes({ pathname, searchParams: query }: URL): string[] {
  const symbol = `symbol ${query.get("symbol")}`;
  return [ALL_ENDPOINTS, pathname, symbol, `${pathname} ${symbol} ${query.get("interval")}`];
}

function describeErrorLimit(errors: readonly { at: number; refusal: ExchangeRefusal }[]): ExchangeRefusal {
  const { kind, message, rejected } = errors.at(-1)!.refusal;
  const until = toIso(errors.at(-MAX_ERRORS)!.at + ERROR_WINDOW_MS);
  return {
    kind: kind === "symbol" ? "ban" : kind,
    message: `requests are withheld until ${until}, because more errors would cause a ban${kind === "symbol" ? "" : ` (${message})`}`,
    rejected,
  };
}
