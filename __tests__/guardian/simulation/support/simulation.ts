/** The whole guardian with its production settings, among doubles of the platform, Prometheus and the destination. */
import { guardianJob } from "../../../../constructs/jobs/guardian";
import { readRuntimeProgramFiles } from "../../../../constructs/jobs/program";
import { ruleFile } from "../../../../constructs/metrics/rules";
import type { GuardianConfig } from "../../../../runtime/guardian/config";
import { SILENCES_VARIABLE, type OpenPagesResponse, type Silence } from "../../../../runtime/guardian/paging/silences";
import type { Alert } from "../../../../runtime/shared/alert-formats";
import { environment, pinned } from "../../../jobs/support/example-environment";
import type { Answer } from "../../support/doubles";
import { PlatformDouble } from "./platform";
import { GuardianProcess, type SimulatedRequest } from "./process";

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

export class Simulation {
  readonly clock = { now: START };
  readonly platform = new PlatformDouble(this.clock, environment.nodes);
  readonly faults = this.platform.faults;
  /** The values of Prometheus' alerts, by fault. */
  readonly values: Record<string, number> = { orders: 1, disk: 86, errors: 0.1, certificate: 20 * 86_400 };
  readonly received: Received[] = [];
  /** When each request reached the alert destination. */
  readonly attempts: number[] = [];
  readonly heartbeats: number[] = [];
  /** Replaces the destination's acceptance. It may return undefined to refuse the connection. */
  destination: (() => Answer | undefined) | undefined;
  heartbeatReply = "OK";
  isPrometheusUp = true;
  /** The state of the alerts of Prometheus' double. A new Prometheus starts with "pending". */
  alertState = "firing";
  guardian!: GuardianProcess;
  bundle = readRuntimeProgramFiles("guardian")["guardian.mjs"];
  settings: GuardianConfig = {
    ...SETTINGS,
    alerts: { ...SETTINGS.alerts, destination: DESTINATION, deadManUrl: `${DESTINATION}alive` },
  };
  private silences: Silence[] = [];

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

  async readPages(): Promise<OpenPagesResponse> {
    return JSON.parse((await this.guardian.call("GET", "/pages")).text);
  }

  /** Writes what `gvfx alerts silence` does. */
  async silence(id: string, ms: number): Promise<void> {
    const page = (await this.readPages()).pages.find((it) => it.id === id);
    const conditions = page?.conditions ?? { [id]: { severity: "critical", level: 0 } };
    const until = new Date(this.clock.now + ms).toISOString();
    this.silences = [...this.silences.filter((it) => it.id !== id), { id, until, conditions }];
    this.platform.variables.set(SILENCES_VARIABLE, { silences: JSON.stringify(this.silences) });
  }

  /** Returns the received alerts as "change page", without notices of events. */
  listChanges(): string[] {
    return this.received.flatMap(({ change, pages }) =>
      pages ? [`${change} ${pages.map(({ id }) => id).join(" ")}`] : [],
    );
  }

  private answerAsDestination({ url, body }: SimulatedRequest): Answer | undefined {
    const { now } = this.clock;
    if (url.endsWith("alive")) return (this.heartbeats.push(now), { status: 200, body: this.heartbeatReply });
    this.attempts.push(now);
    const answer = this.destination ? this.destination() : { status: 200 };
    if (answer?.status === 200) this.received.push({ ...JSON.parse(body), receivedAt: now });
    return answer;
  }

  /** A double of Prometheus' /api/v1/rules. */
  private answerAsPrometheus(): Answer | undefined {
    if (!this.isPrometheusUp) return undefined;
    const listAlerts = (rule: Rule) =>
      Object.entries(MEASURED)
        .filter(([fault, { alertname }]) => alertname === rule.alert && this.faults.has(fault))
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
