/**
 * Formats and parses the two stored forms of a trading halt: the record in Consul, and the reason of the app's kill
 * switch. Shared by the guardian and the CLI.
 */

/** A trading halt. `since` is an ISO timestamp, or empty if the Consul key was written manually. */
export interface TradingHalt {
  readonly since: string;
  readonly reason: string;
}

/**
 * The latest halt as stored in Consul. Resuming keeps the record, so that the kill switch of an ended halt is not
 * mistaken for a new halt.
 */
export type TradingHaltRecord = TradingHalt &
  ({ readonly state: "halted" } | { readonly state: "resumed"; readonly resumedAt: string });

export interface KillSwitch {
  readonly enabled: boolean;
  readonly reason: string | null;
}

/** Response of the app's GET /agent/config. */
export interface TradingAgentConfig {
  readonly id?: string;
  readonly kill_switch?: boolean;
  readonly kill_switch_reason?: string | null;
}

/** Prefix of the Consul halt record after trading resumes. The gateway treats any other non-empty value as a halt. */
export const TRADING_RESUMED_JSON_PREFIX = '{"state":"resumed"';
/**
 * The kill switch reason that the app's circuit breaker sets, overwriting any other. After its cooldown, the breaker
 * turns off a switch with this reason.
 */
export const CIRCUIT_BREAKER_KILL_SWITCH_REASON = "account_risk_circuit_breaker";
/**
 * ID of the placeholder configuration that the app returns when its store fails. It always shows the kill switch as
 * off.
 */
export const PLACEHOLDER_TRADING_AGENT_CONFIG_ID = "local-fallback";
/** API path that sets the kill switch. The app has a single kill switch, and ignores the agent ID in the path. */
export const KILL_SWITCH_API_PATH = "/agents/gold-rl-agent/kill-switch";
export const KILL_SWITCH_REASON_PREFIX = "gvfx-halt ";

/** Serializes a halt record as the value of its Consul key. */
export function formatHaltRecord({ state, ...rest }: TradingHaltRecord): string {
  return JSON.stringify({ state, ...rest });
}

/** Parses the value of the halt's Consul key. Returns undefined if trading was never halted. */
export function parseHaltRecord(value: string | undefined = ""): TradingHaltRecord | undefined {
  const text = value.trim();
  if (text === "") return undefined;
  const { since = "", reason = text, resumedAt = "" } = parseStringFields(text);
  return text.startsWith(TRADING_RESUMED_JSON_PREFIX)
    ? { state: "resumed", since, reason, resumedAt }
    : { state: "halted", since, reason };
}

/** Returns the string fields of a JSON object, or an empty object if the text is not JSON. */
function parseStringFields(text: string): Record<string, string> {
  try {
    return Object.fromEntries(
      Object.entries<string>(JSON.parse(text)).filter(([, field]) => typeof field === "string"),
    );
  } catch {
    return {};
  }
}

/** Encodes a halt as a kill switch reason, so that the halt can be recovered without Consul. */
export function formatKillSwitchReason({ since, reason }: TradingHalt): string {
  return `${KILL_SWITCH_REASON_PREFIX}${since}: ${reason}`;
}

/** Decodes the halt in a kill switch reason. Returns undefined if the reason was not set by a halt. */
export function parseKillSwitchReason(text: string | null | undefined): TradingHalt | undefined {
  const match = new RegExp(`^${KILL_SWITCH_REASON_PREFIX}(\\S*): ([^]*)$`).exec(text ?? "");
  return match ? { since: match[1], reason: match[2] } : undefined;
}

/**
 * Returns the active trading halt, from the Consul record or else from a kill switch reason, where a halt is stored
 * while Consul is down. The reason counts even if the switch is off, because an outdated page of the app's frontend
 * can clear the switch but leaves the reason.
 */
export function findActiveHalt(
  record: TradingHaltRecord | undefined,
  switchReasons: readonly (string | null | undefined)[],
): TradingHalt | undefined {
  if (record?.state === "halted") return { since: record.since, reason: record.reason };
  return switchReasons.map(parseKillSwitchReason).find((halt) => halt && (!record || halt.since > record.resumedAt));
}

/** Returns whether the kill switch is on and the app will not turn it off automatically. */
export function isKillSwitchLatched({ enabled, reason }: KillSwitch): boolean {
  return enabled && reason !== CIRCUIT_BREAKER_KILL_SWITCH_REASON;
}
