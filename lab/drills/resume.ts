/** Decides which runs of a drill are still valid when it resumes with changed environment settings. */
import type { DrillCase } from "./case";
import { DRILL_CASES } from "./cases";
import type { DrillReport, ResultsReusedFromEarlierDrill } from "./result";

/**
 * Settings that affect only some cases, each with a predicate that selects those cases. Any other setting affects all.
 */
const CASE_SPECIFIC_SETTINGS: Readonly<Record<string, (drillCase: DrillCase) => boolean>> = {
  // The initial heartbeat TTL that a new Nomad leader grants matters only in cases that lose the leader.
  "nomad.failoverHeartbeatTtl": mayTakeDownNomadLeader,
};

interface CurrentCommitAndSettings {
  readonly commit: string;
  readonly values: Readonly<Record<string, string>>;
}

/**
 * Returns the report updated to the current commit and settings. Runs that a changed setting affects are removed, so
 * that they are repeated. The others stay, and the report records the settings under which they ran.
 * @throws Error when a changed setting affects every case, so that no run would remain
 */
export function updateReportForResumedDrill(
  report: DrillReport,
  now: CurrentCommitAndSettings,
  cases: readonly DrillCase[] = DRILL_CASES,
): DrillReport {
  const then = report.settings.values;
  const changed = [...new Set([...Object.keys(then), ...Object.keys(now.values)])].filter(
    (name) => then[name] !== now.values[name],
  );
  if (changed.length === 0 && report.commit === now.commit) return report;
  const decisive = changed.filter((name) => !(name in CASE_SPECIFIC_SETTINGS));
  if (decisive.length > 0)
    throw new Error(
      `the drill of ${report.createdAt} ran with different environment settings, which affect every case: ` +
        `${decisive.map((name) => `${name} ${then[name] ?? "unset"}, now ${now.values[name] ?? "unset"}`).join("; ")}. ` +
        `Nothing was done; start a new drill with: npm run gvfx -- drill singleton`,
    );
  const again = new Set(
    cases.filter((it) => changed.some((name) => CASE_SPECIFIC_SETTINGS[name](it))).map(({ id }) => id),
  );
  const runs = report.runs.filter(({ caseId }) => !again.has(caseId));
  const differing = Object.fromEntries(changed.map((name) => [name, then[name] ?? "unset"]));
  // Drill runs kept by earlier resumes also used the previous values of the settings that changed, so record those
  // values for them too, unless a value is already recorded.
  const older = (report.earlier ?? []).map((it) => ({
    ...it,
    values: Object.fromEntries(
      Object.entries({ ...differing, ...it.values }).filter(([name, value]) => value !== (now.values[name] ?? "unset")),
    ),
  }));
  const earlier: ResultsReusedFromEarlierDrill = {
    commit: report.commit,
    values: differing,
    runs: [...new Set(runs.map(({ caseId }) => caseId))].map((caseId) => ({
      caseId,
      repetitions: runs.filter((it) => it.caseId === caseId).map(({ repetition }) => repetition),
    })),
  };
  return {
    ...report,
    commit: now.commit,
    settings: { ...report.settings, values: now.values },
    runs,
    earlier: withoutRepeatedCases([...older, withoutAlreadyListedRuns(earlier, older)], again),
  };
}

/** Removes the given cases' runs from a drill report, so that they are repeated. Keeps its commit and settings. */
export function removeCaseResultsFromReport(report: DrillReport, again: readonly DrillCase[]): DrillReport {
  const ids = new Set(again.map(({ id }) => id));
  if (ids.size === 0) return report;
  return {
    ...report,
    runs: report.runs.filter(({ caseId }) => !ids.has(caseId)),
    ...(report.earlier ? { earlier: withoutRepeatedCases(report.earlier, ids) } : {}),
  };
}

/** Returns whether a case takes down Nomad's leader, or may do so because the leader can be on the worker's node. */
export function mayTakeDownNomadLeader({ given, steps }: DrillCase): boolean {
  return steps.some((step) => {
    if (!("fault" in step)) return false;
    if (step.fault === "kill-nomad-agent") return given?.leader === undefined || given.leader === "worker-node";
    if (!["kill", "pause", "partition", "stop", "cut-nomad", "crash-nomad"].includes(step.fault) || !("at" in step))
      return false;
    if (step.at === "leader") return true;
    return step.at === "worker-node" && (given?.leader === undefined || given.leader === "worker-node");
  });
}

/**
 * Removes the drill cases that will be repeated from each list of runs that an earlier resume kept, and drops lists
 * that become empty.
 */
function withoutRepeatedCases(
  earlier: readonly ResultsReusedFromEarlierDrill[],
  again: ReadonlySet<string>,
): ResultsReusedFromEarlierDrill[] {
  return earlier
    .map((it) => ({ ...it, runs: it.runs.filter(({ caseId }) => !again.has(caseId)) }))
    .filter(({ runs }) => runs.length > 0);
}

/**
 * Returns `newest`, the drill runs that this resume keeps, without those that an earlier resume already lists in
 * `older`.
 */
function withoutAlreadyListedRuns(
  newest: ResultsReusedFromEarlierDrill,
  older: readonly ResultsReusedFromEarlierDrill[],
): ResultsReusedFromEarlierDrill {
  const known = (caseId: string, repetition: number): boolean =>
    older.some(({ runs }) => runs.some((it) => it.caseId === caseId && it.repetitions.includes(repetition)));
  return {
    ...newest,
    runs: newest.runs
      .map(({ caseId, repetitions }) => ({ caseId, repetitions: repetitions.filter((it) => !known(caseId, it)) }))
      .filter(({ repetitions }) => repetitions.length > 0),
  };
}
