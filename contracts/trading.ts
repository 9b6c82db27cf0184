/** Paths and status of a trading halt, shared by the gateway and the CLI (docs/guides/trading.md#halt-and-resume-trading). */

/**
 * Path at which the gateway itself responds to GET with `{ "trading": "halted" | "open", "inFlight": <requests that may
 * open a position> }`.
 */
export const TRADING_STATE_PATH = "/.gvfx/trading";

/**
 * HTTP status of a request that the gateway blocks during a trading halt: 423 Locked. A 5xx would count as an outage in
 * the error ratios, and invite a retry.
 */
export const TRADING_HALTED_HTTP_STATUS = 423;

/**
 * The app's API route for its trading agent's configuration. The gateway watches requests to it during a trading halt,
 * because saving the configuration can turn off the app's kill switch.
 */
export const TRADING_AGENT_CONFIG_ROUTE = "/agent/config";

/** Returns the warning that a halt prints about `jobs`, or none. */
export function describeKeyHolders(jobs: readonly string[]): string[] {
  if (jobs.length === 0) return [];
  return [
    `The halt cannot stop orders from these holders of the exchange's key: ${jobs.join(", ")}. ` +
      "Stop those jobs in Nomad, or disable the key at the exchange.",
  ];
}
