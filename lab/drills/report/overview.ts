/**
 * Renders the top of the drill report: the verdict, key figures for the workers with and without a lease, and the table
 * of all cases.
 */
import { html, rawHtml, type Html } from "../../../scripts/deploy/preview/page/html";
import { pluralize } from "../../../scripts/command/format";
import {
  countUnstartedDrillRuns,
  computeDrillVerdict,
  type DrillCaseSummary,
  type WorstAndMedian,
} from "../analysis-summary";
import {
  hasRunPassed,
  WORKER_JOB_VARIANTS,
  HEARTBEAT_TICK_MS,
  type DrillReport,
  type WorkerJobVariant,
} from "../result";
import { WORKER_VARIANT_DESCRIPTIONS, formatDurationMs } from "./format";

export function verdictTitle(report: DrillReport): string {
  const { runs, notRun } = report;
  const verdict = computeDrillVerdict(report);
  const broken = runs.filter(({ error }) => error !== null).length;
  const again = report.brokeOff?.length ? ` (${pluralize(report.brokeOff.length, "run")} aborted earlier)` : "";
  if (verdict === "held") return `Held: all expectations, in ${pluralize(runs.length, "run")}${again}`;
  if (verdict === "failed")
    return `Failed: ${pluralize(runs.filter(({ error, expectations }) => error === null && expectations.some(({ held }) => !held)).length, "run")} of ${runs.length}`;
  if (runs.length === 0) return "Nothing was run";
  const left = countUnstartedDrillRuns(report);
  const missing = [
    ...(left > 0 ? [`${pluralize(left, "run")} still to do`] : []),
    ...(broken > 0 ? [`${pluralize(broken, "run")} aborted`] : []),
    ...(notRun.length > 0 ? [`${pluralize(notRun.length, "case")} not run`] : []),
  ];
  return `Held in what was run; ${missing.join(", ")}`;
}

/** Renders summary cards for the worker with a lease and the one without, side by side. */
export function renderWorkerVariantComparison(report: DrillReport): Html {
  return html`<div class="policies">${WORKER_JOB_VARIANTS.map((policy) => policyCard(policy, report))}</div>`;
}

/** Maximum number of drill cases to name on a worker's summary card. More are shown as a count. */
const MAX_NAMED_CASES = 2;

function policyCard(policy: WorkerJobVariant, { runs }: DrillReport): Html {
  const measured = runs.filter(({ error }) => error === null);
  if (measured.length === 0)
    return html`<div class="card ${policy}"><h2>${policy}</h2><p>${WORKER_VARIANT_DESCRIPTIONS[policy]}</p><p>Nothing was measured.</p></div>`;
  const measures = measured.map((run) => run.measures[policy]);
  const twice = measured.filter((run) => run.measures[policy].overlapMs > 0);
  // Some drill cases allow two of the platform's workers to run at once briefly. The lease-less comparison worker has
  // no expectations, so its overlaps are never marked as allowed.
  const allowed = policy === "lease" && twice.every(hasRunPassed);
  const where = [...new Set(twice.map(({ title }) => title))];
  const down = measures.filter(({ downForMs }) => downForMs === null).length;
  const most = (of: (m: (typeof measures)[number]) => number): number => Math.max(...measures.map(of));
  return html`<div class="card ${policy}"><h2><span class="swatch ${policy}"></span>${policy}</h2><p>${WORKER_VARIANT_DESCRIPTIONS[policy]}</p>
<p class="figure${twice.length > 0 && !allowed ? " twice" : ""}">${formatDurationMs(most(({ overlapMs }) => overlapMs))}</p>
<p class="of">longest overlap in a run, at most ${formatDurationMs(most(({ overlapAtMostMs }) => overlapAtMostMs))}; \
overlap in ${twice.length} of ${pluralize(measured.length, "run")}\
${where.length > 0 ? `${allowed ? ", within what is expected there" : ""}: ${where.length > MAX_NAMED_CASES ? pluralize(where.length, "case") : where.join("; ")}` : ""}\
</p>
<p class="figure second">${formatDurationMs(most(({ longestGapMs }) => longestGapMs))}</p>
<p class="of">longest gap; ${down === 0 ? "never down at the end of a run" : `down at the end of ${pluralize(down, "run")}`}</p></div>`;
}

const CASE_TABLE_COLUMNS = [
  "case",
  "overlap: lease",
  "overlap: plain",
  "gap: lease",
  "gap: plain",
  "duplicates",
  "held",
] as const;

export function renderCaseResultsTable(summaries: readonly DrillCaseSummary[]): Html {
  const most = (of: "overlapMs" | "longestGapMs"): number =>
    Math.max(
      1,
      ...summaries.flatMap(({ policies }) => WORKER_JOB_VARIANTS.map((policy) => policies?.[policy][of].worst ?? 0)),
    );
  const scales = { overlapMs: most("overlapMs"), longestGapMs: most("longestGapMs") };
  const groups = [...new Set(summaries.map(({ group }) => group))];
  return html`<div class="table" role="region" aria-label="All cases" tabindex="0"><table class="cases">
<thead><tr>${CASE_TABLE_COLUMNS.map((title) => html`<th scope="col">${title}</th>`)}</tr></thead>
${groups.map(
  (
    group,
  ) => html`<tbody><tr class="group"><th scope="rowgroup" colspan="${CASE_TABLE_COLUMNS.length}">${group}</th></tr>
${summaries.filter((summary) => summary.group === group).map((summary) => caseRow(summary, scales))}</tbody>`,
)}
</table></div>
<p class="note">Worst of the repetitions; a bar compares with the longest in the table, \
and a striped bar is an overlap. “At most” counts ${HEARTBEAT_TICK_MS} ms after each worker's last tick, \
in which it may still have run. A gap is measured from tick to tick.</p>`;
}

function caseRow(
  summary: DrillCaseSummary,
  scales: { readonly overlapMs: number; readonly longestGapMs: number },
): Html {
  const { caseId, title, policies, duplicates, runs, measured } = summary;
  const held = summary.passed;
  const cell = (index: number, body: Html): Html =>
    html`<td data-label="${CASE_TABLE_COLUMNS[index]}"><div>${body}</div></td>`;
  const nothing = html`<span class="quiet">not measured</span>`;
  const time = (policy: WorkerJobVariant, of: "overlapMs" | "longestGapMs"): Html =>
    policies
      ? measureHtml(
          policies[policy][of],
          scales[of],
          of !== "overlapMs" ? "gap" : policy === "lease" && held === measured ? "allowed" : "twice",
          of === "overlapMs" ? policies[policy].overlapAtMostMs.worst : undefined,
        )
      : nothing;
  const found = duplicates.orders + duplicates.ordersInOverlap + duplicates.runs + duplicates.rows;
  return html`<tr><th scope="row"><a href="#case-${caseId}">${title}</a></th>
${cell(1, time("lease", "overlapMs"))}${cell(2, time("plain", "overlapMs"))}${cell(3, time("lease", "longestGapMs"))}${cell(4, time("plain", "longestGapMs"))}
${cell(
  5,
  measured === 0
    ? nothing
    : html`<span class="${found > 0 ? "bad" : ""}">${found}</span>\
<small>of ${pluralize(duplicates.ordersSent, "order")}\
${duplicates.plainOrders > 0 ? `; plain ${duplicates.plainOrders}` : ""}</small>`,
)}
${cell(6, html`${renderPassFailMark(held === runs)} ${held} of ${runs}${measured < runs ? html`<small>${pluralize(runs - measured, "run")} aborted</small>` : ""}`)}</tr>
`;
}

function measureHtml(
  { worst, median }: WorstAndMedian,
  scale: number,
  kind: "twice" | "allowed" | "gap",
  atMost: number | undefined,
): Html {
  const more = [
    ...(atMost !== undefined && atMost > worst ? [`at most ${formatDurationMs(atMost)}`] : []),
    ...(formatDurationMs(median) !== formatDurationMs(worst) ? [`median ${formatDurationMs(median)}`] : []),
  ];
  const width = Math.max(0.5, Math.round((worst / scale) * 1_000) / 10);
  const bar =
    worst > 0
      ? html`<svg class="bar" width="100%" height="6" aria-hidden="true"><rect class="${kind === "gap" ? "gap" : "twice"}" width="${width}%" height="6"/></svg>`
      : rawHtml("");
  const details = more.length > 0 ? html`<small>${more.join(", ")}</small>` : "";
  return html`<span class="time${kind === "twice" && worst > 0 ? " bad" : ""}">${formatDurationMs(worst)}</span>${bar}${details}`;
}

/** Renders a pass or fail symbol with a text label, so that the result does not depend on colour. */
export function renderPassFailMark(held: boolean): Html {
  return held
    ? html`<span class="good" aria-label="held">✓</span>`
    : html`<span class="bad" aria-label="not held">✗</span>`;
}
