/**
 * Enforces a trading halt, which is recorded both in Consul and in the app's kill switch. Sets whichever of the two is
 * missing, keeps the kill switch on, and notifies the operator of each halt and resume. Never ends a halt.
 */
import { describeKeyHolders } from "../../contracts/trading";
import {
  PLACEHOLDER_TRADING_AGENT_CONFIG_ID,
  findActiveHalt,
  formatHaltRecord,
  formatKillSwitchReason,
  KILL_SWITCH_API_PATH,
  parseHaltRecord,
  isKillSwitchLatched,
  type TradingAgentConfig,
  type TradingHalt,
  type TradingHaltRecord,
  type KillSwitch,
} from "./halt-record";
import { sendHttpRequest, tryParseJson } from "../shared/http";
import { describeError } from "../shared/errors";
import type { KvEntry, CutoverSwitches } from "./cutover-switches";
import type { ClockAndLogger } from "./clock-and-logger";
import type { PageStore } from "./paging/store";
import type { PersistedMonitorState } from "./state";

/**
 * Check interval during a halt. A caller that bypasses the gateway and clears the kill switch can trade for about this
 * long.
 */
export const HALT_CHECK_INTERVAL_MS = 1_000;
/** Timeout for requests to the app's API. Longer than the app's own 4 s timeout for reading its configuration. */
const API_TIMEOUT_MS = 5_000;

export class TradingHaltEnforcer {
  /** The halt record as last read from Consul. */
  private record: TradingHaltRecord | undefined;
  /** The active halt, if any. */
  halt: TradingHalt | undefined;
  /** Whether the halt record has been read from Consul at least once. */
  hasReadRecord = false;
  private checking = false;
  private nextIdleCheckAt = -Infinity;
  private lastProblems = "";

  /**
   * @param settings `api` is the gateway's URL, which routes to whichever of legacy and Nomad currently receives
   * traffic.
   */
  constructor(
    private readonly settings: { api: string; apiToken: string; key: string; idleIntervalMs: number },
    private readonly consul: Pick<CutoverSwitches, "request">,
    private readonly runtime: ClockAndLogger,
    private readonly pages: Pick<PageStore, "notify">,
    private readonly memory: PersistedMonitorState,
  ) {}

  /**
   * Reads the kill switch and the Consul record, and applies an active halt to whichever lacks it. Must be called every
   * `HALT_CHECK_INTERVAL_MS`.
   */
  async check(): Promise<void> {
    if (this.checking || (!this.halt && this.runtime.steadyNow() < this.nextIdleCheckAt)) return;
    this.checking = true;
    this.nextIdleCheckAt = this.runtime.steadyNow() + this.settings.idleIntervalMs;
    const problems: string[] = [];
    const note = (error: unknown) => void problems.push(describeError(error));
    try {
      // Read the kill switch before the halt record in Consul. Resuming trading writes them in the opposite order, so
      // the guardian never sees a cleared kill switch with an outdated halt record, and never halts trading again by
      // mistake.
      const killSwitch = await this.readKillSwitch().catch(note);
      const index = await this.readRecord().catch(note);
      // While the API is down and the kill switch cannot be read, keep the last known halt, which may not be recorded
      // in Consul yet.
      const remembered = this.halt && formatKillSwitchReason(this.halt);
      const halt = (this.halt = findActiveHalt(this.record, [killSwitch?.reason, remembered]));
      if (!halt) return;
      if (killSwitch && !isKillSwitchLatched(killSwitch)) await this.enableKillSwitch(halt).catch(note);
      if (index !== undefined && this.record?.state !== "halted") await this.storeRecord(halt, index).catch(note);
      if (problems.length > 0 && problems.join() !== this.lastProblems)
        this.runtime.log("warning", `a layer of the trading halt cannot be checked or set: ${problems.join("; ")}`);
      this.lastProblems = problems.join();
    } finally {
      this.checking = false;
    }
  }

  /**
   * Notifies the operator once when trading is halted, and once when it resumes. A halt is not a critical alert,
   * because the operator ordered it.
   * @param keyHolders The jobs whose orders the halt cannot stop.
   */
  announce(keyHolders: readonly string[] = []): void {
    const { record, memory } = this;
    // Without an active halt, use the halt record from Consul, because a halt may have been ordered and resumed between
    // two checks.
    const halt = this.halt ?? record;
    if (!halt) return;
    const notify = (resumed: boolean, summary: string): void => {
      const [kind, facts] = ["trading-halt", { since: halt.since, reason: halt.reason }];
      memory.announced = { since: halt.since, resumed };
      // Include an incident ID, so that a destination such as PagerDuty resolves the incident when trading resumes.
      const update = { change: resumed ? "resolved" : "new", pages: [{ id: kind, revision: 1 }] } as const;
      this.pages.notify({ kind, severity: resumed ? "info" : "warning", summary, facts }, update);
    };
    const remaining = ["Open positions stay open.", ...describeKeyHolders(keyHolders)].join(" ");
    if (memory.announced?.since !== halt.since || (this.halt && memory.announced.resumed))
      notify(false, `Trading was halted: ${halt.reason}. ${remaining} To resume: gvfx trading resume`);
    if (!this.halt && !memory.announced?.resumed)
      notify(true, `Trading was resumed. The halt's reason was: ${halt.reason}`);
  }

  /** Reads the halt record from Consul, and returns the key's modify index for a check-and-set write. */
  private async readRecord(): Promise<number> {
    const { key } = this.settings;
    const { status, text } = await this.consul.request("GET", key, "consistent");
    const entry: KvEntry | undefined = status === 404 ? { ModifyIndex: 0 } : tryParseJson<KvEntry[]>(text)?.[0];
    if (![200, 404].includes(status) || !entry) throw new Error(`GET of ${key} answered ${status}`);
    this.record = parseHaltRecord(Buffer.from(entry.Value ?? "", "base64").toString("utf8"));
    this.hasReadRecord = true;
    return entry.ModifyIndex;
  }

  private async storeRecord(halt: TradingHalt, index: number): Promise<void> {
    const { key } = this.settings;
    const { status, text } = await this.consul.request(
      "PUT",
      key,
      `cas=${index}`,
      formatHaltRecord({ state: "halted", ...halt }),
    );
    if (status !== 200) throw new Error(`PUT of ${key} answered ${status}`);
    if (text.trim() === "true") this.runtime.log("info", "stored the trading halt in Consul, for the gateways");
  }

  private async readKillSwitch(): Promise<KillSwitch> {
    const config = await this.requestApi<TradingAgentConfig>("GET", "/agent/config");
    if (config.id === PLACEHOLDER_TRADING_AGENT_CONFIG_ID || typeof config.kill_switch !== "boolean")
      throw new Error("the app cannot read its kill switch");
    return { enabled: config.kill_switch, reason: config.kill_switch_reason ?? null };
  }

  private async enableKillSwitch(halt: TradingHalt): Promise<void> {
    const { enabled } = await this.requestApi<Partial<KillSwitch>>("POST", KILL_SWITCH_API_PATH, {
      enabled: true,
      reason: formatKillSwitchReason(halt),
    });
    if (enabled !== true) throw new Error("the kill switch is still off after it was set");
    this.runtime.log("info", "turned the app's kill switch on, because trading is halted");
  }

  private async requestApi<T>(method: string, path: string, body?: object): Promise<T> {
    const { api, apiToken } = this.settings;
    const headers = { authorization: `Bearer ${apiToken}`, "x-ops-role": "operator", "x-actor": "gvfx-guardian" };
    const { status, text } = await sendHttpRequest(`${api}${path}`, {
      method,
      headers,
      body: body && JSON.stringify(body),
      timeoutMs: API_TIMEOUT_MS,
    });
    const response = tryParseJson<T>(text);
    if (status !== 200 || !response) throw new Error(`${method} ${path} answered ${status}`);
    return response;
  }
}
