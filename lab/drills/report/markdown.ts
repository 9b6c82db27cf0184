/** Renders a drill's results as Markdown for the docs. */
import { pluralize } from "../../../scripts/command/format";
import { WORKER_JOB_VARIANTS, HEARTBEAT_TICK_MS, type WorkerJobVariant } from "../result";
import type { SummarizedDrillReport } from "./json";
import { describeReusedDrillResults, shortCommit, formatDurationMs } from "./format";

const VERDICT_TEXTS: Readonly<Record<SummarizedDrillReport["verdict"], string>> = {
  held: "every expectation held",
  failed: "not every expectation held",
  incomplete: "every completed run passed, but some runs are missing",
};

/** Returns a summary paragraph, and a table with the worst figures of each case's repetitions. */
export function renderDrillSummary(record: SummarizedDrillReport): string {
  const { summary, notRun, brokeOff = [], earlier = [], machine, commit, settings } = record;
  const runs = summary.reduce((sum, { measured }) => sum + measured, 0);
  return [
    `Commit \`${shortCommit(commit)}\`, ${pluralize(machine.cores, "core")}, ` +
      `${pluralize(settings.repetitions, "repetition")} per case: ${VERDICT_TEXTS[record.verdict]}, ` +
      `in ${pluralize(runs, "run")} of ${pluralize(summary.length, "case")}` +
      `${brokeOff.length > 0 ? `; ${pluralize(brokeOff.length, "run")} ${brokeOff.length === 1 ? "was" : "were"} aborted and repeated` : ""}. ` +
      `Each figure is the worst of its repetitions, accurate to one tick (${HEARTBEAT_TICK_MS} ms) at either end; ` +
      "the worker is the lab's double.",
    "",
    "| case | overlap: lease | overlap: plain | longest gap: lease | longest gap: plain | duplicates / orders | passed / runs |",
    "|---|---|---|---|---|---|---|",
    ...summary.map(({ caseId, policies, duplicates, passed, runs: of, measured }) => {
      const times = (["overlapMs", "longestGapMs"] as const).flatMap((what) =>
        WORKER_JOB_VARIANTS.map((policy: WorkerJobVariant) =>
          policies ? formatTimeCell(policies[policy][what].worst, what === "overlapMs") : "not measured",
        ),
      );
      const twice = duplicates.orders + duplicates.ordersInOverlap + duplicates.runs + duplicates.rows;
      return (
        `| \`${caseId}\` | ${times.join(" | ")} | ` +
        `${measured > 0 ? `${twice} / ${duplicates.ordersSent}` : "not measured"} | ` +
        `${passed} / ${of} |`
      );
    }),
    ...earlier.flatMap((it) => ["", describeReusedDrillResults(it, (name) => `\`${name}\``)]),
    ...(notRun.length > 0 ? ["", "Not run:", "", ...notRun.map(({ title, why }) => `- ${title}: ${why}`)] : []),
  ].join("\n");
}

/** Returns the figures that sum up a drill. The README shows the row with the bold label. */
export function renderDrillHeadline({ summary }: SummarizedDrillReport): string {
  const measured = summary.flatMap(({ policies }) => policies ?? []);
  const overlaps = WORKER_JOB_VARIANTS.map((variant) => measured.map((policies) => policies[variant].overlapMs.worst));
  const longest = overlaps.map((times) => formatTimeCell(Math.max(0, ...times), false));
  const counts = overlaps.map((times) => times.filter((ms) => ms > 0).length);
  const total = (field: "passed" | "runs"): number => summary.reduce((sum, row) => sum + row[field], 0);
  return [
    "| | |",
    "|---|---|",
    `| **Longest overlap of two workers in ${pluralize(measured.length, "fault")}: with the lease; without it** | ${longest.join("; ")} |`,
    `| faults with an overlap: with the lease; without it | ${counts.join("; ")} |`,
    `| runs that met every limit | ${total("passed")} / ${total("runs")} |`,
  ].join("\n");
}

function formatTimeCell(ms: number, isOverlap: boolean): string {
  const text = formatDurationMs(ms).replaceAll("\u00a0", " ");
  return isOverlap && ms > 0 ? `**${text}**` : text;
}
