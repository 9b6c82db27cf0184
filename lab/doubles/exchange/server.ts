/**
 * Entry point of the exchange double (port 8080: REST, and WebSocket on any path) and the alert receiver double (port
 * 8081).
 */
import { createMonotonicClock } from "../clock";
import { AlertSink } from "./alerts";
import { ExchangeDouble, type WebSocketConnection } from "./app";
import { StreamSession } from "./stream-session";

interface Client {
  readonly id: number;
  readonly address: string;
  readonly since: string;
}

/** Interval at which the server checks for due frames. It divides the interval of every topic. */
const PUBLISH_INTERVAL_MS = 100;

const hostname = process.env.DOUBLE_BIND_ADDRESS ?? "0.0.0.0";
const monotonic = await createMonotonicClock();
let lastConnectionId = 0;
const sessions = new Map<Bun.ServerWebSocket<Client>, StreamSession>();

const exchange = new ExchangeDouble(
  () =>
    [...sessions].map(([{ data }, session]): WebSocketConnection => ({
      address: data.address,
      since: data.since,
      topics: session.topicCount,
    })),
  monotonic,
  {
    apiKey: process.env.EXCHANGE_API_KEY,
    secretKey: process.env.EXCHANGE_SECRET_KEY,
    allowedAddresses: process.env.KNOWN_ADDRESSES ? process.env.KNOWN_ADDRESSES.split(" ") : null,
    lenient: process.env.EXCHANGE_LENIENT === "true",
  },
);
const alertSink = new AlertSink();

const server = Bun.serve<Client, never>({
  port: Number(process.env.DOUBLE_EXCHANGE_PORT ?? 8080),
  hostname,
  // Longer than a dropped order is held.
  idleTimeout: 120,
  fetch(request, self) {
    const address = self.requestIP(request)?.address ?? "unknown";
    if (request.headers.get("upgrade")?.toLowerCase() === "websocket") {
      if (exchange.behavior.streamDown) return new Response("Service Unavailable\n", { status: 503 });
      const data: Client = { id: (lastConnectionId += 1), address, since: new Date().toISOString() };
      return self.upgrade(request, { data }) ? undefined : new Response("expected a WebSocket\n", { status: 400 });
    }
    return exchange.handle(request, address, Date.now());
  },
  websocket: {
    idleTimeout: 120,
    open(socket) {
      const send = (text: string): void => void socket.send(Bun.gzipSync(text, { level: 1 }));
      sessions.set(socket, new StreamSession(exchange, send, Date.now()));
      exchange.record.recordOpen(socket.data.id, monotonic());
    },
    message(socket, message) {
      const heartbeat = sessions.get(socket)?.receive(message.toString(), Date.now());
      if (heartbeat) exchange.record.recordHeartbeat(socket.data.id, heartbeat);
    },
    close(socket) {
      sessions.delete(socket);
      exchange.record.recordClose(socket.data.id, monotonic());
    },
  },
});
const alertServer = Bun.serve({
  port: Number(process.env.DOUBLE_ALERTS_PORT ?? 8081),
  hostname,
  fetch: (request, self) => alertSink.handle(request, self.requestIP(request)?.address ?? "unknown", Date.now()),
});

setInterval(() => {
  for (const [socket, session] of sessions) {
    // BingX drops a silent client without a close frame.
    if (session.isTimedOut || exchange.behavior.streamDown) socket.terminate();
    else socket.cork(() => session.publish(Date.now()));
  }
}, PUBLISH_INTERVAL_MS);

console.log(`exchange double: listening on ${server.port}, alert destination double on ${alertServer.port}`);

for (const signal of ["SIGTERM", "SIGINT"] as const) {
  process.once(signal, () => {
    console.log(`exchange double: ${signal}, ending`);
    process.exit(0);
  });
}
