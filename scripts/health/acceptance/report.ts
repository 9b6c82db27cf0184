/** Renders an acceptance command's results as a text table, JSON, and a self-contained HTML page. */
import { formatJson } from "../../command/json";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import type { CheckVerdict } from "../../command/outcome";
import { renderHtmlDocument } from "../../deploy/preview/page/document";
import { html, type Html } from "../../deploy/preview/page/html";
import { PREVIEW_PAGE_CSS as BASE } from "../../deploy/preview/page/style";
import { renderHtmlTable } from "../../deploy/preview/page/table";
import { formatDuration, pluralize } from "../../command/format";
import { formatVerdict } from "../../command/verdict";
import { replaceFile } from "../../systems/replace-file";
import type { AcceptanceResult, AcceptanceMeasurement, TimelineChartRow } from "./result";
import { indentFurtherLines } from "../../command/plain-text";

export function formatAcceptanceResult({ name, environment, checks, figures }: AcceptanceResult): string {
  const width = Math.max(0, ...checks.map(({ title }) => title.length), ...figures.map(({ title }) => title.length));
  const alarm = checks.find(({ id, outcome }) => id === "one-worker" && outcome.verdict === "fail");
  return [
    ...(alarm ? [alarm.outcome.detail] : []),
    `gvfx ${name}: environment ${environment}`,
    ...checks.flatMap(({ title, outcome }) => [
      `  ${formatVerdict(outcome.verdict)}  ${title.padEnd(width)}  ${indentFurtherLines(outcome.detail)}`,
      ...(outcome.verdict === "pass" ? [] : [`      Fix: ${outcome.fix}`]),
    ]),
    ...figures.map(
      (figure) =>
        `  ${formatVerdict(isWithinLimit(figure) ? undefined : "fail")}  ${figure.title.padEnd(width)}  ${figureText(figure)}`,
    ),
    formatCheckCounts(checks),
  ].join("\n");
}

function formatCheckCounts(checks: AcceptanceResult["checks"]): string {
  const count = (verdict: CheckVerdict): number => checks.filter(({ outcome }) => outcome.verdict === verdict).length;
  const [failed, unknown] = [count("fail"), count("inconclusive")];
  return [
    `${count("pass")} of ${pluralize(checks.length, "check")} passed`,
    ...(failed > 0 ? [`${failed} failed`] : []),
    ...(unknown > 0 ? [`${unknown} inconclusive`] : []),
  ].join(", ");
}

const isWithinLimit = ({ value, atMost }: AcceptanceMeasurement): boolean => atMost === undefined || value <= atMost;
const figureText = ({ value, unit, atMost }: AcceptanceMeasurement): string =>
  `${formatNumber(value)} ${unit}${atMost === undefined ? "" : ` (at most ${formatNumber(atMost)})`}`;
const formatNumber = (value: number): string =>
  Number.isInteger(value) ? String(value) : value.toFixed(Math.abs(value) < 10 ? 2 : 1);

/** Writes result.json and report.html into a new timestamped folder, and returns the path of report.html. */
export function writeAcceptanceReport(
  result: AcceptanceResult,
  parent = join(".gvfx", result.environment, "acceptance", result.name),
): string {
  const folder = join(parent, result.createdAt.replace(/\..*$/, "").replaceAll(":", "-"));
  mkdirSync(folder, { recursive: true, mode: 0o700 });
  replaceFile(join(folder, "result.json"), `${formatJson(result)}\n`);
  const page = join(folder, "report.html");
  replaceFile(page, renderAcceptanceReportPage(result));
  return page;
}

const VERDICT_HEADINGS: Readonly<Record<CheckVerdict, string>> = {
  pass: "Everything passed",
  fail: "Not everything passed",
  inconclusive: "Some checks were inconclusive",
};
const COLOURS: Readonly<Record<TimelineChartRow["stretches"][number]["kind"], string>> = {
  good: "#2a7a4b",
  bad: "#b3261e",
  fault: "#8a6d00",
};

export function renderAcceptanceReportPage(result: AcceptanceResult): string {
  const { name, environment, createdAt, verdict, checks, figures, lanes } = result;
  return renderHtmlDocument({
    title: `${VERDICT_HEADINGS[verdict]}: gvfx ${name}`,
    style: html`${BASE}`,
    header: html`<header>
<p class="eyebrow">gvfx ${name}</p>
<h1>${VERDICT_HEADINGS[verdict]}</h1>
<p class="quiet">Environment ${environment}, ${createdAt}</p>
</header>`,
    sections: [
      {
        id: "checks",
        title: "Checks",
        body: renderHtmlTable(
          "checks",
          ["check", "verdict", "result", "fix"],
          checks.map(({ title, outcome }) => [
            title,
            outcome.verdict,
            outcome.detail,
            outcome.verdict === "pass" ? "" : outcome.fix,
          ]),
        ),
      },
      ...(figures.length > 0
        ? [
            {
              id: "figures",
              title: "Figures",
              body: renderHtmlTable(
                "figures",
                ["figure", "value", "at most"],
                figures.map(({ title, value, unit, atMost }) => [
                  title,
                  `${formatNumber(value)} ${unit}`,
                  atMost === undefined ? "" : `${formatNumber(atMost)} ${unit}`,
                ]),
              ),
            },
          ]
        : []),
      ...(lanes.length > 0 ? [{ id: "timeline", title: "Timeline", body: timelineHtml(lanes) }] : []),
    ],
  });
}

const LABEL_WIDTH = 170;
const CHART_WIDTH = 760;
const ROW_HEIGHT = 26;

/**
 * Renders the timeline as one bar per interval. Each bar's text is in its tooltip, and in a table for readers who
 * cannot distinguish the colours.
 */
function timelineHtml(lanes: readonly TimelineChartRow[]): Html {
  const end = Math.max(1, ...lanes.flatMap(({ stretches }) => stretches.map(({ to }) => to)));
  const x = (at: number): string => (LABEL_WIDTH + (at / end) * CHART_WIDTH).toFixed(1);
  return html`<svg viewBox="0 0 ${String(LABEL_WIDTH + CHART_WIDTH + 10)} ${String(lanes.length * ROW_HEIGHT + 20)}" \
role="img" aria-label="Who ran, and what was done, over ${formatDuration(end)}">
${lanes.map(
  (
    { label, stretches },
    row,
  ) => html`<text x="0" y="${String(row * ROW_HEIGHT + 17)}" font-size="13" fill="currentColor">${label}</text>
${stretches.map(
  ({ from, to, kind, what }) => html`<rect x="${x(from)}" y="${String(row * ROW_HEIGHT + 5)}" \
width="${Math.max(1.5, ((to - from) / end) * CHART_WIDTH).toFixed(1)}" height="16" fill="${COLOURS[kind]}">\
<title>${what}: ${formatDuration(from)} to ${formatDuration(to)}</title></rect>
`,
)}`,
)}</svg>
${renderHtmlTable(
  "stretches",
  ["what", "from", "to", "which"],
  lanes.flatMap(({ label, stretches }) =>
    stretches.map(({ from, to, what, kind }) => [`${label}: ${what}`, formatDuration(from), formatDuration(to), kind]),
  ),
)}`;
}
