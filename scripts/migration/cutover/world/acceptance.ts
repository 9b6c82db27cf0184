/** Runs the checks of `gvfx smoke` and `gvfx sections` as cutover gates. */
import type { Connection } from "../../../systems/connection";
import { sectionsOptions, smokeOptions } from "../../../health/acceptance/options";
import { foldChecks, runAcceptance } from "../../../health/acceptance/result";
import { sectionChecks } from "../../../health/acceptance/sections";
import { smokeChecks } from "../../../health/acceptance/smoke";
import type { CutoverSettings } from "../settings";
import type { CutoverWorld } from "../world";

/**
 * Ids of the smoke checks for market data. Both are needed: "fresh" alone would keep passing for minutes after the
 * worker stopped writing.
 */
export const DATA_CHECKS = ["fresh", "alive"];

export function acceptanceGates(
  connection: Connection,
  { commands }: CutoverSettings,
): Pick<CutoverWorld, "smoke" | "freshData" | "sections"> {
  return {
    smoke: async (side, signal) =>
      foldChecks(
        await runAcceptance(smokeChecks(await smokeOptions(connection, side, signal)), signal),
        `${commands.smoke}${side === "nomad" ? "" : ` --side ${side}`}`,
      ),
    async freshData(signal) {
      const checks = smokeChecks(await smokeOptions(connection, "nomad", signal)).filter(({ id }) =>
        DATA_CHECKS.includes(id),
      );
      return foldChecks(await runAcceptance(checks, signal), commands.smoke);
    },
    sections: async (expected, signal) =>
      foldChecks(
        await runAcceptance(sectionChecks(await sectionsOptions(connection, expected)), signal),
        `${commands.sections}${expected === "open" ? "" : ` --expect ${expected}`}`,
      ),
  };
}
