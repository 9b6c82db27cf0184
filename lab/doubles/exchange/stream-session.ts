/** The protocol of one WebSocket connection. It has no socket, timer or Bun API, so a simulated clock can drive it. */
import type { ExchangeBehavior } from "./behavior";
import { parseClientMessage, parseTopic, type MarketDataTopic, type WorkerHeartbeat } from "./stream";

const MAX_TOPICS = 200;
const PING_INTERVAL_MS = 5_000;
/** BingX drops a client after 30 s without a pong. Counting pings keeps a long step of the clock from doing that. */
const MAX_UNANSWERED_PINGS = 6;

export class StreamSession {
  private readonly subscriptions = new Map<string, { readonly topic: MarketDataTopic; sentMs: number }>();
  private pingedMs: number;
  private unansweredPings = 0;

  /**
   * @param exchange the exchange double, whose current switches apply, or fixed switches
   * @param send sends one frame. BingX compresses each with gzip, which is left to this function.
   */
  constructor(
    private readonly exchange: { readonly behavior: ExchangeBehavior } | ExchangeBehavior,
    private readonly send: (text: string) => void,
    nowMs: number,
  ) {
    this.pingedMs = nowMs;
  }

  get topicCount(): number {
    return this.subscriptions.size;
  }

  /** Whether the client has stopped answering pings. The caller should then drop the connection. */
  get isTimedOut(): boolean {
    return this.unansweredPings >= MAX_UNANSWERED_PINGS;
  }

  /** Handles a client's message; an unintelligible one gets no reply. @returns the heartbeat, if it is one */
  receive(text: string, nowMs: number): WorkerHeartbeat | undefined {
    const request = parseClientMessage(text);
    if (request === "pong") this.unansweredPings = 0;
    else if (request?.kind === "tick") return request;
    else if (request) {
      const result = this.changeSubscription(request.kind, request.dataType, nowMs);
      this.send(JSON.stringify({ id: request.id, ...result, dataType: "", data: null }));
    }
    return undefined;
  }

  /** Sends what has become due since the last call: a ping, and only the newest frame of each topic. */
  publish(nowMs: number): void {
    const behavior = "behavior" in this.exchange ? this.exchange.behavior : this.exchange;
    for (const subscription of this.subscriptions.values()) {
      const { topic, sentMs } = subscription;
      const dueMs = nowMs - (nowMs % topic.everyMs(behavior));
      if (dueMs <= sentMs || behavior.refusedSymbols[topic.dataType.split("@")[0]]) continue;
      subscription.sentMs = dueMs;
      for (const frame of topic.frames(dueMs, behavior, sentMs)) this.send(JSON.stringify(frame));
    }
    if (nowMs - this.pingedMs >= PING_INTERVAL_MS) {
      this.pingedMs = nowMs;
      this.unansweredPings += 1;
      this.send("Ping");
    }
  }

  private changeSubscription(kind: "sub" | "unsub", dataType: string, nowMs: number): { code: number; msg: string } {
    const topic = parseTopic(dataType);
    if (!topic) return { code: 80015, msg: "dataType not support" };
    if (kind === "unsub") this.subscriptions.delete(dataType);
    else if (!this.subscriptions.has(dataType)) {
      if (this.topicCount >= MAX_TOPICS) return { code: 80403, msg: `your topic num over max ${MAX_TOPICS}` };
      this.subscriptions.set(dataType, { topic, sentMs: nowMs });
    }
    return { code: 0, msg: "" };
  }
}
