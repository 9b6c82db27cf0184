/** Renders the report's section for each case: expected and actual results, and one timeline per repetition. */
import { html, rawHtml, type Html } from "../../../scripts/deploy/preview/page/html";
import { pluralize } from "../../../scripts/command/format";
import { hasRunPassed, type DrillCaseRun } from "../result";
import { renderPassFailMark } from "./overview";
import { timelineHtml } from "./timeline";
import { formatUtcTime, formatOptionalDuration, formatDurationMs } from "./format";

export function renderCaseSections(runs: readonly DrillCaseRun[]): Html {
  const groups = [...new Set(runs.map(({ group }) => group))];
  return html`${groups.map((group) => {
    const own = runs.filter((run) => run.group === group);
    return html`<h3 class="group">${group}</h3>
${[...new Set(own.map(({ caseId }) => caseId))].map((caseId) => caseArticle(own.filter((run) => run.caseId === caseId)))}`;
  })}`;
}

function caseArticle(runs: readonly DrillCaseRun[]): Html {
  const [{ caseId, title }] = runs;
  return html`<article id="case-${caseId}"><h4>${title}</h4>
${expectationTable(runs)}
${runs.map((run) => repetition(run, `${caseId}-${run.repetition}`))}
<p class="up"><a href="#glance">Back to the table</a></p></article>
`;
}

function expectationTable(runs: readonly DrillCaseRun[]): Html {
  const all = [...new Set(runs.flatMap(({ expectations }) => expectations.map(({ what }) => what)))];
  if (all.length === 0) return rawHtml("");
  return html`<div class="table"><table class="expectations"><thead><tr><th scope="col">expected</th>\
${runs.map(({ repetition }) => html`<th scope="col">repetition ${repetition}</th>`)}</tr></thead>
<tbody>${all.map(
    (what) =>
      html`<tr><th scope="row">${what}</th>${runs.map(({ repetition, expectations }) => {
        const own = expectations.find((expectation) => expectation.what === what);
        return html`<td data-label="repetition ${repetition}"><div>${own ? html`${renderPassFailMark(own.held)} ${own.found}` : "–"}</div></td>`;
      })}</tr>`,
  )}</tbody></table></div>`;
}

function repetition(run: DrillCaseRun, id: string): Html {
  const { repetition: nth, startedAt, error, recoveredMs, expectations } = run;
  const brokeOff = `the drill aborted, so this run is inconclusive. ${error}`;
  if (error !== null)
    return html`<figure class="broken"><figcaption><strong>Repetition ${nth}</strong>, ${formatUtcTime(startedAt)}: ${brokeOff}</figcaption>
${run.stretches.length > 0 ? timelineHtml(run, id) : ""}</figure>`;
  const held = expectations.filter((expectation) => expectation.held).length;
  return html`<figure><figcaption><strong>Repetition ${nth}</strong> ${renderPassFailMark(hasRunPassed(run))} ${held} \
of ${pluralize(expectations.length, "expectation")} held; \
${recoveredMs === null ? "not healthy in time" : `healthy ${formatDurationMs(recoveredMs)} after the end of the fault`}. \
<span class="quiet">${formatUtcTime(startedAt)}</span></figcaption>
${timelineHtml(run, id)}
${measurementDetailsHtml(run)}</figure>`;
}

function measurementDetailsHtml({
  measures,
  duplicates: { orders, ordersSent, ordersInOverlap, plainOrders, runs, rows },
}: DrillCaseRun): Html {
  const line = (name: string, value: (policy: "lease" | "plain") => string): Html =>
    html`<tr><th scope="row">${name}</th><td data-label="lease"><div>${value("lease")}</div></td><td data-label="plain"><div>${value("plain")}</div></td></tr>`;
  return html`<details><summary>In figures</summary><div class="table"><table><thead><tr><th scope="col">measured</th>\
<th scope="col">lease</th><th scope="col">plain</th></tr></thead><tbody>
${line("overlap, observed", (policy) => formatDurationMs(measures[policy].overlapMs))}
${line("overlap, at most", (policy) => formatDurationMs(measures[policy].overlapAtMostMs))}
${line("overlap at the exchange", (policy) => formatDurationMs(measures[policy].connectionOverlapMs))}
${line("longest gap", (policy) => formatDurationMs(measures[policy].longestGapMs))}
${line("time to a stable worker", (policy) => formatOptionalDuration(measures[policy].downForMs, "not by the end"))}
${line("workers started", (policy) => String(measures[policy].starts))}
${line("first worker uninterrupted", (policy) => (measures[policy].undisturbed ? "yes" : "no"))}
</tbody></table></div>
<p>${pluralize(ordersSent, "order")} reached the exchange; duplicates: ${orders} (the plain policy's workers: \
${plainOrders}); sent by a worker with a lease while another one ran: ${ordersInOverlap}. \
Ingestion runs that overlap: ${runs}. Duplicate rows: ${rows}.</p></details>`;
}
