/**
 * Two workers ingest and reconcile everything twice, so the data that orders rely on may be wrong. The guardian cannot stop
 * a worker that was started without the lease, so it turns the app's kill switch on.
 */
import { BREAKER_REASON, FALLBACK_CONFIG } from "./halt-record.mjs";
import { call, describe, parsed } from "./http.mjs";

const REASON = "gvfx-guardian: two workers ran";

/** @typedef {"off" | "guardian" | "breaker" | "operator"} SwitchHolder */

export class OneWorker {
  /**
   * @param { { api: string, readTimeoutMs: number }} settings @param {string} apiToken
   * @param {(severity: string, summary: string, facts: Record<string, string>) => void} tell told once of each thing
   */
  constructor(settings, apiToken, tell) {
    this.settings = settings;
    this.headers = { authorization: `Bearer ${apiToken}`, "x-ops-role": "operator", "x-actor": "gvfx-guardian" };
    this.tell = tell;
    /** What was last reported about the current pair of workers. @type {"no" | "failed" | "yes"} */
    this.halted = "no";
    /**
     * `held` until an operator clears the switch; `due` while it has to be set; `unknown` after a start, as a halt outlives the process.
     * @type {"unknown" | "none" | "held" | "due"}
     */
    this.hold = "unknown";
    this.busy = false;
  }

  /** Called after each round. @param {import("./verdict.mjs").Judgement | undefined} duplicates @param {string} owner */
  async look(duplicates, owner) {
    if (this.busy || duplicates === undefined) return;
    this.busy = true;
    try {
      // With `missingData: "fail"` a verdict also fails without a value: that is unreadable data, not a second worker.
      if (duplicates.verdict === "fail" && duplicates.value !== null) return await this.haltAndAlert(duplicates.reason, owner);
      // A failure leaves `hold` as it is for the next round, and an API that is down has its own alert.
      await this.keepHalt(owner).catch(() => undefined);
      if (duplicates.verdict !== "pass" || this.halted === "no") return;
      this.halted = "no";
      const trading = this.hold === "held" ? "Trading stays halted until you switch the kill switch off" : "Trading is not halted";
      this.tell("warning", `One worker runs again. ${trading}: check for duplicate orders and data first.`, { owner });
    } finally {
      this.busy = false;
    }
  }

  /** @param {string} evidence @param {string} owner */
  async haltAndAlert(evidence, owner) {
    const which = owner === "legacy" ? "the owner is legacy: stop the second worker on the legacy host" : `the owner is ${owner}: stop the legacy worker, which was started without the lease`;
    try {
      const holder = await this.readSwitch();
      const secure = holder === "guardian" || holder === "operator";
      if (secure && this.halted === "yes") return;
      if (holder === "off" && this.halted === "yes") this.halted = "no";
      const agents = secure ? await this.listAgents() : await this.setSwitch();
      this.hold = "held";
      if (this.halted === "yes") return;
      this.halted = "yes";
      this.tell("critical", `TWO WORKERS run (${evidence}). Trading was halted: the kill switch of ${agents.join(", ") || "the app"} is on. Act now: ${which}; gvfx lease status shows it. The switch is kept on until the alert "One worker runs again".`, { owner, halted: agents.join(" ") });
    } catch (error) {
      if (this.halted !== "no") return;
      this.halted = "failed";
      this.tell("critical", `TWO WORKERS run (${evidence}), and trading could not be halted (${describe(error)}); retrying. Act now: ${which}; gvfx lease status shows it.`, { owner, halted: "" });
    }
  }

  /** Takes the switch back from the circuit breaker, so that only an operator ends a halt. @param {string} owner */
  async keepHalt(owner) {
    // Reading the configuration creates one if there is none, which must not happen before the data has moved.
    if (this.hold === "none" || (this.hold === "unknown" && owner !== "nomad")) return;
    const holder = await this.readSwitch();
    if (this.hold === "unknown") this.hold = holder === "guardian" ? "held" : "none";
    else if (holder === "breaker" || (holder === "off" && this.hold === "due")) await this.setSwitch();
    else this.hold = holder === "off" ? "none" : "held";
  }

  /** @returns {Promise<SwitchHolder>} @throws {Error} when the switch cannot be read */
  async readSwitch() {
    const config = await this.ask("GET", "/agent/config");
    if (config.id === FALLBACK_CONFIG || typeof config.kill_switch !== "boolean") throw new Error("the app cannot read its kill switch");
    if (!config.kill_switch) return "off";
    if (config.kill_switch_reason === BREAKER_REASON) return "breaker";
    return config.kill_switch_reason === REASON ? "guardian" : "operator";
  }

  /** @returns {Promise<string[]>} */
  async listAgents() {
    return (await this.ask("GET", "/agents")).map((/** @type { { id: string }} */ { id }) => id);
  }

  /** @returns {Promise<string[]>} the agents whose kill switch is on now @throws {Error} when the API does not do it */
  async setSwitch() {
    if (this.hold === "held") this.hold = "due";
    const ids = await this.listAgents();
    if (ids.length === 0) throw new Error("GET /agents lists no agent");
    for (const id of ids) {
      const now = await this.ask("POST", `/agents/${encodeURIComponent(id)}/kill-switch`, { enabled: true, reason: REASON });
      if (now.enabled !== true) throw new Error(`the kill switch of ${id} is still off after it was set`);
    }
    this.hold = "held";
    return ids;
  }

  /** @param {string} method @param {string} path @param {object} [body] */
  async ask(method, path, body) {
    const { status, text } = await call(`${this.settings.api}${path}`, { method, headers: this.headers, body: body && JSON.stringify(body), timeoutMs: this.settings.readTimeoutMs });
    const answer = parsed(text);
    if (status !== 200 || answer === undefined) throw new Error(`${method} ${path} answered ${status}`);
    return answer;
  }
}
