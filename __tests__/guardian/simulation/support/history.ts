/** Random histories of faults, planned downtimes, silences, failing destinations, clock steps and restarts. */
import fc from "../../../support/properties";
import { answerAfter, limitDaily, NTFY_DAILY_QUOTA } from "./destinations";
import { FAULTS } from "./faults";
import { MINUTE, SECOND, type Destination, type Received, type Simulation } from "./simulation";

/** Covers the longest delay of a page, which is the five minutes between two pages about stale feeds. */
const PAGE_WITHIN = 7 * MINUTE;
/** How long a rule outlasts its cause: six minutes, and three for a silenced node's jobs to start. */
const AFTERMATH = 9 * MINUTE;
const TICK = 15 * SECOND;
/** The shortest time after which a flapping or silenced fault that stays on pages again. */
const LASTING = 10 * MINUTE;

const DESTINATIONS = {
  up: () => () => ({ status: 200 }),
  slow: () => answerAfter(11 * SECOND),
  "very slow": () => answerAfter(100 * SECOND),
  refusing: () => () => undefined,
  hanging: () => () => ({ status: 0 }),
  unavailable: () => () => ({ status: 503 }),
  limiting: () => () => ({ status: 429, headers: { "retry-after": "1860" } }),
  // Other senders have used the rest of the quota.
  "nearly used up": () => limitDaily(2),
} satisfies Record<string, () => Destination>;
type DestinationName = keyof typeof DESTINATIONS;

const fault = fc.constantFrom(...Object.keys(FAULTS));
const destination = fc.constantFrom("up", "up", ...(Object.keys(DESTINATIONS) as DestinationName[]));
const step = fc.record({
  action: fc.oneof(
    { weight: 7, arbitrary: fc.record({ fail: fault }) },
    { weight: 4, arbitrary: fc.record({ recover: fc.nat() }) },
    { weight: 1, arbitrary: fc.record({ relapse: fc.nat() }) },
    {
      weight: 3,
      arbitrary: fc.record({ flap: fault, seconds: fc.constantFrom(60, 60, 150), staysOn: fc.boolean() }),
    },
    { weight: 1, arbitrary: fc.record({ downtime: fc.constantFrom(2, 20) }) },
    { weight: 3, arbitrary: fc.record({ silence: fc.nat(), minutes: fc.constantFrom(5, 30, 90) }) },
    { weight: 3, arbitrary: fc.record({ destination }) },
    { weight: 1, arbitrary: fc.record({ skewMinutes: fc.constantFrom(-10, -10, 10, 0) }) },
    { weight: 2, arbitrary: fc.record({ restart: fc.constantFrom("kill" as const, "terminate" as const) }) },
  ),
  seconds: fc.constantFrom(0, 15, 15, 60, 60, 240, 480, 480, 1_020, 2_400),
});
export type Step = typeof step extends fc.Arbitrary<infer Value> ? Value : never;
const steps = fc.array(step, { minLength: 4, maxLength: 24, size: "max" });

/** The first history of every run. It has each circumstance that the tests must cover, whatever the seed. */
const EXAMPLE: Step[] = [
  { action: { destination: "slow" }, seconds: 0 },
  { action: { fail: "kill-switch" }, seconds: 60 },
  { action: { silence: 0, minutes: 5 }, seconds: 0 },
  { action: { fail: "long" }, seconds: 240 },
  { action: { flap: "frontend", seconds: 60, staysOn: true }, seconds: 2_400 },
  { action: { skewMinutes: -10 }, seconds: 2_400 },
  { action: { destination: "nearly used up" }, seconds: 0 },
  { action: { fail: "short" }, seconds: 240 },
  { action: { fail: "disk" }, seconds: 60 },
  { action: { fail: "orders" }, seconds: 480 },
  { action: { recover: 5 }, seconds: 60 },
];

/** How often a flapping fault comes on. */
const CYCLES = 8;

export interface Span {
  readonly fault: string;
  readonly from: number;
  to: number;
}

/** One or more spans of a fault, with no recovery between them that the guardian has certainly seen. */
interface Occurrence {
  readonly from: number;
  /** When the guardian had certainly seen the recovery. */
  recoveredAt?: number;
}

/** A moment at which a fault had lasted, with neither a rule nor a silence to cover it. */
export interface Owed {
  readonly fault: string;
  readonly at: number;
  readonly canDeliver: boolean;
  /** The message must be newer than this time, because an earlier one was about an earlier occurrence. */
  readonly since: number;
}

/** Runs the steps, and records what the operator is owed. */
export class History {
  readonly spans: Span[] = [];
  /** Each time that a fault began to last or to flap. */
  readonly episodes: { fault: string; flaps: boolean; isDisturbed: boolean }[] = [];
  readonly owed: Owed[] = [];
  readonly silences: { id: string; from: number; until: number }[] = [];
  /** The sizes of the clock steps. A successor cannot tell them from elapsed time. */
  readonly clockSteps: number[] = [];
  private readonly skews = [{ from: -Infinity, skewMs: 0 }];
  readonly restarts: number[] = [];
  /** The guarantees that were broken during the run. */
  readonly violations: object[] = [];
  /** The circumstances that occurred, so that a test can show that it has covered them. */
  readonly seen = new Set<string>();
  /** When each fault or circumstance last held. */
  private readonly lastHeld = new Map<string, number>();
  private readonly occurrences = new Map<string, Occurrence[]>();
  /** The times at which each flapping fault will go off or on. */
  private readonly toggles = new Map<string, number[]>();
  private destination: DestinationName = "up";
  private isDestinationDown = false;
  private downtimeUntil = 0;
  private readonly quota = limitDaily(NTFY_DAILY_QUOTA);

  /** @param onTick Checks the guarantees that concern the present. */
  constructor(
    readonly sim: Simulation,
    private readonly onTick: (history: History) => Promise<void> | void = () => undefined,
  ) {
    this.setDestination("up");
  }

  /** Runs the steps, ends every fault, and waits until each page must have been resolved. */
  async runAll(all: readonly Step[]): Promise<void> {
    const { sim } = this;
    await sim.start();
    await sim.advance(MINUTE);
    for (const next of all) await this.run(next);
    await this.run({ action: { destination: "up" }, seconds: 480 });
    for (const name of [...sim.faults, ...this.toggles.keys()]) this.recover(name);
    this.setSkew(0);
    await sim.advance(18 * MINUTE);
    // A flapping page stays open for 30 minutes more.
    const mayFlap = this.spans.length >= 3;
    for (let left = mayFlap ? 30 : 0; left > 0 && (await sim.listOpen()).length > 0; left--) await sim.advance(MINUTE);
    // After 60 messages in an hour, resolutions wait for 15 minutes.
    await sim.advance(sim.received.length >= 60 ? 16 * MINUTE : MINUTE);
  }

  heldWithin(name: string, ms: number): boolean {
    return this.sim.clock.now - (this.lastHeld.get(name) ?? -Infinity) <= ms;
  }

  private async run({ action, seconds }: Step): Promise<void> {
    const { sim } = this;
    const { now } = sim.clock;
    const active = [...sim.faults].filter((it) => it in FAULTS);
    if ("fail" in action) this.begin(action.fail, []);
    if ("relapse" in action && this.spans.length > 0)
      this.begin(this.spans[action.relapse % this.spans.length].fault, []);
    if ("flap" in action) {
      const length = 2 * CYCLES - (action.staysOn ? 2 : 1);
      this.begin(
        action.flap,
        Array.from({ length }, (_, n) => now + (n + 1) * action.seconds * SECOND),
      );
    }
    if ("recover" in action) this.recover(active[action.recover % active.length]);
    if ("downtime" in action) this.downtimeUntil = now + action.downtime * MINUTE;
    if ("destination" in action) this.setDestination(action.destination);
    if ("skewMinutes" in action && sim.clock.skewMs !== action.skewMinutes * MINUTE) {
      this.clockSteps.push(Math.abs(sim.clock.skewMs - action.skewMinutes * MINUTE));
      this.setSkew(action.skewMinutes * MINUTE);
      this.seen.add("clock step");
    }
    // Both a silence and a restart need Nomad.
    const hasNomad = !sim.faults.has("nomad") && !this.heldWithin("nomad", TICK);
    if ("silence" in action && hasNomad) {
      const ids = [...(await sim.listOpen()), "outage:node:server-1"];
      const id = ids[action.silence % ids.length];
      await sim.silence(id, action.minutes * MINUTE);
      for (const earlier of this.silences) if (earlier.id === id) earlier.until = Math.min(earlier.until, now);
      this.silences.push({ id, from: now, until: now + action.minutes * MINUTE });
    }
    if ("restart" in action && hasNomad) {
      await sim.guardian[action.restart]();
      await sim.start();
      this.restarts.push(now);
      this.lastHeld.set("restart", now);
    }
    for (let left = seconds * SECOND; left > 0; left -= TICK) await this.tick();
  }

  /** Returns by how much a successor may misjudge a time that was stored after `from`. */
  measureClockError(from: number, to: number): number {
    return this.restarts.some((at) => at >= from && at <= to) ? this.clockSteps.reduce((a, b) => a + b, 0) : 0;
  }

  /** Returns the true time at which the guardian created an alert. */
  toTrueTime({ at, receivedAt }: Received): number {
    const times = this.skews.map(({ skewMs }) => Date.parse(at) - skewMs);
    const fits = (time: number, index: number) =>
      time >= this.skews[index].from && time <= Math.min(receivedAt, this.skews[index + 1]?.from ?? Infinity);
    return times.findLast(fits) ?? receivedAt;
  }

  private setSkew(skewMs: number): void {
    this.sim.clock.skewMs = skewMs;
    this.skews.push({ from: this.sim.clock.now, skewMs });
  }

  private setDestination(name: DestinationName): void {
    const answer: Destination = DESTINATIONS[name]();
    [this.destination, this.isDestinationDown] = [name, false];
    this.sim.destination = (request, now) => {
      const reply = answer(request, now);
      this.isDestinationDown = reply?.status !== 200;
      if (this.isDestinationDown) return reply;
      this.seen.add(`${name} destination`);
      // Using up the daily quota excuses no missing page.
      return this.sim.settings.alerts.format ? reply : { ...reply, ...this.quota(request, now)! };
    };
  }

  private begin(name: string, toggles: number[]): void {
    if (this.sim.faults.has(name) || this.toggles.get(name)?.length) return;
    this.episodes.push({ fault: name, flaps: toggles.length > 0, isDisturbed: false });
    this.toggles.set(name, toggles);
    this.toggle(name);
  }

  private recover(name: string): void {
    this.toggles.delete(name);
    if (this.sim.faults.has(name)) this.toggle(name);
  }

  private toggle(name: string): void {
    const { faults, clock } = this.sim;
    if (faults.delete(name)) {
      for (const span of this.spans) if (span.fault === name) span.to = Math.min(span.to, clock.now);
      return;
    }
    faults.add(name);
    this.spans.push({ fault: name, from: clock.now, to: Infinity });
    const earlier = this.occurrences.get(name) ?? [];
    if (earlier.every(({ recoveredAt }) => recoveredAt)) this.occurrences.set(name, [...earlier, { from: clock.now }]);
  }

  private async tick(): Promise<void> {
    const { sim } = this;
    sim.faults[sim.clock.now < this.downtimeUntil ? "add" : "delete"]("downtime");
    for (const [name, times] of this.toggles) if (times[0] <= sim.clock.now && times.shift()) this.toggle(name);
    const silences = this.silences.filter(
      ({ from, until }) => until + this.measureClockError(from, until) > sim.clock.now,
    );
    await sim.advance(TICK);
    const { now } = sim.clock;
    for (const name of [...sim.faults, ...silences.map(({ id }) => `silence ${id}`)]) this.lastHeld.set(name, now);
    if (silences.some(({ id }) => this.heldWithin(id.slice("outage:".length), 4 * MINUTE) && id.includes("node:")))
      this.lastHeld.set("silenced node", now);
    if (this.isDestinationDown) this.lastHeld.set("destination", now);
    if (this.destination === "very slow") this.lastHeld.set("very slow", now);
    for (const name of this.occurrences.keys()) this.judge(name);
    this.checkHeartbeat();
    await this.onTick(this);
  }

  private judge(name: string): void {
    const { now } = this.sim.clock;
    const { page, id = page, unless = [], recoveryMinutes = 2 } = FAULTS[name];
    const occurrences = this.occurrences.get(name)!;
    const [current, spans] = [occurrences.at(-1)!, this.spans.filter((it) => it.fault === name)];
    const isHiddenWithin = (ms: number) => unless.some((other) => this.heldWithin(other, ms));
    if (isHiddenWithin(0)) this.episodes.findLast((it) => it.fault === name)!.isDisturbed = true;
    if (!this.sim.faults.has(name)) {
      const ms = recoveryMinutes * MINUTE;
      // No outage is resolved without Consul, and no report is read without Nomad.
      const obstacles = [name, "restart", "consul", "nomad"];
      if (!obstacles.some((other) => this.heldWithin(other, ms)) && !isHiddenWithin(ms)) current.recoveredAt ??= now;
      return;
    }
    const lastedMs = now - spans.at(-1)!.from;
    if (lastedMs < PAGE_WITHIN || isHiddenWithin(AFTERMATH + PAGE_WITHIN) || this.heldWithin("restart", PAGE_WITHIN))
      return;
    // These lengths are upper bounds of those that the guardian has measured.
    const earlierMs = occurrences.map(({ from, recoveredAt = spans.at(-1)!.from }) => recoveredAt - from);
    const lastingMs = PAGE_WITHIN + Math.max(LASTING, 3 * Math.max(...earlierMs));
    const hasLasted =
      lastedMs >= lastingMs + this.measureClockError(occurrences[0].from, now) &&
      !isHiddenWithin(AFTERMATH + lastingMs);
    const silence = this.silences.findLast((it) => it.id === id);
    if (silence && this.heldWithin(`silence ${id}`, PAGE_WITHIN)) {
      // Only the data node is silenced in advance.
      if (name === "node:server-1" || current.from <= silence.from || !hasLasted) return;
      this.seen.add("owed despite a silence");
    }
    if (hasLasted && spans.length > 2) this.seen.add("owed after flapping");
    const since = hasLasted || spans.length <= 2 ? current.from : -Infinity;
    const canDeliver = !this.heldWithin("destination", 2 * MINUTE);
    if (!canDeliver) this.seen.add("owed while undeliverable");
    this.owed.push({ fault: name, at: now, canDeliver, since });
  }

  private checkHeartbeat(): void {
    const { clock, heartbeats } = this.sim;
    // A rate limit's pause is obeyed for ten minutes, and a new guardian waits until every fault has paged.
    const isWithheld =
      ["destination", "very slow"].some((name) => this.heldWithin(name, 11 * MINUTE)) ||
      ["consul", "nomad", "restart"].some((name) => this.heldWithin(name, 3 * MINUTE));
    if (!isWithheld && clock.now - (heartbeats.at(-1) ?? 0) > MINUTE)
      this.violations.push({ guarantee: "heartbeat", at: new Date(clock.now) });
  }
}

/** Checks a guarantee on random histories, and returns the circumstances that they covered. */
export async function checkHistories(runs: number, check: (all: Step[]) => Promise<History>): Promise<string[]> {
  const seen = new Set<string>();
  const property = fc.asyncProperty(steps, async (all) => {
    const history = await check(all);
    // The first violation of each guarantee is enough to find its cause.
    const first = new Map(history.violations.toReversed().map((it) => [Object.values(it)[0], it]));
    expect([...first.values()]).toEqual([]);
    expect(await history.sim.readPages()).toEqual({ pages: [], isComplete: true, silences: expect.anything() });
    for (const name of history.seen) seen.add(name);
  });
  const numRuns = Number(process.env.GVFX_PAGING_RUNS ?? runs);
  await fc.assert(property, { numRuns, examples: [[EXAMPLE]], endOnFailure: true, includeErrorInReport: true });
  return [...seen];
}

/** Returns how many new or worse critical messages a page may send. */
export function limitMessages({ episodes, spans }: History, page: string): number {
  const own = episodes.filter((it) => FAULTS[it.fault].page === page);
  // A flapping fault pages three times, and once more if it then lasts. If it was hidden meanwhile, it can start over.
  const limits = own.map(({ fault: name, flaps, isDisturbed }) => {
    const ownSpans = spans.filter((it) => it.fault === name);
    const lasting = ownSpans.length > 2 && ownSpans.some(({ from, to }) => to - from >= LASTING - 3 * MINUTE) ? 1 : 0;
    return (flaps ? (isDisturbed ? 6 : 3) : 1) + lasting;
  });
  const sum = limits.reduce((a, b) => a + b, 0);
  // A cause of an outage may also stop the worker and the data.
  const hasSymptoms = own.some((it) => ["consul", "postgres", "convex", "worker", "api"].includes(it.fault));
  return hasSymptoms ? 3 * sum : sum;
}
