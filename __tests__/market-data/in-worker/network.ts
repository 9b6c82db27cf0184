/** Replaces `fetch` and `WebSocket` with calls to the doubles in this process, and refuses every other address. */
import { Socket } from "node:net";
import { gzipSync } from "node:zlib";
import { ExchangeDouble } from "../../../lab/doubles/exchange/app";
import { StreamSession } from "../../../lab/doubles/exchange/stream-session";
import { handleRequest as requestRlService, type RlService } from "../../../lab/doubles/rl-service/app";
import type { RlServiceSettings } from "../../../lab/doubles/rl-service/settings";
import type { ConvexDouble } from "./convex-double";
import { CONVEX_URL, EXCHANGE_URL, RL_SERVICE_URL, STREAM_URL, type ExchangeRequest } from "./plan";

const CONNECT_MS = 300;
const RL_SERVICE: RlService = {
  settings: { strictModelInference: true } as RlServiceSettings,
  uptimeMs: () => Infinity,
  sleep: async () => undefined,
  responseCounts: new Map(),
};

/** The RL service's double follows signals, so this gives it one: the direction of the last candle. */
async function inferFromLastCandle(request: Request): Promise<Response> {
  if (!request.url.endsWith("/inference")) return requestRlService(request, RL_SERVICE);
  const body = (await request.json()) as { market: { candles: { open: number; close: number; timestamp: string }[] } };
  const { open, close, timestamp } = body.market.candles.at(-1)!;
  const signals = [{ source: "news", timestamp, score: close < open ? -1 : 1 }];
  const signalled = new Request(request.url, { method: "POST", body: JSON.stringify({ ...body, signals }) });
  const answer = (await (await requestRlService(signalled, RL_SERVICE)).json()) as { features: object };
  // The real service also returns these, and a live run requires them. Their values are placeholders.
  const required = { last_price: close, sma_20: close, ema_21: close, rsi_14: 50, atr_14: 0 };
  return Response.json({ ...answer, features: { ...answer.features, ...required } });
}

export class SimulatedNetwork {
  readonly exchange = new ExchangeDouble(() => []);
  readonly requests: ExchangeRequest[] = [];
  readonly refused = new Set<string>();
  /** Further servers, by origin. */
  readonly servers = new Map([[RL_SERVICE_URL, inferFromLastCandle]]);

  /** @param frameMs Time between the frames of each topic. */
  constructor(
    private readonly convex: ConvexDouble,
    private readonly frameMs: number,
  ) {}

  /** @param onStream Called when the worker opens a stream. */
  install(onStream: () => void): void {
    const fetch = (input: string | URL | Request, init?: RequestInit): Promise<Response> => this.fetch(input, init);
    Object.assign(globalThis, { fetch, WebSocket: this.createWebSocketClass(onStream) });

    // Only the Postgres driver may open a socket.
    const { connect } = Socket.prototype;
    const { hostname, port } = new URL(process.env.TIMESCALE_URL!);
    const refuse = (address: string): never => this.refuse(address);
    Socket.prototype.connect = function (this: Socket, ...args: unknown[]): Socket {
      if (args[0] !== Number(port) || args[1] !== hostname) refuse(`socket ${JSON.stringify(args[0])}`);
      return Reflect.apply(connect, this, args);
    };
  }

  private refuse(address: string): never {
    this.refused.add(address);
    throw new Error(`the worker tried to reach ${address}, which is no double. Fix: set its address in simulation.ts`);
  }

  private async fetch(input: string | URL | Request, init?: RequestInit): Promise<Response> {
    const url = new URL(input instanceof Request ? input.url : input);
    if (url.origin === CONVEX_URL) return this.convex.answer(String(init?.body));
    const request = new Request(url, { method: init?.method, headers: init?.headers, body: init?.body });
    if (url.origin !== EXCHANGE_URL) return (this.servers.get(url.origin) ?? this.refuse(url.origin))(request);
    const [at, endpoint] = [Date.now(), url.pathname.split("/").at(-1)!];
    const record: ExchangeRequest = { at, endpoint, symbol: url.searchParams.get("symbol") };
    this.requests.push(record);
    const response = await this.exchange.handle(request, "127.0.0.1", at);
    const text = await response.text();
    const code = Number(/^\{"code":(\d+)/.exec(text)?.[1] ?? response.status);
    if (code !== 0) Object.assign(record, { code });
    return new Response(text, response);
  }

  private createWebSocketClass(onStream: () => void): new (url: string) => EventTarget {
    const { exchange, frameMs } = this;
    const refuse = (address: string): never => this.refuse(address);
    return class extends EventTarget {
      private readonly session = new StreamSession(exchange, (text) => this.deliver(text), Date.now());
      private readonly timer = setInterval(
        () => (exchange.behavior.streamDown ? this.drop() : this.session.publish(Date.now())),
        frameMs,
      );

      constructor(url: string) {
        super();
        if (url !== STREAM_URL) refuse(url);
        setTimeout(
          () => (exchange.behavior.streamDown ? this.drop() : this.dispatchEvent(new Event("open"))),
          CONNECT_MS,
        );
        onStream();
      }

      send(text: string): void {
        this.session.receive(text, Date.now());
      }

      close(): void {
        clearInterval(this.timer);
      }

      private drop(): void {
        this.close();
        this.dispatchEvent(new Event("close"));
      }

      private deliver(text: string): void {
        const data = new Uint8Array(gzipSync(text, { level: 1 })).buffer;
        queueMicrotask(() => this.dispatchEvent(new MessageEvent("message", { data })));
      }
    };
  }
}
