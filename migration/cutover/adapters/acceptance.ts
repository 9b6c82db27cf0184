/** Runs the checks of `gvfx smoke` and `gvfx sections` as cutover gates. */
import { pollUntil, type PollOptions } from "../../../scripts/command/poll";
import type { Connection } from "../../../scripts/systems/connection";
import { resolveGoldAndCryptoCheckOptions, resolveSmokeOptions } from "../../../scripts/health/acceptance/options";
import { runAcceptanceChecks, type CheckResult } from "../../../scripts/health/acceptance/result";
import { combineCheckResults } from "../combine-checks";
import { createGoldAndCryptoPageChecks } from "../../../scripts/health/acceptance/sections";
import { POLLED_MARKET_DATA_WAIT_TIMEOUT, smokeChecks } from "../../../scripts/health/acceptance/smoke";
import type { CutoverSettings } from "../settings";
import type { CutoverClients } from "../clients";

/**
 * Ids of the smoke checks for market data. "alive" (new rows arrive) is needed because "fresh" (recent rows exist)
 * would keep passing for minutes after the worker stopped writing.
 */
export const FRESH_DATA_CHECK_IDS = ["fresh", "alive"];

const POLL_INTERVAL_MS = 5_000;

/**
 * Repeats the smoke checks as long as the data freshness check is the only one that fails. A worker that has just been
 * started, by the data move or a rollback, has no recent trades or open interest until its first poll of the exchange.
 */
export async function retrySmokeChecksWhileFeedsStale(
  runOnce: () => Promise<CheckResult[]>,
  say: (line: string) => void,
  polling: Pick<PollOptions, "signal" | "clock">,
): Promise<CheckResult[]> {
  const isFinal = (checks: readonly CheckResult[]): boolean =>
    checks.flatMap(({ id, outcome }) => (outcome.verdict === "fail" ? [id] : [])).join() !== "fresh";
  const checks = await runOnce();
  if (isFinal(checks)) return checks;
  say(`waiting up to ${POLLED_MARKET_DATA_WAIT_TIMEOUT} for the worker's next poll: some feeds are stale`);
  return pollUntil(runOnce, isFinal, {
    ...polling,
    ms: POLLED_MARKET_DATA_WAIT_TIMEOUT.milliseconds,
    everyMs: POLL_INTERVAL_MS,
  });
}

export function createCutoverAcceptanceChecks(
  connection: Connection,
  { commands }: CutoverSettings,
  say: (line: string) => void,
): Pick<CutoverClients, "smoke" | "freshData" | "sections"> {
  return {
    async smoke(side, signal) {
      const checks = smokeChecks(await resolveSmokeOptions(connection, side, signal));
      return combineCheckResults(
        await retrySmokeChecksWhileFeedsStale(() => runAcceptanceChecks(checks, signal), say, { signal }),
        `${commands.smoke}${side === "nomad" ? "" : ` --side ${side}`}`,
      );
    },
    async freshData(signal) {
      const checks = smokeChecks(await resolveSmokeOptions(connection, "nomad", signal)).filter(({ id }) =>
        FRESH_DATA_CHECK_IDS.includes(id),
      );
      return combineCheckResults(await runAcceptanceChecks(checks, signal), commands.smoke);
    },
    sections: async (expected, signal) =>
      combineCheckResults(
        await runAcceptanceChecks(
          createGoldAndCryptoPageChecks(await resolveGoldAndCryptoCheckOptions(connection, expected)),
          signal,
        ),
        `${commands.sections}${expected === "open" ? "" : ` --expect ${expected}`}`,
      ),
  };
}
