/** The whole guardian with its production settings, among doubles of the platform, Prometheus and the destination. */
import { guardianJob } from "../../../../constructs/jobs/guardian";
import { readRuntimeProgramFiles } from "../../../../constructs/jobs/program";
import { ruleFile } from "../../../../constructs/metrics/rules";
import type { GuardianConfig } from "../../../../runtime/guardian/config";
import { SILENCES_VARIABLE, type OpenPagesResponse, type Silence } from "../../../../runtime/guardian/paging/silences";
import type { Alert } from "../../../../runtime/shared/alert-formats";
import { environment, pinned } from "../../../jobs/support/example-environment";
import type { Answer } from "../../support/doubles";
import { PagerDutyDouble } from "./pagerduty";
import { PlatformDouble } from "./platform";
import { GuardianProcess, type SimulatedAnswer, type SimulatedClock, type SimulatedRequest } from "./process";

export const [SECOND, MINUTE, HOUR] = [1_000, 60_000, 3_600_000];
export const START = Date.UTC(2027, 0, 4);
const DESTINATION = "https://destination/";

const [{ templates = [] }] = guardianJob(environment, pinned).group.tasks;
const SETTINGS: GuardianConfig = JSON.parse(templates.find((it) => it.destination === "local/settings.json")!.data);
const [{ rules }] = (ruleFile(environment) as { groups: { rules: Rule[] }[] }).groups;

interface Rule {
  alert: string;
  labels: object;
  annotations: Record<string, string>;
}

/** The labels of the Prometheus alert that each fault raises. */
const MEASURED: Readonly<Record<string, Record<string, string>>> = {
  "feed:ticker": { alertname: "FeedsSilent", feed: "ticker", pair: "BTC-USDT" },
  "feed:funding": { alertname: "FeedsSilent", feed: "funding", pair: "BTC-USDT" },
  orders: { alertname: "OrdersFailed", status: "failed" },
  disk: { alertname: "DiskFull", node: "server-1", disk: "/dev/sda1" },
  errors: { alertname: "ErrorsForUsers" },
  certificate: { alertname: "CertificateEnds", node: "witness" },
};

export type Received = Alert & Record<string, unknown> & { receivedAt: number };

/** Answers a request for an alert, which counts as received if the status is 200. Undefined refuses the connection. */
export type Destination = (request: SimulatedRequest, now: number) => SimulatedAnswer | undefined;

export class Simulation {
  readonly clock: SimulatedClock = { now: START, skewMs: 0 };
  readonly platform = new PlatformDouble(this.clock, environment.nodes);
  readonly faults = this.platform.faults;
  /** The values of Prometheus' alerts, by fault. */
  readonly values: Record<string, number> = { orders: 1, disk: 86, errors: 0.1, certificate: 20 * 86_400 };
  /** The number of further disks that are full. Each is a page of its own. */
  fullDisks = 0;
  /** The alerts that the destination has received as JSON. */
  readonly received: Received[] = [];
  readonly pagerDuty = new PagerDutyDouble(this.clock);
  /** Every request to the destination and the dead man's switch. */
  readonly requests: SimulatedRequest[] = [];
  /** When each request reached the alert destination. */
  readonly attempts: number[] = [];
  readonly heartbeats: number[] = [];
  /** Replaces the destination's acceptance. */
  destination: Destination | undefined;
  heartbeatReply = "OK";
  isPrometheusUp = true;
  /** The state of the alerts of Prometheus' double. A new Prometheus starts with "pending". */
  alertState = "firing";
  guardian!: GuardianProcess;
  /** The program that the next guardian runs. */
  bundle = readRuntimeProgramFiles("guardian")["guardian.mjs"];
  settings: GuardianConfig = {
    ...SETTINGS,
    alerts: { ...SETTINGS.alerts, destination: DESTINATION, deadManUrl: `${DESTINATION}alive` },
  };
  private silences: Silence[] = [];

  /** Makes PagerDuty's double the destination of the next guardian. */
  usePagerDuty(): this {
    const destination = `${DESTINATION}v2/enqueue?routing_key=${"a".repeat(32)}`;
    this.settings.alerts = { ...this.settings.alerts, destination, format: "pagerduty" };
    return this;
  }

  /** Starts a guardian, which replaces any earlier one without a stop signal. */
  async start(name = "server-2", bootedAt = START - 24 * HOUR): Promise<this> {
    this.guardian?.kill();
    const network = (request: SimulatedRequest) =>
      request.url.startsWith(DESTINATION)
        ? this.answerAsDestination(request)
        : request.url.startsWith(SETTINGS.prometheus!.url)
          ? this.answerAsPrometheus()
          : this.platform.answer(request);
    this.guardian = new GuardianProcess(this.bundle, this.settings, this.clock, network, { name, bootedAt });
    await this.guardian.runUntil(this.clock.now);
    return this;
  }

  async advance(ms: number): Promise<void> {
    await this.guardian.runUntil(this.clock.now + ms);
  }

  /** Turns faults on, and lets time pass. */
  async fail(faults: string, ms: number): Promise<void> {
    for (const fault of faults.split(" ")) this.faults.add(fault);
    await this.advance(ms);
  }

  /** Turns a fault on and off, and leaves it off. */
  async flap(fault: string, cycles: number, onMs = MINUTE, offMs = onMs): Promise<void> {
    for (let cycle = 0; cycle < cycles; cycle++) {
      await this.fail(fault, onMs);
      await this.recover(fault, offMs);
    }
  }

  /** Turns faults off, and lets time pass. */
  async recover(faults: string, ms: number): Promise<void> {
    for (const fault of faults.split(" ")) this.faults.delete(fault);
    await this.advance(ms);
  }

  async listOpen(): Promise<string[]> {
    return (await this.readPages()).pages.map(({ id }) => id);
  }

  async readPages(): Promise<OpenPagesResponse> {
    return JSON.parse((await this.guardian.call("GET", "/pages")).text);
  }

  /**
   * Writes what `gvfx alerts silence` does.
   * @param skewMs How far the operator's clock is ahead.
   */
  async silence(id: string, durationMs: number, skewMs = 0): Promise<void> {
    const page = (await this.readPages()).pages.find((it) => it.id === id);
    const conditions = page?.conditions ?? { [id]: { severity: "critical", level: 0 } };
    const until = new Date(this.clock.now + skewMs + durationMs).toISOString();
    this.silences = [...this.silences.filter((it) => it.id !== id), { id, until, durationMs, conditions }];
    this.platform.variables.set(SILENCES_VARIABLE, { silences: JSON.stringify(this.silences) });
  }

  /** Returns the received alerts as "change page", without notices of events. */
  listChanges(): string[] {
    return this.received.flatMap(({ change, pages }) =>
      pages ? [`${change} ${pages.map(({ id }) => id).join(" ")}`] : [],
    );
  }

  private answerAsDestination(request: SimulatedRequest): SimulatedAnswer | undefined {
    const { now } = this.clock;
    this.requests.push(request);
    if (request.url.endsWith("alive")) return (this.heartbeats.push(now), { status: 200, body: this.heartbeatReply });
    this.attempts.push(now);
    const answer = this.destination ? this.destination(request, now) : { status: 200 };
    if (answer?.status !== 200) return answer;
    if (this.settings.alerts.format === "pagerduty") return { ...answer, ...this.pagerDuty.answer(request) };
    this.received.push({ ...JSON.parse(request.body), receivedAt: now });
    return answer;
  }

  /** A double of Prometheus' /api/v1/rules. */
  private answerAsPrometheus(): Answer | undefined {
    if (!this.isPrometheusUp) return undefined;
    const disks = Array.from(
      { length: this.fullDisks },
      (_, n) => ["disk", { ...MEASURED.disk, disk: `/dev/vd${n}` }] as [string, Record<string, string>],
    );
    const raised = [...Object.entries(MEASURED).filter(([fault]) => this.faults.has(fault)), ...disks];
    const listAlerts = (rule: Rule) =>
      raised
        .filter(([, { alertname }]) => alertname === rule.alert)
        .map(([fault, labels]) => {
          const expand = (text: string) =>
            text
              .replace(/{{ \$value.*?}}/, String(this.values[fault]))
              .replace(/{{ \$labels\.(\w+) }}/g, (_, name) => labels[name]);
          const annotations = Object.fromEntries(
            Object.entries(rule.annotations).map(([name, text]) => [name, expand(text)]),
          );
          return { labels: { ...labels, ...rule.labels }, annotations, state: this.alertState };
        });
    const evaluated = rules.map((rule) => ({ name: rule.alert, health: "ok", alerts: listAlerts(rule) }));
    return { status: 200, body: { status: "success", data: { groups: [{ rules: evaluated }] } } };
  }
}
