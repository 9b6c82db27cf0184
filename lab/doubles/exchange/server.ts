/**
 * Entry point of the exchange double (port 8080: REST, and WebSocket on any path) and the alert receiver double (port
 * 8081).
 */
import { createMonotonicClock } from "../clock";
import { AlertSink } from "./alerts";
import { ExchangeDouble, type WebSocketConnection } from "./app";
import {
  PUBLISH_INTERVAL_MS,
  listDueMessageTimes,
  parseClientMessage,
  PING_INTERVAL_MS,
  parseTopic,
  type MarketDataTopic,
} from "./stream";

interface Client {
  readonly id: number;
  readonly address: string;
  readonly since: string;
  readonly topics: Set<string>;
  pongAt: number;
}

/** Time without a pong after which a client is disconnected. */
const PONG_TIMEOUT_MS = 6 * PING_INTERVAL_MS;
/** Maximum number of subscriptions per client, to bound memory use. */
const MAX_TOPICS_PER_CLIENT = 1_000;

const monotonic = await createMonotonicClock();
let lastConnectionId = 0;
const sockets = new Set<Bun.ServerWebSocket<Client>>();
/** Topics that have subscribers, with the time of their last message. */
const activeTopics = new Map<string, { readonly topic: MarketDataTopic; sentMs: number; listeners: number }>();
const gzipText = (text: string) => Bun.gzipSync(new TextEncoder().encode(text), { level: 1 });
const PING_MESSAGE = gzipText("Ping");

const exchange = new ExchangeDouble(
  () =>
    [...sockets].map(({ data }): WebSocketConnection => ({
      address: data.address,
      since: data.since,
      topics: data.topics.size,
    })),
  monotonic,
  process.env.KNOWN_ADDRESSES ? process.env.KNOWN_ADDRESSES.split(" ") : undefined,
);
const alertSink = new AlertSink();

function unsubscribe(socket: Bun.ServerWebSocket<Client>, dataType: string): void {
  if (!socket.data.topics.delete(dataType)) return;
  socket.unsubscribe(dataType);
  const entry = activeTopics.get(dataType);
  if (entry && --entry.listeners === 0) activeTopics.delete(dataType);
}

function handleClientMessage(socket: Bun.ServerWebSocket<Client>, text: string): void {
  const request = parseClientMessage(text);
  if (request === "pong") {
    socket.data.pongAt = Date.now();
    return;
  }
  if (request?.kind === "tick") return exchange.record.recordHeartbeat(socket.data.id, request);
  const topic = request && parseTopic(request.dataType);
  if (!request || !topic) {
    socket.send(
      gzipText(
        JSON.stringify({
          id: request?.id ?? "",
          code: 80015,
          msg: `the double of the exchange has no data type "${request?.dataType ?? ""}"`,
        }),
      ),
    );
    return;
  }
  const { topics } = socket.data;
  if (request.kind === "unsub") unsubscribe(socket, topic.dataType);
  else if (!topics.has(topic.dataType) && topics.size < MAX_TOPICS_PER_CLIENT) {
    topics.add(topic.dataType);
    socket.subscribe(topic.dataType);
    const entry = activeTopics.get(topic.dataType) ?? { topic, sentMs: Date.now(), listeners: 0 };
    entry.listeners += 1;
    activeTopics.set(topic.dataType, entry);
  }
  socket.send(gzipText(JSON.stringify({ id: request.id, code: 0, msg: "", dataType: "", data: null })));
}

const server = Bun.serve<Client, never>({
  port: 8080,
  hostname: "0.0.0.0",
  idleTimeout: 60,
  fetch(request, self) {
    const address = self.requestIP(request)?.address ?? "unknown";
    if (request.headers.get("upgrade")?.toLowerCase() === "websocket") {
      const data: Client = {
        id: (lastConnectionId += 1),
        address,
        since: new Date().toISOString(),
        topics: new Set(),
        pongAt: Date.now(),
      };
      return self.upgrade(request, { data }) ? undefined : new Response("expected a WebSocket\n", { status: 400 });
    }
    return exchange.handle(request, address, Date.now());
  },
  websocket: {
    idleTimeout: 120,
    open(socket) {
      sockets.add(socket);
      exchange.record.recordOpen(socket.data.id, monotonic());
    },
    message: (socket, message) =>
      handleClientMessage(socket, typeof message === "string" ? message : new TextDecoder().decode(message)),
    close(socket) {
      sockets.delete(socket);
      exchange.record.recordClose(socket.data.id, monotonic());
      for (const dataType of [...socket.data.topics]) unsubscribe(socket, dataType);
    },
  },
});
const alertServer = Bun.serve({
  port: 8081,
  hostname: "0.0.0.0",
  fetch: (request, self) => alertSink.handle(request, self.requestIP(request)?.address ?? "unknown", Date.now()),
});

setInterval(() => {
  const now = Date.now();
  for (const entry of activeTopics.values()) {
    // Each message is compressed once and published to all subscribers.
    for (const at of listDueMessageTimes(entry.topic, entry.sentMs, now)) {
      server.publish(entry.topic.dataType, gzipText(JSON.stringify(entry.topic.message(at))));
      entry.sentMs = at;
    }
  }
}, PUBLISH_INTERVAL_MS);

setInterval(() => {
  for (const socket of sockets) {
    if (Date.now() - socket.data.pongAt > PONG_TIMEOUT_MS) socket.close(1001, "no answer to pings");
    else socket.send(PING_MESSAGE);
  }
}, PING_INTERVAL_MS);

console.log(`exchange double: listening on ${server.port}, alert destination double on ${alertServer.port}`);

for (const signal of ["SIGTERM", "SIGINT"] as const) {
  process.once(signal, () => {
    console.log(`exchange double: ${signal}, ending`);
    process.exit(0);
  });
}
