/**
 * Models the network between a contender and Consul: delay, loss, partitions, 500 responses, and requests that take
 * effect twice, late, or without a response.
 */
import type { ConsulResponse, Consul, Request } from "./consul";
import { Timeline } from "./timeline";

export interface FaultRates {
  /**
   * Probability that a message is lost. The other fields are the probabilities of a slow message, a 500 response (half
   * of those requests still take effect), and a duplicated request.
   */
  readonly loss: number;
  readonly slow: number;
  readonly errors: number;
  readonly duplicates: number;
}

export const NO_FAULTS: FaultRates = { loss: 0, slow: 0, errors: 0, duplicates: 0 };
/** Maximum one-way latency of a message without faults. */
export const MAX_LATENCY_MS = 20;
/** Maximum extra latency of a slow message, which exceeds the request timeout. */
const MAX_SLOW_LATENCY_MS = 6_000;

export type Direction = "both" | "there" | "back";

export class Network {
  private cutUntil = { there: 0, back: 0 };

  /** @param calmFrom time at which network faults stop, and all delayed messages are delivered */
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

  /** @param answered receives the response; not called if the request or the response is lost */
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
