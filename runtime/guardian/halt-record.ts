/** The two stored forms of a trading halt, shared by the guardian and the CLI: Consul's record, and the kill switch's reason. */

/** `since` is an ISO time, or empty if the key was written manually. */
export interface Halt {
  readonly since: string;
  readonly reason: string;
}

/** A resume keeps the record, so that the kill switch of an ended halt is not mistaken for a new halt. */
export type HaltRecord = Halt &
  ({ readonly state: "halted" } | { readonly state: "resumed"; readonly resumedAt: string });

export interface KillSwitch {
  readonly enabled: boolean;
  readonly reason: string | null;
}

/** Response of the app's GET /agent/config. */
export interface AgentConfig {
  readonly id?: string;
  readonly kill_switch?: boolean;
  readonly kill_switch_reason?: string | null;
}

/** The gateway's template tests for this prefix. Any other value halts. */
export const RESUMED_PREFIX = '{"state":"resumed"';
/** The app's circuit breaker overwrites any reason with this one, and after its cooldown clears a switch that has it. */
export const BREAKER_REASON = "account_risk_circuit_breaker";
/** The id of the made-up configuration, with the switch off, that the app returns when its store fails. */
export const FALLBACK_CONFIG = "local-fallback";
/** The app has one kill switch, and ignores the agent's id. */
export const KILL_SWITCH_PATH = "/agents/gold-rl-agent/kill-switch";
export const SWITCH_REASON_PREFIX = "gvfx-halt ";

/** @returns the key's value */
export function formatRecord({ state, ...rest }: HaltRecord): string {
  return JSON.stringify({ state, ...rest });
}

/**
 * @param value of the key
 * @returns undefined if trading was never halted
 */
export function parseRecord(value: string | undefined = ""): HaltRecord | undefined {
  const text = value.trim();
  if (text === "") return undefined;
  const { since = "", reason = text, resumedAt = "" } = parseStrings(text);
  return text.startsWith(RESUMED_PREFIX)
    ? { state: "resumed", since, reason, resumedAt }
    : { state: "halted", since, reason };
}

/** @returns the string fields of a JSON object; none for other text */
function parseStrings(text: string): Record<string, string> {
  try {
    return Object.fromEntries(
      Object.entries<string>(JSON.parse(text)).filter(([, field]) => typeof field === "string"),
    );
  } catch {
    return {};
  }
}

/** @returns a kill switch's reason from which the halt can be recovered without Consul */
export function formatSwitchReason({ since, reason }: Halt): string {
  return `${SWITCH_REASON_PREFIX}${since}: ${reason}`;
}

/**
 * @param text a kill switch's reason
 * @returns undefined if no halt set it
 */
export function parseSwitchReason(text: string | null | undefined): Halt | undefined {
  const match = new RegExp(`^${SWITCH_REASON_PREFIX}(\\S*): ([^]*)$`).exec(text ?? "");
  return match ? { since: match[1], reason: match[2] } : undefined;
}

/**
 * Returns the halt in force. One that was ordered while Consul was down exists only in a kill switch's reason, which
 * counts even if the switch is off: a stale dashboard clears the switch and leaves the reason.
 */
export function findHalt(
  record: HaltRecord | undefined,
  switchReasons: readonly (string | null | undefined)[],
): Halt | undefined {
  if (record?.state === "halted") return { since: record.since, reason: record.reason };
  return switchReasons.map(parseSwitchReason).find((halt) => halt && (!record || halt.since > record.resumedAt));
}

/** @returns whether it is on, and the app will not turn it off by itself */
export function staysOn({ enabled, reason }: KillSwitch): boolean {
  return enabled && reason !== BREAKER_REASON;
}
