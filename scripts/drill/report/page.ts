/** The report of a drill as one self-contained page. */
import { renderHtmlDocument, type Section } from "../../deploy/preview/page/document";
import { html } from "../../deploy/preview/page/html";
import { STYLE as BASE } from "../../deploy/preview/page/style";
import { summarizeCases, drillVerdict } from "../analysis-summary";
import type { DrillReport } from "../result";
import { caseSections } from "./cases";
import { caseTable, policyComparisonHtml, verdictTitle } from "./overview";
import { testDoublesHtml, methodHtml, notRunHtml, settingsHtml } from "./method";
import { SVG_PATTERNS, STYLE } from "./style";
import { legendHtml } from "./legend";
import { formatUtcTime, shortCommit } from "./format";

export function drillPage(report: DrillReport): string {
  const sections: readonly Section[] = [
    { id: "glance", title: "At a glance", body: caseTable(summarizeCases(report)) },
    { id: "cases", title: "Worker timelines", body: html`${legendHtml()}${caseSections(report.runs)}` },
    { id: "not-run", title: "Not run", body: notRunHtml(report) },
    { id: "method", title: "How it is measured", body: methodHtml() },
    { id: "doubles", title: "Test doubles", body: testDoublesHtml() },
    { id: "settings", title: "Settings", body: settingsHtml(report) },
  ];
  return renderHtmlDocument({
    title: `${verdictTitle(report)}: gvfx drill singleton`,
    style: html`${BASE}${STYLE}`,
    header: html`${SVG_PATTERNS}
<header>
<p class="eyebrow">gvfx drill singleton: exactly one worker, through every fault</p>
<h1 class="${drillVerdict(report)}">${verdictTitle(report)}</h1>
<p class="quiet">Environment ${report.settings.environment}, commit <code title="${report.commit}">${shortCommit(report.commit)}</code>, ${formatUtcTime(report.createdAt)}.
The worker is the lab's double. The other doubles and the method are described below.</p>
${policyComparisonHtml(report)}
</header>`,
    sections,
  });
}
