/**
 * Derives the status of the guardian (the monitoring job) from its event log, for the cutover's gates. Performs no I/O.
 */
import { failedOutcome, inconclusiveOutcome } from "../../scripts/command/outcome";
import type { Duration } from "../../contracts/units";
import type { RollbackTriggerOutcome, RollbackTriggerStatus } from "./clients";
import { type GuardianLedgerEntry, guardianLedgerEntrySchema } from "./guardian-entry";

/**
 * Parses the items of a Nomad variable as an event log entry of the guardian (the monitoring job). Returns undefined if
 * they are not one.
 */
export function parseGuardianLedgerEntry(items: unknown): GuardianLedgerEntry | undefined {
  return guardianLedgerEntrySchema.safeParse(items).data;
}

/**
 * Replays the event log of the guardian (the monitoring job) to compute its current verdict, and since when it has
 * reported no failure.
 * @param entries in any order
 * @param silentAfter a longer gap between entries counts as unmonitored time
 */
export function computeRollbackTriggerStatus(
  entries: readonly GuardianLedgerEntry[],
  {
    now,
    silentAfter,
    triggers,
  }: { readonly now: Date; readonly silentAfter: Duration; readonly triggers: readonly string[] },
): RollbackTriggerStatus {
  const sorted = [...entries].sort((a, b) => Date.parse(a.at) - Date.parse(b.at));
  const latestVerdicts = new Map<string, { readonly verdict: string; readonly reason: string }>();
  let healthySince: number | undefined;
  let newest: number | undefined;
  for (const entry of sorted) {
    const at = Date.parse(entry.at);
    if (newest === undefined || at - newest > silentAfter.milliseconds) healthySince = at;
    newest = at;
    if (entry.kind === "start") latestVerdicts.clear();
    for (const [trigger, judged] of extractRollbackTriggerVerdicts(entry, triggers))
      latestVerdicts.set(trigger, judged);
    if ([...latestVerdicts.values()].some(({ verdict }) => verdict === "fail")) healthySince = undefined;
    else healthySince ??= at;
  }
  const silentFor = newest === undefined ? Infinity : (now.getTime() - newest) / 1_000;
  const failed = [...latestVerdicts].filter(([, { verdict }]) => verdict === "fail");
  const isHealthy = healthySince !== undefined && silentFor <= silentAfter.seconds;
  return {
    verdict:
      newest === undefined
        ? undefined
        : combineVerdicts(triggers.map((trigger) => latestVerdicts.get(trigger)?.verdict ?? "inconclusive")),
    healthySince: isHealthy ? new Date(healthySince!).toISOString() : undefined,
    silentFor,
    failing: failed.map(([trigger, { reason }]) => `${trigger}: ${reason}`),
    failedTriggers: failed.map(([trigger]) => trigger),
  };
}

export function extractRollbackTriggerVerdicts(
  entry: GuardianLedgerEntry,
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
 * Converts the status of the guardian (the monitoring job) to a gate outcome, where "fail" means that the cutover
 * should be rolled back. An inconclusive rollback trigger does not block the cutover, because there is little data to
 * measure until traffic reaches Nomad.
 */
export function judgeRollbackTriggers(
  { failing, failedTriggers, verdict, silentFor }: RollbackTriggerStatus,
  silentAfter: Duration,
  rollBack: string,
): RollbackTriggerOutcome {
  if (failing.length > 0) return { ...failedOutcome(failing.join("; "), rollBack), failedTriggers };
  if (silentFor > silentAfter.seconds)
    return inconclusiveOutcome(
      Number.isFinite(silentFor)
        ? `the guardian has not recorded its status for ${Math.round(silentFor)} s`
        : "the guardian has not recorded any status",
      "check the job gvfx-guardian",
    );
  return verdict === "pass"
    ? { verdict: "pass", detail: "every trigger passes" }
    : inconclusiveOutcome("not every rollback trigger can be evaluated yet", rollBack);
}
