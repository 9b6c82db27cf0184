/** Runs the guardian's bundle in this process, on a simulated clock. Its network is a function, so nothing is sent. */
import { transformSync } from "esbuild";
import { TOKENS, type Answer } from "../../support/doubles";

export interface SimulatedRequest {
  readonly method: string;
  readonly url: string;
  readonly body: string;
  /** By lower-case name. */
  readonly headers?: Readonly<Record<string, string>>;
}

export interface SimulatedAnswer extends Answer {
  /** Time between the request's arrival and the answer. @default 0 */
  readonly delayMs?: number;
}

/** Answers a request. Undefined refuses the connection. */
export type Network = (request: SimulatedRequest) => SimulatedAnswer | Error | undefined;

export interface SimulatedClock {
  /** The true time. Timers, `performance.now` and the uptime follow it. */
  now: number;
  /** How far the guardian's wall clock is ahead of the true time. A change is a clock step. */
  skewMs: number;
}

interface Timer {
  at: number;
  readonly everyMs?: number;
  readonly action: () => void;
}

const settle = () => new Promise((resolve) => setImmediate(resolve));
const compiled = new Map<string, (...globals: unknown[]) => void>();
const GLOBALS = "require, process, console, Date, performance, setTimeout, setInterval, clearTimeout, clearInterval";

export class GuardianProcess {
  readonly log: string[] = [];
  hasExited = false;
  private readonly timers = new Set<Timer>();
  private readonly signals = new Map<string, (name: string) => void>();
  private handleRequest!: (request: object, response: object) => void;

  constructor(
    bundle: string,
    settings: object,
    private readonly clock: SimulatedClock,
    private readonly network: Network,
    node: { name: string; bootedAt: number },
  ) {
    const server = { once: () => server, listen: listen, address: () => ({ port: 0 }), close() {} };
    function listen(_port: number, _host: string, done: () => void) {
      queueMicrotask(done);
    }
    const http = {
      request: this.request.bind(this),
      createServer: (handler: GuardianProcess["handleRequest"]) => ((this.handleRequest = handler), server),
    };
    const modules: Record<string, object> = {
      http,
      https: http,
      net: { connect: this.connect.bind(this) },
      os: { uptime: () => (clock.now - node.bootedAt) / 1_000 },
      fs: {
        readFileSync: (path: string) => (path.startsWith("/proc") ? JSON.stringify(node) : JSON.stringify(settings)),
      },
    };
    const addresses = { CONSUL_HTTP_ADDR: "http://consul", NOMAD_ADDR: "http://nomad" };
    const process = {
      argv: [],
      env: { ...TOKENS, ...addresses, NODE_NAME: node.name, NOMAD_ALLOC_ID: String(clock.now / 1_000).slice(-8) },
      on: (name: string, handler: () => void) => (this.signals.set(name, handler), process),
      exit: () => this.kill(),
    };
    const schedule = (repeats: boolean) => (action: () => void, ms: number) => {
      const timer = { at: clock.now + ms, action, everyMs: repeats ? ms : undefined };
      if (!this.hasExited) this.timers.add(timer);
      return timer;
    };
    const cancel = (timer: Timer) => this.timers.delete(timer);
    class SimulatedDate extends Date {
      static override now = () => clock.now + clock.skewMs;
      constructor(...parts: unknown[]) {
        super(...((parts.length > 0 ? parts : [SimulatedDate.now()]) as [number]));
      }
    }
    const startedAt = clock.now;
    if (!compiled.has(bundle))
      compiled.set(bundle, Function(GLOBALS, transformSync(bundle, { format: "cjs" }).code) as never);
    compiled.get(bundle)!(
      (name: string) => modules[name.replace("node:", "")] ?? {},
      process,
      { log: (line: string) => this.log.push(JSON.parse(line).message) },
      SimulatedDate,
      { now: () => clock.now - startedAt },
      schedule(false),
      schedule(true),
      cancel,
      cancel,
    );
  }

  /** Runs the timers that are due up to `until`, and moves the clock there. */
  async runUntil(until: number): Promise<void> {
    for (;;) {
      await settle();
      let at = Infinity;
      for (const timer of this.timers) at = Math.min(at, timer.at);
      if (at > until) break;
      this.clock.now = at;
      for (const timer of [...this.timers].filter((it) => it.at === at)) {
        if (timer.everyMs) timer.at += timer.everyMs;
        else this.timers.delete(timer);
        timer.action();
      }
    }
    this.clock.now = until;
  }

  kill(): void {
    this.hasExited = true;
    this.timers.clear();
  }

  async terminate(): Promise<void> {
    this.signals.get("SIGTERM")!("SIGTERM");
    await settle();
    this.kill();
  }

  /** Sends a request to the guardian's own port. */
  call(
    method: string,
    url: string,
    headers = {},
    remoteAddress = "127.0.0.1",
  ): Promise<{ status: number; text: string }> {
    return new Promise((resolve) => {
      let status = 0;
      const response = {
        writeHead: (code: number) => ((status = code), response),
        end: (text = "") => resolve({ status, text }),
      };
      this.handleRequest({ method, url, headers, socket: { remoteAddress } }, response);
    });
  }

  private request(
    url: string,
    options: Pick<SimulatedRequest, "method" | "headers">,
    onResponse: (response: object) => void,
  ) {
    const on: Record<string, (value?: unknown) => void> = {};
    const subscribe = (name: string, handler: () => void) => void (on[name] = handler);
    const headers = Object.fromEntries(
      Object.entries(options.headers ?? {}).map(([name, value]) => [name.toLowerCase(), value]),
    );
    const respond = (answer: Answer) => {
      onResponse({ statusCode: answer.status, headers: answer.headers ?? {}, on: subscribe });
      on.data(Buffer.from(typeof answer.body === "string" ? answer.body : (JSON.stringify(answer.body) ?? "")));
      on.end();
    };
    let pending: Timer | undefined;
    const end = (body = "") => {
      if (this.hasExited) return;
      const answer = this.network({ method: options.method, url, body, headers });
      if (!answer || answer instanceof Error) return on.error(answer ?? new Error("ECONNREFUSED"));
      // Status 0 stands for a server that never answers.
      if (answer.status === 0) return;
      if (!answer.delayMs) return respond(answer);
      this.timers.add((pending = { at: this.clock.now + answer.delayMs, action: () => respond(answer) }));
    };
    return { on: subscribe, end, destroy: () => pending && this.timers.delete(pending) };
  }

  private connect(port: number, host: string) {
    const on: Record<string, (value?: unknown) => void> = {};
    const isUp = this.network({ method: "GET", url: `postgres://${host}:${port}/`, body: "" });
    queueMicrotask(() => (isUp ? on.data() : on.error(new Error("ECONNREFUSED"))));
    return { on: (name: string, handler: () => void) => void (on[name] = handler), destroy() {} };
  }
}
