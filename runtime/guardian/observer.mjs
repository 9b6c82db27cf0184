/** Keeps the latest result of each health check. Checks run independently, so one that hangs delays no other. */
import { reasonOf } from "./allocations.mjs";
import { call, describe, parsed } from "./http.mjs";
import { NomadJobs } from "./nomad-jobs.mjs";
import { checkEndpoint } from "./probes.mjs";
import { provesFreshness } from "./runs.mjs";

/**
 * @typedef {object} Endpoint
 * @property {string} id of its finding: "node:server-1", "service:postgres", "vault", "api"
 * @property {string} title
 * @property {string} url
 * @property {boolean} [gateway] users reach it through the gateway
 */
/**
 * @typedef {object} OutageSettings
 * @property {readonly Endpoint[]} endpoints
 * @property {string} workerJob
 * @property {string} sideHeader makes the gateway read from Nomad, wherever traffic goes
 * @property {string} variable of Nomad, which holds the open incidents
 * @property {number} checkIntervalMs
 * @property {number} pageAfterMs
 * @property {number} resolveAfterMs
 * @property {number} [maxSilenceMs] of a worker that streams market data
 */
/**
 * @typedef {object} Observation values are the last that were read successfully
 * @property {Record<string, string | undefined>} errors by check; a check that has not finished yet has no entry
 * @property {string} [owner]
 * @property {string} [traffic]
 * @property {boolean} [leaseHeld]
 * @property {string[]} nodesDown according to Nomad
 * @property {string} [workerState] what Nomad says about the worker's job
 * @property {boolean} [fresh] by the app's own thresholds
 * @property {number} dataChangedAt
 * @property {boolean} [dataAdvanced] market data has changed since the first read
 * @property {string} [killSwitch] its reason, while it is on
 */

/** @param {string} id of a check @returns {boolean} */
const isDataPlane = (id) => id.startsWith("service:");

export class Observer {
  /**
   * @param {import("./watch.mjs").Settings} settings @param {import("./watch.mjs").Access} access @param {() => number} now
   * @param {import("./rollback.mjs").Switches} switches @param {import("./claims.mjs").Claims} claims
   */
  constructor(settings, access, now, switches, claims) {
    this.settings = settings;
    this.apiToken = access.apiToken;
    this.nomad = new NomadJobs(access.nomad, settings.namespace);
    this.now = now;
    this.switches = switches;
    this.claims = claims;
    /** @type {Observation} */
    this.latest = { errors: {}, nodesDown: [], dataChangedAt: now() };
    this.dataTimestamps = "";
    this.dataPlaneDownAt = -Infinity;
    /** @type {Set<string>} */
    this.running = new Set();
    /** @type {Record<string, () => Promise<void>>} */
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

  /** Starts each check that is not still running. @returns {Promise<void>} */
  async poll() {
    const idle = Object.keys(this.checks).filter((id) => !this.running.has(id));
    await Promise.all(
      idle.map(async (id) => {
        this.running.add(id);
        this.latest.errors[id] = await this.check(id);
        this.running.delete(id);
      }),
    );
  }

  /** Brings `dataPlaneDownAt` up to date. @returns {Promise<void>} */
  async checkDataPlane() {
    await Promise.all(
      Object.keys(this.checks)
        .filter(isDataPlane)
        .map((id) => this.check(id)),
    );
  }

  /** @param {string} id @returns {Promise<string | undefined>} its error */
  async check(id) {
    const error = await this.checks[id]().then(() => undefined, describe);
    if (error && isDataPlane(id)) this.dataPlaneDownAt = this.now();
    return error;
  }

  /** @returns {boolean} whether every check has finished at least once */
  complete() {
    return Object.keys(this.checks).every((id) => id in this.latest.errors);
  }

  /** @returns {Promise<void>} */
  async readConsul() {
    const [{ owner, traffic }, lease] = await Promise.all([
      this.switches.read(),
      this.readKey(this.settings.keys.workerLease),
      this.readClaims(),
    ]);
    Object.assign(this.latest, { owner: owner.value, traffic: traffic.value, leaseHeld: Boolean(lease?.Session) });
  }

  /** @returns {Promise<void>} */
  async readClaims() {
    this.claims.update(
      Buffer.from((await this.readKey(this.settings.keys.claims))?.Value ?? "", "base64").toString("utf8"),
    );
  }

  /** @param {string} key @returns {Promise<{ Session?: string, Value?: string } | undefined>} */
  async readKey(key) {
    const { status, text } = await this.switches.request("GET", key, "consistent");
    if (status === 404) return undefined;
    const entry = parsed(text)?.[0];
    if (status !== 200 || entry === undefined) throw new Error(`GET of ${key} answered ${status}`);
    return entry;
  }

  /** @returns {Promise<void>} */
  async readNomad() {
    /** @type {import("./nomad-jobs.mjs").Node[]} */
    const nodes = (await this.nomad.get("/v1/nodes")) ?? [];
    // A replaced machine leaves a dead entry with the same name.
    const up = nodes.filter(({ Status }) => !["down", "disconnected"].includes(Status)).map(({ Name }) => Name);
    this.latest.nodesDown = nodes.map(({ Name }) => Name).filter((name) => !up.includes(name));
    this.latest.workerState =
      this.latest.owner === "nomad" && !this.latest.leaseHeld ? await this.describeWorkerJob() : undefined;
  }

  /** @returns {Promise<string>} */
  async describeWorkerJob() {
    const id = this.settings.outages.workerJob;
    const job = await this.nomad.job(id);
    if (!job || job.Stop) return `${id} is stopped`;
    const [newest] = (await this.nomad.allocations(id)).sort((a, b) => b.CreateIndex - a.CreateIndex);
    return newest
      ? `${id} on ${newest.NodeName} is ${newest.ClientStatus}: ${reasonOf(newest)}`
      : `${id} has no allocation`;
  }

  /** @returns {Promise<void>} */
  async readMarketData() {
    /** @type { { source_type: string, last_seen_at: string | null }[]} */
    const rows = await this.readApi("/data-sources/status");
    const timestamps = rows
      .filter(({ source_type }) => source_type.startsWith("bingx_"))
      .map((row) => row.last_seen_at)
      .join();
    if (timestamps !== this.dataTimestamps) {
      this.latest.dataChangedAt = this.now();
      this.latest.dataAdvanced = this.dataTimestamps !== "";
    }
    this.dataTimestamps = timestamps;
    this.latest.fresh = provesFreshness(rows, this.now());
  }

  /** @returns {Promise<void>} */
  async readKillSwitch() {
    // This route creates the configuration if there is none, which must not happen before the data has moved.
    if (this.latest.owner !== "nomad" || this.claims.inDowntime()) return void (this.latest.killSwitch = undefined);
    const config = await this.readApi("/agent/config");
    this.latest.killSwitch = config.kill_switch ? config.kill_switch_reason || "no reason given" : undefined;
  }

  /** @param {string} path @returns {Promise<any>} */
  async readApi(path) {
    const { sources, outages } = this.settings;
    const headers = {
      authorization: `Bearer ${this.apiToken}`,
      ...(this.latest.owner === "nomad" ? { [outages.sideHeader]: "nomad" } : {}),
    };
    const { status, text } = await call(`${sources.api}${path}`, { headers, timeoutMs: sources.readTimeoutMs });
    if (status !== 200) throw new Error(`GET ${path} answered ${status}`);
    return JSON.parse(text);
  }
}
