/** Validates the durations in `coverage` against each other. */
import type { Environment } from "../schema";
import type { ValidationFinding } from "./finding";

/**
 * Reports each market data feed whose coverage window is not longer than its `maxSilence`, because even an empty table
 * would then pass the coverage check.
 */
export function validateCoverageWindows({
  coverage: { history, live, maxSilence },
}: Pick<Environment, "coverage">): ValidationFinding[] {
  return (Object.keys(maxSilence) as (keyof typeof maxSilence)[]).flatMap((feed) => {
    const past = feed === "candles" || feed === "funding";
    const [name, window] = past ? ["history", history] : ["live", live];
    return window.isLongerThan(maxSilence[feed])
      ? []
      : [
          {
            path: `coverage.maxSilence.${feed}`,
            message: `${maxSilence[feed]} is not shorter than coverage.${name} (${window}): a feed without a single row would pass`,
            example: feed === "funding" ? "8h30m" : "30s",
          },
        ];
  });
}
