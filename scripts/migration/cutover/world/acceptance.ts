/** Runs the checks of `gvfx smoke` and `gvfx sections` as cutover gates. */
import type { Connection } from "../../../systems/connection";
import { resolveSectionCheckOptions, resolveSmokeOptions } from "../../../health/acceptance/options";
import { combineCheckResults, runAcceptanceChecks } from "../../../health/acceptance/result";
import { marketSectionChecks } from "../../../health/acceptance/sections";
import { smokeChecks } from "../../../health/acceptance/smoke";
import type { CutoverSettings } from "../settings";
import type { CutoverClients } from "../world";

/**
 * Ids of the smoke checks for market data. Both are needed: "fresh" alone would keep passing for minutes after the
 * worker stopped writing.
 */
export const FRESH_DATA_CHECK_IDS = ["fresh", "alive"];

export function createAcceptanceGates(
  connection: Connection,
  { commands }: CutoverSettings,
): Pick<CutoverClients, "smoke" | "freshData" | "sections"> {
  return {
    smoke: async (side, signal) =>
      combineCheckResults(
        await runAcceptanceChecks(smokeChecks(await resolveSmokeOptions(connection, side, signal)), signal),
        `${commands.smoke}${side === "nomad" ? "" : ` --side ${side}`}`,
      ),
    async freshData(signal) {
      const checks = smokeChecks(await resolveSmokeOptions(connection, "nomad", signal)).filter(({ id }) =>
        FRESH_DATA_CHECK_IDS.includes(id),
      );
      return combineCheckResults(await runAcceptanceChecks(checks, signal), commands.smoke);
    },
    sections: async (expected, signal) =>
      combineCheckResults(
        await runAcceptanceChecks(marketSectionChecks(await resolveSectionCheckOptions(connection, expected)), signal),
        `${commands.sections}${expected === "open" ? "" : ` --expect ${expected}`}`,
      ),
  };
}
