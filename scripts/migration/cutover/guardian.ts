/** Derives the guardian's status from its ledger entries, for the cutover's gates. Performs no I/O. */
import { failedOutcome, inconclusiveOutcome, type CheckOutcome } from "../../command/outcome";
import type { Duration } from "../../../contracts/units";
import type { GuardianStatus } from "./clients";
import { type GuardianEntry, guardianEntrySchema } from "./guardian-entry";

/** Parses the items of a Nomad variable. Returns undefined if they are not a guardian entry. */
export function parseGuardianEntry(items: unknown): GuardianEntry | undefined {
  return guardianEntrySchema.safeParse(items).data;
}

/**
 * Replays the guardian's entries to compute its current verdict, and since when it has reported no failure.
 * @param entries in any order
 * @param silentAfter a longer gap between entries counts as unmonitored time
 */
export function computeGuardianStatus(
  entries: readonly GuardianEntry[],
  {
    now,
    silentAfter,
    triggers,
  }: { readonly now: Date; readonly silentAfter: Duration; readonly triggers: readonly string[] },
): GuardianStatus {
  const sorted = [...entries].sort((a, b) => Date.parse(a.at) - Date.parse(b.at));
  const latestVerdicts = new Map<string, { readonly verdict: string; readonly reason: string }>();
  let healthySince: number | undefined;
  let newest: number | undefined;
  for (const entry of sorted) {
    const at = Date.parse(entry.at);
    if (newest === undefined || at - newest > silentAfter.milliseconds) healthySince = at;
    newest = at;
    if (entry.kind === "start") latestVerdicts.clear();
    for (const [trigger, judged] of extractTriggerVerdicts(entry, triggers)) latestVerdicts.set(trigger, judged);
    if ([...latestVerdicts.values()].some(({ verdict }) => verdict === "fail")) healthySince = undefined;
    else healthySince ??= at;
  }
  const silentFor = newest === undefined ? Infinity : (now.getTime() - newest) / 1_000;
  const failing = [...latestVerdicts]
    .filter(([, { verdict }]) => verdict === "fail")
    .map(([trigger, { reason }]) => `${trigger}: ${reason}`);
  const isHealthy = healthySince !== undefined && silentFor <= silentAfter.seconds;
  return {
    verdict:
      newest === undefined
        ? undefined
        : combineVerdicts(triggers.map((trigger) => latestVerdicts.get(trigger)?.verdict ?? "inconclusive")),
    healthySince: isHealthy ? new Date(healthySince!).toISOString() : undefined,
    silentFor,
    failing,
  };
}

export function extractTriggerVerdicts(
  entry: GuardianEntry,
  triggers: readonly string[],
): (readonly [string, { readonly verdict: string; readonly reason: string }])[] {
  if (entry.kind === "verdict" && entry.trigger !== undefined && entry.verdict !== undefined)
    return [[entry.trigger, { verdict: entry.verdict, reason: entry.reason ?? "" }]];
  if (entry.kind !== "summary") return [];
  return triggers.flatMap((trigger) => {
    const [, verdict, reason] = /^(pass|fail|inconclusive): (.*)$/s.exec(String(entry[trigger] ?? "")) ?? [];
    return verdict === undefined ? [] : [[trigger, { verdict, reason }] as const];
  });
}

/**
 * Combines verdicts as runtime/guardian/verdict.ts does: "fail" if any fails, "pass" if all pass, otherwise
 * "inconclusive".
 */
function combineVerdicts(verdicts: readonly string[]): string {
  if (verdicts.includes("fail")) return "fail";
  return verdicts.length > 0 && verdicts.every((verdict) => verdict === "pass") ? "pass" : "inconclusive";
}

/**
 * Converts the guardian's status to a gate outcome, in which "fail" means that a rollback is due. A rollback trigger
 * without enough data for a verdict blocks no step, because there is little to measure until traffic reaches Nomad.
 */
export function judgeRollbackTriggers(
  { failing, verdict, silentFor }: GuardianStatus,
  silentAfter: Duration,
  rollBack: string,
): CheckOutcome {
  if (failing.length > 0) return failedOutcome(failing.join("; "), rollBack);
  if (silentFor > silentAfter.seconds)
    return inconclusiveOutcome(
      Number.isFinite(silentFor)
        ? `the guardian wrote nothing for ${Math.round(silentFor)} s`
        : "the guardian has written no entry",
      "check the job gvfx-guardian",
    );
  return verdict === "pass"
    ? { verdict: "pass", detail: "every trigger passes" }
    : inconclusiveOutcome("not every rollback trigger can be evaluated yet", rollBack);
}
