/** Replaces `fetch` and `WebSocket` with calls to the doubles in this process, and refuses every other address. */
import { Socket } from "node:net";
import { gzipSync } from "node:zlib";
import { ExchangeDouble } from "../../../lab/doubles/exchange/app";
import { StreamSession } from "../../../lab/doubles/exchange/stream-session";
import type { ConvexDouble } from "./convex-double";
import { CONVEX_URL, EXCHANGE_URL, STREAM_URL, type ExchangeRequest } from "./plan";

const CONNECT_MS = 300;

export class SimulatedNetwork {
  readonly exchange = new ExchangeDouble(() => []);
  readonly requests: ExchangeRequest[] = [];
  readonly refused = new Set<string>();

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
    if (url.origin !== EXCHANGE_URL) this.refuse(url.origin);
    const at = Date.now();
    this.requests.push({ at, endpoint: url.pathname.split("/").at(-1)!, symbol: url.searchParams.get("symbol") });
    return this.exchange.handle(new Request(url, { method: init?.method }), "127.0.0.1", at);
  }

  private createWebSocketClass(onStream: () => void): new (url: string) => EventTarget {
    const { exchange, frameMs } = this;
    const refuse = (address: string): never => this.refuse(address);
    return class extends EventTarget {
      private readonly session = new StreamSession(exchange, (text) => this.deliver(text), Date.now());
      private readonly timer = setInterval(() => this.session.publish(Date.now()), frameMs);

      constructor(url: string) {
        super();
        if (url !== STREAM_URL) refuse(url);
        setTimeout(() => this.dispatchEvent(new Event("open")), CONNECT_MS);
        onStream();
      }

      send(text: string): void {
        this.session.receive(text, Date.now());
      }

      close(): void {
        clearInterval(this.timer);
      }

      private deliver(text: string): void {
        const data = new Uint8Array(gzipSync(text, { level: 1 })).buffer;
        queueMicrotask(() => this.dispatchEvent(new MessageEvent("message", { data })));
      }
    };
  }
}
