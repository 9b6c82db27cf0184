/** Renders a drill's report as one self-contained HTML page. */
import { renderHtmlDocument, type HtmlPageSection } from "../../../scripts/deploy/preview/page/document";
import { html } from "../../../scripts/deploy/preview/page/html";
import { PREVIEW_PAGE_CSS as BASE } from "../../../scripts/deploy/preview/page/style";
import { summarizeCases, computeDrillVerdict } from "../analysis-summary";
import type { DrillReport } from "../result";
import { renderCaseSections } from "./cases";
import { renderCaseResultsTable, renderWorkerVariantComparison, verdictTitle } from "./overview";
import {
  renderTestDoublesSection,
  renderMethodologySection,
  renderSkippedRunsSection,
  renderSettingsSection,
} from "./method";
import { SVG_PATTERNS, DRILL_REPORT_CSS } from "./style";
import { legendHtml } from "./legend";
import { formatUtcTime, shortCommit } from "./format";

export function renderDrillReportPage(report: DrillReport): string {
  const sections: readonly HtmlPageSection[] = [
    { id: "glance", title: "At a glance", body: renderCaseResultsTable(summarizeCases(report)) },
    { id: "cases", title: "Worker timelines", body: html`${legendHtml()}${renderCaseSections(report.runs)}` },
    { id: "not-run", title: "Not run", body: renderSkippedRunsSection(report) },
    { id: "method", title: "How it is measured", body: renderMethodologySection() },
    { id: "doubles", title: "Test doubles", body: renderTestDoublesSection(report) },
    { id: "settings", title: "Settings", body: renderSettingsSection(report) },
  ];
  return renderHtmlDocument({
    title: `${verdictTitle(report)}: gvfx drill singleton`,
    style: html`${BASE}${DRILL_REPORT_CSS}`,
    header: html`${SVG_PATTERNS}
<header>
<p class="eyebrow">gvfx drill singleton: exactly one worker, through every fault</p>
<h1 class="${computeDrillVerdict(report)}">${verdictTitle(report)}</h1>
<p class="quiet">Environment ${report.settings.environment}, commit <code title="${report.commit}">${shortCommit(report.commit)}</code>, ${formatUtcTime(report.createdAt)}.
The worker is the lab's double. The other doubles and the method are described below.</p>
${renderWorkerVariantComparison(report)}
</header>`,
    sections,
  });
}
