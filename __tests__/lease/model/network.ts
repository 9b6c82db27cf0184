/** What lies between a contender and Consul: delay, loss, cuts, 500s, requests that take effect twice, late, or without an answer. */
import type { ConsulResponse, Consul, Request } from "./consul";
import { Timeline } from "./timeline";

export interface FaultRates {
  /** Chance of a message to be lost, to be slow, of a request to be answered 500 (half of those take effect), and to arrive twice. */
  readonly loss: number;
  readonly slow: number;
  readonly errors: number;
  readonly duplicates: number;
}

export const NO_FAULTS: FaultRates = { loss: 0, slow: 0, errors: 0, duplicates: 0 };
/** Longest way of a message in calm weather, milliseconds. */
export const MAX_LATENCY_MS = 20;
/** Longest a slow message takes: longer than a request is waited for. */
const MAX_SLOW_LATENCY_MS = 6_000;

export type Direction = "both" | "there" | "back";

export class Network {
  private cutUntil = { there: 0, back: 0 };

  /** @param calmFrom from then on the weather is calm, and all that is still on its way has arrived */
  constructor(
    private readonly timeline: Timeline,
    private readonly consul: Consul,
    private readonly contender: number,
    private readonly faultRates: FaultRates,
    private readonly calmFrom: number,
    private readonly random: () => number,
  ) {}

  cut(forMs: number, direction: Direction): void {
    const until = Math.min(this.timeline.now + forMs, this.calmFrom);
    if (direction !== "back") this.cutUntil.there = Math.max(this.cutUntil.there, until);
    if (direction !== "there") this.cutUntil.back = Math.max(this.cutUntil.back, until);
  }

  /** @param answered may never be called */
  send(request: Request, answered: (answer: ConsulResponse) => void): void {
    const deliver = (back: (answer: ConsulResponse) => void) =>
      this.transmit("there", () => {
        const fails = this.happens(this.faultRates.errors);
        const answer: ConsulResponse | undefined =
          fails && this.random() < 0.5 ? { status: 500 } : this.consul.handle(this.contender, request);
        if (answer !== undefined) this.transmit("back", () => back(fails ? { status: 500 } : answer));
      });
    deliver(answered);
    if (this.happens(this.faultRates.duplicates)) deliver(() => undefined);
  }

  private transmit(direction: "there" | "back", arrive: () => void): void {
    const { now } = this.timeline;
    const calm = 0.5 + this.random() * (MAX_LATENCY_MS - 0.5);
    const delay = this.happens(this.faultRates.slow) ? calm + this.random() ** 2 * MAX_SLOW_LATENCY_MS : calm;
    if (now < this.cutUntil[direction] || this.happens(this.faultRates.loss)) return;
    this.timeline.at(now < this.calmFrom ? Math.min(now + delay, this.calmFrom + calm) : now + calm, arrive);
  }

  private happens(chance: number): boolean {
    return chance > 0 && this.timeline.now < this.calmFrom && this.random() < chance;
  }
}
