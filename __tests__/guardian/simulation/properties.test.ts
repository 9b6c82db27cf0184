/** Random histories of faults, recoveries, planned downtimes, silences, failing destinations and restarts. */
import fc from "../../support/properties";
import type { Answer } from "../support/doubles";
import { HOUR, MINUTE, SECOND, Simulation, type Received } from "./support/simulation";

interface Expectation {
  readonly page: string;
  /** Its ID in `gvfx status`. @default the page */
  readonly id?: string;
  /** Matches an alert that names the fault. */
  readonly text: RegExp;
  /** The faults that hide it by a rule, or keep the guardian from seeing it. Written from the manual, not the code. */
  readonly unless?: readonly string[];
}

const outage = (id: string, ...unless: string[]): Expectation => ({
  page: "outage",
  id: `outage:${id}`,
  text: new RegExp(`"(causes|symptoms)":"(\\S+ )*${id}[ "]`),
  unless,
});
/** A silenced node that is down hides what its reboot stops. */
const APP_STOPPED = ["consul", "downtime", "silenced node"];
const NO_INGESTION = [...APP_STOPPED, "worker", "postgres", "convex"];
const NO_READING = [...APP_STOPPED, "nomad", "api", "postgres"];

const FAULTS: Readonly<Record<string, Expectation>> = {
  consul: outage("consul"),
  nomad: outage("nomad"),
  vault: outage("vault"),
  "node:server-1": outage("node:server-1"),
  "node:server-2": outage("node:server-2"),
  postgres: outage("service:postgres", ...APP_STOPPED),
  convex: outage("service:convex", ...APP_STOPPED),
  api: outage("api", ...APP_STOPPED),
  frontend: outage("frontend", ...APP_STOPPED),
  worker: outage("worker", ...APP_STOPPED),
  exchange: outage("data", ...NO_INGESTION, "api"),
  "kill-switch": { page: "outage:kill-switch", text: /kill switch is on/, unless: NO_READING },
  long: { page: "positions:books", text: /long is 5.01/, unless: [...NO_READING, "key"] },
  short: { page: "positions:books", text: /short is 50/, unless: [...NO_READING, "key"] },
  key: { page: "positions:key", text: /rejects the API key/, unless: NO_READING },
  agent: { page: "agent:r1", text: /was paused/, unless: NO_READING },
  "candles:BTC-USDT": { page: "market-data:differing", text: /BTC-USDT 1h/, unless: [...NO_READING, ...NO_INGESTION] },
  "candles:ETH-USDT": { page: "market-data:differing", text: /ETH-USDT 1h/, unless: [...NO_READING, ...NO_INGESTION] },
  "feed:ticker": { page: "measured:FeedsSilent", text: /ticker/, unless: [...NO_INGESTION, "exchange"] },
  "feed:funding": { page: "measured:FeedsSilent", text: /funding/, unless: [...NO_INGESTION, "exchange"] },
  orders: { page: "measured:OrdersFailed", text: /Failed orders/ },
  disk: { page: "measured:DiskFull:server-1:/dev/sda1", text: /% full/ },
  "late-backup": { page: "late:backup", text: /min old/, unless: [...APP_STOPPED, "nomad", "postgres"] },
  "backup-run": { page: "backup:failed", text: /backup failed/, unless: [...APP_STOPPED, "nomad", "postgres"] },
  "outdated-gateway": {
    page: "version-skew:gvfx-gateway",
    text: /version 0 on server-2/,
    unless: ["nomad", "node:server-2"],
  },
  "port-guard:witness": { page: "port-guard:lost", text: /gvfx-port-guard on witness/, unless: ["consul"] },
  stream: {
    page: "backup-stream",
    text: /not reported/,
    unless: ["downtime", "nomad", "node:server-1", "node:server-2", "silenced node"],
  },
};

const DESTINATIONS: Readonly<Record<string, (() => Answer | undefined) | undefined>> = {
  up: undefined,
  refusing: () => undefined,
  hanging: () => ({ status: 0 }),
  unavailable: () => ({ status: 503 }),
  limiting: () => ({ status: 429, headers: { "retry-after": "1860" } }),
};
/** Covers the longest delay of a page, which is the five minutes between two pages about stale feeds. */
const PAGE_WITHIN = 7 * MINUTE;
/** How long a rule outlasts its cause: six minutes, and three for a silenced node's jobs to start. */
const AFTERMATH = 9 * MINUTE;
const REMINDER_WITHIN = HOUR + 5 * MINUTE + 30 * SECOND;

const fault = fc.constantFrom(...Object.keys(FAULTS));
const step = fc.record({
  action: fc.oneof(
    { weight: 8, arbitrary: fc.record({ fail: fault }) },
    { weight: 4, arbitrary: fc.record({ recover: fc.nat() }) },
    { weight: 1, arbitrary: fc.record({ downtime: fc.constantFrom(2, 20) }) },
    { weight: 2, arbitrary: fc.record({ silence: fc.nat(), minutes: fc.constantFrom(5, 30, 90) }) },
    { weight: 2, arbitrary: fc.record({ destination: fc.constantFrom("up", "up", ...Object.keys(DESTINATIONS)) }) },
    { weight: 2, arbitrary: fc.record({ restart: fc.constantFrom("kill" as const, "terminate" as const) }) },
  ),
  seconds: fc.constantFrom(0, 15, 15, 60, 60, 240, 480, 480, 1_020, 2_400),
});

/** Runs the steps, and records what the operator is owed. */
class History {
  readonly sim = new Simulation();
  /** When each fault or circumstance last held. */
  private readonly lastHeld = new Map<string, number>();
  private readonly silences = new Map<string, number>();
  private downtimeUntil = 0;
  readonly spans: { fault: string; from: number; to: number }[] = [];
  /** Moments at which a fault had lasted, with neither a rule nor a silence to cover it. */
  readonly owed: { fault: string; at: number; canDeliver: boolean }[] = [];

  async run({ action, seconds }: typeof step extends fc.Arbitrary<infer Step> ? Step : never): Promise<void> {
    const { sim } = this;
    const active = [...sim.faults].filter((it) => it in FAULTS);
    if ("fail" in action && !sim.faults.has(action.fail)) {
      sim.faults.add(action.fail);
      this.spans.push({ fault: action.fail, from: sim.clock.now, to: Infinity });
    }
    if ("recover" in action) this.recover(active[action.recover % active.length]);
    if ("downtime" in action) this.downtimeUntil = sim.clock.now + action.downtime * MINUTE;
    if ("destination" in action) sim.destination = DESTINATIONS[action.destination];
    // Both a silence and a restart need Nomad.
    const hasNomad = !sim.faults.has("nomad") && !this.heldWithin("nomad", 15 * SECOND);
    if ("silence" in action && hasNomad) {
      const ids = [...(await sim.readPages()).pages.map(({ id }) => id), "outage:node:server-1"];
      const id = ids[action.silence % ids.length];
      await sim.silence(id, action.minutes * MINUTE);
      this.silences.set(id, sim.clock.now + action.minutes * MINUTE);
    }
    if ("restart" in action && hasNomad) {
      await sim.guardian[action.restart]();
      await sim.start();
      this.lastHeld.set("restart", sim.clock.now);
    }
    for (let left = seconds; left > 0; left -= 15) await this.tick();
  }

  recover(name: string): void {
    this.sim.faults.delete(name);
    for (const span of this.spans) if (span.fault === name) span.to = Math.min(span.to, this.sim.clock.now);
  }

  private heldWithin(name: string, ms: number): boolean {
    return this.sim.clock.now - (this.lastHeld.get(name) ?? -Infinity) <= ms;
  }

  private async tick(): Promise<void> {
    const { sim } = this;
    sim.faults[sim.clock.now < this.downtimeUntil ? "add" : "delete"]("downtime");
    const silenced = [...this.silences].filter(([, until]) => until > sim.clock.now).map(([id]) => id);
    await sim.advance(15 * SECOND);
    const { now } = sim.clock;
    for (const name of [...sim.faults, ...silenced.map((id) => `silence ${id}`)]) this.lastHeld.set(name, now);
    if (silenced.some((id) => this.heldWithin(id.slice("outage:".length), 4 * MINUTE) && id.includes("node:")))
      this.lastHeld.set("silenced node", now);
    if (sim.destination) this.lastHeld.set("destination", now);
    for (const { fault: name, from } of this.spans.filter(({ to }) => to === Infinity)) {
      const { page, id = page, unless = [] } = FAULTS[name];
      const isCovered =
        unless.some((other) => this.heldWithin(other, AFTERMATH + PAGE_WITHIN)) ||
        ["restart", `silence ${id}`].some((other) => this.heldWithin(other, PAGE_WITHIN));
      if (now - from >= PAGE_WITHIN && !isCovered)
        this.owed.push({ fault: name, at: now, canDeliver: !this.heldWithin("destination", 2 * MINUTE) });
    }
  }
}

const createdAt = ({ at }: Received) => Date.parse(at);
const isAbout = (page: string) => (alert: Received) =>
  alert.pages?.some(({ id }) => id === page) && alert.change !== "update";

function expectEachFaultDelivered({ sim, owed }: History): void {
  for (const { fault: name, at, canDeliver } of owed) {
    const { page, text } = FAULTS[name];
    const alerts = sim.received
      .filter(isAbout(page))
      .filter((it) => (canDeliver ? it.receivedAt : createdAt(it)) <= at);
    const incident = alerts.slice(alerts.findLastIndex(({ change }) => change === "resolved") + 1);
    const isNamed = incident.some((it) => it.severity === "critical" && text.test(JSON.stringify(it)));
    const isReminded = !canDeliver || at - (incident.at(-1)?.receivedAt ?? 0) <= REMINDER_WITHIN;
    if (!isNamed || !isReminded) expect({ name, at: new Date(at), isNamed, isReminded, alerts }).toBeUndefined();
  }
}

function expectNoEarlyRepeat({ sim, spans }: History, page: string): void {
  const alerts = sim.received.filter(isAbout(page));
  expect(alerts.map(({ change }) => `${change} `).join("")).toMatch(/^(new ((worse|reminder) )*resolved )*$/);
  alerts.forEach((alert, index) => {
    const before = alerts[index - 1];
    if (alert.change === "reminder") expect(createdAt(alert) - before.receivedAt).toBeGreaterThanOrEqual(HOUR);
    if (alert.change !== "resolved") return;
    // A page is never resolved while a fault that it has named still lasts.
    const incident = alerts.slice(
      alerts.findLastIndex((it, at) => at < index && it.change === "new"),
      index,
    );
    const lasting = spans.filter(({ fault: name, from, to }) => {
      const isNamed = (it: Received) =>
        createdAt(it) > from + MINUTE && it.change !== "reminder" && FAULTS[name].text.test(JSON.stringify(it));
      return FAULTS[name].page === page && to > createdAt(alert) && incident.some(isNamed);
    });
    expect(lasting).toEqual([]);
  });
  // Each fault pages once. A cause of an outage may also stop the worker and the data.
  const faults = spans.filter(({ fault: name }) => FAULTS[name].page === page).length;
  const limit = page === "outage" ? 3 * faults : faults;
  if (Object.values(FAULTS).some((it) => it.page === page))
    expect([page, alerts.filter(({ change }) => change === "new" || change === "worse").length <= limit]).toEqual([
      page,
      true,
    ]);
}

test("in random fault histories, each lasting critical fault is alerted unless inhibited or silenced, is never repeated early, and is resolved", async () => {
  const seen = new Set<string>();
  const property = fc.asyncProperty(fc.array(step, { minLength: 4, maxLength: 24, size: "max" }), async (steps) => {
    const history = new History();
    const { sim } = history;
    await sim.start();
    await sim.advance(MINUTE);
    for (const next of steps) await history.run(next);
    await history.run({ action: { destination: "up" }, seconds: 480 });
    for (const name of sim.faults) history.recover(name);
    await sim.advance(18 * MINUTE);
    expect(await sim.readPages()).toEqual({ pages: [], isComplete: true, silences: expect.anything() });
    expectEachFaultDelivered(history);
    for (const page of new Set(sim.received.flatMap(({ pages = [] }) => pages.map(({ id }) => id))))
      expectNoEarlyRepeat(history, page);
    for (const { change = "event" } of sim.received) seen.add(change);
    if (history.owed.some(({ canDeliver }) => !canDeliver)) seen.add("owed while undeliverable");
  });
  await fc.assert(property, {
    numRuns: Number(process.env.GVFX_PAGING_RUNS ?? 25),
    endOnFailure: true,
    includeErrorInReport: true,
  });
  expect([...seen]).toEqual(
    expect.arrayContaining(["new", "worse", "reminder", "resolved", "owed while undeliverable"]),
  );
}, 3_600_000);
