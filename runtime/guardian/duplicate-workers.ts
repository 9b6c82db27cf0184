/**
 * Halts trading when two workers run. Two workers ingest and reconcile everything twice, so the data that orders rely
 * on may be wrong. The guardian cannot stop a worker that was started without the lease, so it turns on the app's kill
 * switch.
 */
import {
  CIRCUIT_BREAKER_KILL_SWITCH_REASON,
  PLACEHOLDER_TRADING_AGENT_CONFIG_ID,
  type TradingAgentConfig,
  type KillSwitch,
} from "./halt-record";
import { sendHttpRequest, tryParseJson } from "../shared/http";
import { describeError } from "../shared/errors";
import type { RollbackTriggerResult } from "./verdict";
import type { PageStore } from "./paging/store";

const PAGE = "two-workers";
const INTERVALS_TO_DETECT = 3;
const KILL_SWITCH_REASON = "gvfx-guardian: two workers ran";

type KillSwitchActivator = "off" | "guardian" | "breaker" | "operator";

export class DuplicateWorkerGuard {
  private readonly headers: Record<string, string>;
  /**
   * When the guardian last found the app's kill switch off and turned it on. Each change of this value sends a new
   * alert.
   */
  private haltedAt = 0;
  /**
   * Whether the guardian is keeping the app's kill switch on: `held` until an operator clears the switch, `due` while
   * the switch must be set again, and `unknown` after startup, because an earlier guardian may have set it.
   */
  private hold: "unknown" | "none" | "held" | "due" = "unknown";
  private busy = false;
  /**
   * Earliest time at which the duplicate-worker alert may resolve. After a restart, the guardian must first observe
   * enough runs of the app's data source monitor to detect a second worker.
   */
  private resolvesFrom: number;

  constructor(
    private readonly settings: { api: string; readTimeoutMs: number; monitorIntervalMs?: number },
    apiToken: string,
    private readonly pages: PageStore,
    private readonly steadyNow: () => number,
  ) {
    this.resolvesFrom = steadyNow() + INTERVALS_TO_DETECT * (settings.monitorIntervalMs ?? 0);
    this.headers = { authorization: `Bearer ${apiToken}`, "x-ops-role": "operator", "x-actor": "gvfx-guardian" };
  }

  /**
   * Halts trading if the rollback trigger for duplicate workers detects two workers, and otherwise maintains an
   * existing halt. Called after each round of the guardian's main loop.
   */
  async check(duplicates: RollbackTriggerResult | undefined, owner: string): Promise<void> {
    if (this.busy || duplicates === undefined) return;
    this.busy = true;
    try {
      // With `missingData: "fail"`, a "fail" verdict without a value means unreadable data rather than a second worker,
      // so it does not halt trading.
      if (duplicates.verdict === "fail" && duplicates.value !== null)
        return await this.haltAndReport(duplicates.reason, owner);
      // Ignore errors: the next check tries to maintain the halt again, and an API outage has its own alert.
      await this.maintainHalt(owner).catch(() => undefined);
      if (duplicates.verdict !== "pass" || this.steadyNow() < this.resolvesFrom) return;
      const trading =
        this.hold === "held" ? "Trading stays halted until you switch the kill switch off" : "Trading is not halted";
      const summary = `One worker runs again. ${trading}: check for duplicate orders and data first.`;
      this.pages.resolve(PAGE, { severity: "warning", summary, facts: { owner } });
    } finally {
      this.busy = false;
    }
  }

  private async haltAndReport(evidence: string, owner: string): Promise<void> {
    this.resolvesFrom = -Infinity;
    const which =
      owner === "legacy"
        ? "the owner is legacy: stop the second worker on the legacy host"
        : `the owner is ${owner}: stop the legacy worker, which was started without the lease`;
    const raise = (key: string, outcome: string, halted: readonly string[]): void => {
      const summary = `TWO WORKERS run (${evidence})${outcome} Act now: ${which}; gvfx lease status shows it.`;
      const facts = { owner, halted: halted.join(" ") };
      const rank = { severity: "critical", level: this.haltedAt, levelKind: "time" } as const;
      this.pages.raise(PAGE, "one-worker", { key, ...rank, summary, facts });
    };
    try {
      const holder = await this.readSwitch();
      const agents = holder === "guardian" || holder === "operator" ? await this.listAgents() : await this.setSwitch();
      if (holder === "off") this.haltedAt = this.steadyNow();
      this.hold = "held";
      const until = 'is on, and is kept on until the alert "One worker runs again".';
      raise("halted", `. Trading was halted: the kill switch of ${agents.join(", ") || "the app"} ${until}`, agents);
    } catch (error) {
      if (this.hold !== "held")
        raise("trading", `, and trading could not be halted (${describeError(error)}); retrying.`, []);
    }
  }

  /**
   * Sets the kill switch again if the app's circuit breaker has overwritten the switch's reason. Otherwise the breaker
   * would turn the switch off after its cooldown, although only an operator may end the halt.
   */
  private async maintainHalt(owner: string): Promise<void> {
    // After startup, read the kill switch only once Nomad owns the worker: the request creates the app's agent
    // configuration if there is none, which must not happen before the data move.
    if (this.hold === "none" || (this.hold === "unknown" && owner !== "nomad")) return;
    const holder = await this.readSwitch();
    if (this.hold === "unknown") this.hold = holder === "guardian" ? "held" : "none";
    else if (holder === "breaker" || (holder === "off" && this.hold === "due")) await this.setSwitch();
    else this.hold = holder === "off" ? "none" : "held";
  }

  /**
   * Returns who turned the kill switch on, or "off".
   * @throws If the switch cannot be read.
   */
  private async readSwitch(): Promise<KillSwitchActivator> {
    const config = await this.requestApi<TradingAgentConfig>("GET", "/agent/config");
    if (config.id === PLACEHOLDER_TRADING_AGENT_CONFIG_ID || typeof config.kill_switch !== "boolean")
      throw new Error("the app cannot read its kill switch");
    if (!config.kill_switch) return "off";
    if (config.kill_switch_reason === CIRCUIT_BREAKER_KILL_SWITCH_REASON) return "breaker";
    return config.kill_switch_reason === KILL_SWITCH_REASON ? "guardian" : "operator";
  }

  private async listAgents(): Promise<string[]> {
    return (await this.requestApi<{ id: string }[]>("GET", "/agents")).map(({ id }) => id);
  }

  /**
   * Turns on the kill switch of every agent, and returns the agents' IDs.
   * @throws If the API does not turn it on.
   */
  private async setSwitch(): Promise<string[]> {
    if (this.hold === "held") this.hold = "due";
    const ids = await this.listAgents();
    if (ids.length === 0) throw new Error("GET /agents lists no trading agent, so no kill switch can be turned on");
    for (const id of ids) {
      const now = await this.requestApi<Partial<KillSwitch>>("POST", `/agents/${encodeURIComponent(id)}/kill-switch`, {
        enabled: true,
        reason: KILL_SWITCH_REASON,
      });
      if (now.enabled !== true) throw new Error(`the kill switch of ${id} is still off after it was set`);
    }
    this.hold = "held";
    return ids;
  }

  private async requestApi<T>(method: string, path: string, body?: object): Promise<T> {
    const { status, text } = await sendHttpRequest(`${this.settings.api}${path}`, {
      method,
      headers: this.headers,
      body: body && JSON.stringify(body),
      timeoutMs: this.settings.readTimeoutMs,
    });
    const answer = tryParseJson<T>(text);
    if (status !== 200 || answer === undefined) throw new Error(`${method} ${path} answered ${status}`);
    return answer;
  }
}
