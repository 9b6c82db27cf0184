/** Keeps the latest result of each health check. Checks run independently, so one that hangs delays no other. */
import { describeAllocationFailure } from "./allocations";
import type { ProcedureClaimTracker } from "./claims";
import type { Clocks } from "./clock-and-logger";
import type { TradingAgentConfig } from "./halt-record";
import { HttpStatusError, isForbidden, sendHttpRequest, tryParseJson } from "../shared/http";
import { describeError } from "../shared/errors";
import { NomadClient } from "../shared/nomad";
import { checkEndpoint } from "./probes";
import type { KvEntry, CutoverSwitches } from "./cutover-switches";
import { MarketDataFreshness } from "./ingestion-runs";
import type { GuardianCredentials, GuardianConfig } from "./config";

/** Results of the health checks. Each value comes from the last successful read. */
export interface HealthCheckResults {
  /** Latest error of each check, by check ID. A check that has never finished has no entry. */
  errors: Record<string, string | undefined>;
  owner?: string;
  traffic?: string;
  leaseHeld?: boolean;
  /** Names of the nodes that Nomad reports as down or disconnected. */
  nodesDown: string[];
  /** Description of the worker job's state in Nomad, while no worker holds the lease. */
  workerState?: string;
  /** Whether market data is fresh according to the app's own thresholds. */
  fresh?: boolean;
  /** By the steady clock. */
  dataChangedAt: number;
  /** Whether new market data has arrived since this guardian first read its status. */
  dataAdvanced?: boolean;
  /** The kill switch's reason, or undefined while the switch is off. */
  killSwitch?: string;
}

/** Returns whether the health check with this ID covers a data plane service. */
const isDataPlaneCheck = (id: string): boolean => id.startsWith("service:");

export class HealthObserver {
  private readonly apiToken: string;
  readonly nomad: NomadClient;
  readonly latest: HealthCheckResults;
  private dataTimestamps = "";
  private readonly freshness: MarketDataFreshness;
  /** The errors that `latest.errors` describes, by check ID. */
  private readonly failures: Record<string, unknown> = {};
  /** By the steady clock. */
  dataPlaneDownAt = -Infinity;
  private readonly running = new Set<string>();
  readonly checks: Record<string, () => Promise<void>>;

  constructor(
    readonly settings: GuardianConfig,
    access: GuardianCredentials,
    private readonly clocks: Clocks,
    readonly switches: CutoverSwitches,
    readonly claims: ProcedureClaimTracker,
  ) {
    this.apiToken = access.apiToken;
    this.nomad = new NomadClient(access.nomad, settings.namespace);
    this.latest = { errors: {}, nodesDown: [], dataChangedAt: clocks.steadyNow() };
    this.freshness = new MarketDataFreshness(clocks);
    this.checks = {
      consul: () => this.readConsul(),
      nomad: () => this.readNomad(),
      data: () => this.readMarketData(),
      "kill-switch": () => this.readKillSwitch(),
      ...Object.fromEntries(
        settings.outages.endpoints.map(({ id, url }) => [
          id,
          () => checkEndpoint(url, settings.sources.probeTimeoutMs),
        ]),
      ),
    };
  }

  /** Starts every health check that is not already running, and waits for the results. */
  async poll(): Promise<void> {
    const idle = Object.keys(this.checks).filter((id) => !this.running.has(id));
    await Promise.all(
      idle.map(async (id) => {
        this.running.add(id);
        this.latest.errors[id] = await this.check(id);
        this.running.delete(id);
      }),
    );
  }

  /** Runs the data plane's health checks now, to update `dataPlaneDownAt`. */
  async checkDataPlane(): Promise<void> {
    await Promise.all(
      Object.keys(this.checks)
        .filter(isDataPlaneCheck)
        .map((id) => this.check(id)),
    );
  }

  /** Runs one health check, and returns its error message, or undefined if it passes. */
  private async check(id: string): Promise<string | undefined> {
    const error = await this.checks[id]().then(
      () => undefined,
      (failure: unknown) => failure,
    );
    this.failures[id] = error;
    if (error && isDataPlaneCheck(id)) this.dataPlaneDownAt = this.clocks.steadyNow();
    return error ? describeError(error) : undefined;
  }

  /** Returns whether every health check has finished at least once. */
  hasAllResults(): boolean {
    return Object.keys(this.checks).every((id) => id in this.latest.errors);
  }

  /** Returns why the guardian cannot observe the platform, or undefined if it can read both Consul and Nomad. */
  findFailure(): string | undefined {
    const { errors } = this.latest;
    const id = ["consul", "nomad"].find((name) => !(name in errors) || errors[name]);
    return id && `${id} cannot be read`;
  }

  /**
   * Returns whether this guardian's container has outlived its allocation, which can happen when Docker crashes. Nomad
   * then revokes the token, removes the socket and starts another guardian. The orphan would report healthy servers as
   * down.
   */
  isOrphaned(): boolean {
    const { consul, nomad } = this.failures;
    return isForbidden(consul) && (nomad as NodeJS.ErrnoException | undefined)?.code === "ENOENT";
  }

  private async readConsul(): Promise<void> {
    const [{ owner, traffic }, lease] = await Promise.all([
      this.switches.read(),
      this.readKey(this.settings.keys.workerLease),
      this.readClaims(),
    ]);
    Object.assign(this.latest, { owner: owner.value, traffic: traffic.value, leaseHeld: Boolean(lease?.Session) });
  }

  async readClaims(): Promise<void> {
    this.claims.update(await this.readValue(this.settings.keys.claims));
  }

  /** Returns a Consul key's value, or an empty string if the key does not exist. */
  async readValue(key: string): Promise<string> {
    return Buffer.from((await this.readKey(key))?.Value ?? "", "base64").toString("utf8");
  }

  private async readKey(key: string): Promise<KvEntry | undefined> {
    const { status, text } = await this.switches.request("GET", key, "consistent");
    if (status === 404) return undefined;
    const entry = tryParseJson<KvEntry[]>(text)?.[0];
    if (status !== 200 || entry === undefined) throw new HttpStatusError(status, `GET of ${key} answered ${status}`);
    return entry;
  }

  private async readNomad(): Promise<void> {
    const nodes = await this.nomad.listNodes();
    // A replaced machine leaves a down node entry with the same name, so a name is down only if all its entries are.
    const up = nodes.filter(({ Status }) => !["down", "disconnected"].includes(Status)).map(({ Name }) => Name);
    this.latest.nodesDown = nodes.map(({ Name }) => Name).filter((name) => !up.includes(name));
    this.latest.workerState =
      this.latest.owner === "nomad" && !this.latest.leaseHeld ? await this.describeWorkerJob() : undefined;
  }

  private async describeWorkerJob(): Promise<string> {
    const id = this.settings.outages.workerJob;
    const job = await this.nomad.job(id);
    if (!job || job.Stop) return `${id} is stopped`;
    const [newest] = (await this.nomad.allocations(id)).sort((a, b) => b.CreateIndex - a.CreateIndex);
    return newest
      ? `${id} on ${newest.NodeName} is ${newest.ClientStatus}: ${describeAllocationFailure(newest)}`
      : `${id} has no allocation`;
  }

  private async readMarketData(): Promise<void> {
    const rows: { source_type: string; last_seen_at: string | null }[] = await this.readApi("/data-sources/status");
    const timestamps = rows
      .filter(({ source_type }) => source_type.startsWith("bingx_"))
      .map((row) => row.last_seen_at)
      .join();
    if (timestamps !== this.dataTimestamps) {
      this.latest.dataChangedAt = this.clocks.steadyNow();
      this.latest.dataAdvanced = this.dataTimestamps !== "";
    }
    this.dataTimestamps = timestamps;
    this.latest.fresh = this.freshness.check(rows);
  }

  private async readKillSwitch(): Promise<void> {
    const { owner } = this.latest;
    // GET /agent/config creates the configuration if there is none, which must not happen before the data has moved.
    if (owner !== "nomad" || this.claims.isInDowntime()) {
      this.latest.killSwitch = undefined;
      if (owner !== "legacy")
        throw new Error("the kill switch is not checked unless Nomad owns the worker and no downtime is planned");
      return;
    }
    const config = await this.readApi<TradingAgentConfig>("/agent/config");
    this.latest.killSwitch = config.kill_switch ? config.kill_switch_reason || "no reason given" : undefined;
  }

  async readApi<T>(path: string): Promise<T> {
    const { sources, outages } = this.settings;
    const headers = {
      authorization: `Bearer ${this.apiToken}`,
      ...(this.latest.owner === "nomad" ? { [outages.sideHeader]: "nomad" } : {}),
    };
    const { status, text } = await sendHttpRequest(`${sources.api}${path}`, {
      headers,
      timeoutMs: sources.readTimeoutMs,
    });
    if (status !== 200) throw new Error(`GET ${path} answered ${status}`);
    return JSON.parse(text);
  }
}
