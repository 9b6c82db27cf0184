/** Measures the running release in the background, so that a release need not wait for its baseline. */
import { setTimeout as pause } from "node:timers/promises";
import { Duration } from "../../contracts/units";
import type { PreReleaseHealthBaseline } from "../systems/app/release-history";

const PAUSE_BETWEEN_ROUNDS = Duration.seconds(15);
/** Age from which a measurement is repeated, as after this computer slept. */
const MAX_AGE = Duration.minutes(1);

export interface BaselineMonitor {
  /** Returns a recent baseline, and stops measuring. */
  finish(): Promise<PreReleaseHealthBaseline>;
  stop(): void;
}

/**
 * Repeats a measurement until it is stopped. Only a flawless result is kept: a baseline's faults are forgiven after the
 * release, and a build or an upload that saturates this computer can cause some.
 */
export function monitorBaseline(
  measure: (signal: AbortSignal) => Promise<PreReleaseHealthBaseline>,
  signal: AbortSignal,
): BaselineMonitor {
  const stopping = new AbortController();
  const background = AbortSignal.any([signal, stopping.signal]);
  let kept: { readonly baseline: PreReleaseHealthBaseline; readonly at: number } | undefined;
  const runRound = async (): Promise<void> => {
    const at = Date.now();
    const baseline = await measure(background).catch(() => undefined);
    kept = baseline && isFlawless(baseline) ? { baseline, at } : undefined;
  };
  const firstRound = runRound();
  void firstRound.then(async () => {
    while (await pause(PAUSE_BETWEEN_ROUNDS.milliseconds, true, { signal: background }).catch(() => false))
      await runRound();
  });
  return {
    async finish() {
      await firstRound;
      const baseline = kept && Date.now() - kept.at < MAX_AGE.milliseconds ? kept.baseline : undefined;
      stopping.abort();
      return baseline ?? measure(signal);
    },
    stop: () => stopping.abort(),
  };
}

function isFlawless({ errorRates, failingChecks }: PreReleaseHealthBaseline): boolean {
  return failingChecks.length === 0 && Object.values(errorRates).every((rate) => rate === 0);
}
