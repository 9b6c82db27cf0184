import { readFileSync } from "node:fs";
import { drillTimingMarginsSchema } from "../../lab/docs/worker";
import { html } from "../../scripts/deploy/preview/page/html";
import { renderDrillPage, renderMeasurementsPage, readLastDrillResults } from "../../lab/docs/drill";
import { environment } from "../jobs/support/example-environment";
import { verdictTitle } from "../../lab/drills/report/overview";
import { summarizeDrillReport, serializeReportSummary, serializeFullReport } from "../../lab/drills/report/json";
import { assignTimelineLanes, workerNodeNames } from "../../lab/drills/report/lanes";
import { renderDrillSummary } from "../../lab/drills/report/markdown";
import { renderDrillReportPage } from "../../lab/drills/report/page";
import { timelineHtml } from "../../lab/drills/report/timeline";
import { formatDurationMs } from "../../lab/drills/report/format";
import type { DrillCaseRun, DrillReport } from "../../lab/drills/result";
import { nonEmpty } from "../support/non-empty";
import { exampleReport } from "./support/report-example";

const report = exampleReport();
const page = renderDrillReportPage(report);
const escaped = (text: string): string => html`${text}`.toString();
const runOf = (caseId: string): DrillCaseRun => report.runs.find((run) => run.caseId === caseId)!;
const drawn = (run: DrillCaseRun): string => timelineHtml(run, "one").toString();
const count = (text: string, what: RegExp): number => text.match(what)?.length ?? 0;

describe("the drill report's HTML page", () => {
  test("is well-formed: every element that is opened is closed in order", () => {
    const open: string[] = [];
    for (const [, closing, name, selfClosing] of page.matchAll(/<(\/?)([a-zA-Z][a-zA-Z0-9]*)[^>]*?(\/?)>/g)) {
      if (["meta", "br"].includes(name) || selfClosing) continue;
      if (closing) expect(open.pop()).toBe(name);
      else open.push(name);
    }
    expect(open).toEqual([]);
  });

  test("loads no external resource, runs no script, and has only internal links", () => {
    expect(page).not.toMatch(/<(script|img|link|iframe|object|embed|image|use)\b|@import|\bon\w+=/i);
    expect(nonEmpty([...page.matchAll(/url\(([^)]*)\)/g)]).every(([, target]) => target === "#stripes")).toBe(true);
    expect(page).toContain("default-src 'none'");
    for (const [, target] of page.matchAll(/href="([^"]*)"/g)) {
      expect(target[0]).toBe("#");
      expect(page).toContain(`id="${target.slice(1)}"`);
    }
    const ids = [...page.matchAll(/ id="([^"]+)"/g)].map(([, id]) => id);
    expect(new Set(ids).size).toBe(ids.length);
  });

  test("shows every run with its expectations and events, the skipped cases and why, the settings, the machine, and which parts are simulated", () => {
    const words = [
      ...report.runs.flatMap(({ title, group, expectations, events, error }) => [
        title,
        error ?? "",
        group,
        ...expectations.flatMap(({ what, found }) => [what, found]),
        ...events.map(({ what }) => what),
      ]),
      ...report.notRun.flatMap(({ title, why }) => [title, why]),
      ...Object.entries(report.settings.values).flat(),
      report.commit,
      report.machine.kernel,
      report.machine.engine,
      "double",
    ];
    for (const word of words) expect(page).toContain(escaped(word));
    expect(count(page, /<svg class="plot"/g)).toBe(report.runs.length);
  });

  test("a run that was aborted and then repeated is mentioned in the verdict, the HTML page, the Markdown summary and the JSON", () => {
    const { caseId, title, startedAt } = report.runs[0];
    const held = {
      ...report,
      runs: report.runs.filter(({ error, expectations }) => error === null && expectations.every((it) => it.held)),
      notRun: [],
    };
    const settings = { ...report.settings, cases: [caseId], repetitions: 1 };
    const begunAgain = {
      ...held,
      settings,
      brokeOff: [{ caseId, title, repetition: 2, startedAt, error: "the <engine> was gone" }],
    };
    expect(verdictTitle(begunAgain)).toMatch(/ \(1 .+\)$/);
    expect(verdictTitle(begunAgain).replace(/ \(1 .+\)$/, "")).toBe(verdictTitle({ ...held, settings }));
    const rendered = renderDrillReportPage(begunAgain);
    for (const word of [`${title}, repetition 2`, "the <engine> was gone"]) expect(rendered).toContain(escaped(word));
    expect(renderDrillSummary(summarizeDrillReport(begunAgain))).toMatch(/; 1 run .+\.$/m);
    expect(JSON.parse(serializeReportSummary(begunAgain)).brokeOff).toHaveLength(1);
  });

  test("text from a report is escaped", () => {
    const planted = "\"><script>1</script>'&";
    const [run] = report.runs;
    const hostile: DrillCaseRun = {
      ...run,
      title: planted,
      group: planted,
      startedAt: planted,
      events: run.events.map((event) => ({ ...event, what: planted })),
      stretches: run.stretches.map((stretch) => ({ ...stretch, instance: planted, node: planted })),
      phases: run.phases.map((phase) => ({
        ...phase,
        node: planted,
        phase: planted,
        reason: planted,
        allocation: planted,
      })),
      expectations: [{ what: planted, held: false, found: planted }],
    };
    const all = renderDrillReportPage({
      ...report,
      commit: planted,
      runs: [hostile, { ...hostile, repetition: 2, error: planted }],
      notRun: [{ caseId: planted, title: planted, why: planted }],
      settings: { ...report.settings, environment: planted, values: { [planted]: planted } },
    });
    expect(all).not.toContain("<script");
  });

  test("is rendered identically each time from the same report", () =>
    expect(renderDrillReportPage(exampleReport())).toBe(page));

  test("also renders a report without runs", () => {
    const empty = renderDrillReportPage(exampleReport({ runs: [] }));
    expect(empty).toContain(verdictTitle(exampleReport({ runs: [] })));
    expect(empty).not.toMatch(/NaN|Infinity|undefined/);
    expect(page).not.toMatch(/NaN|Infinity|undefined/);
  });
});

describe("the verdict text", () => {
  const held = report.runs.filter(({ error }) => error === null);
  const failing = { ...held[0], expectations: [{ what: "never two", held: false, found: "40 ms" }] };
  test.each<[string, Partial<DrillReport>, RegExp]>([
    ["held", { runs: held, notRun: [], settings: { ...report.settings, repetitions: 2 } }, /^Held\D* 26 runs$/],
    ["ended before", { runs: held.slice(3), notRun: [] }, /^Held\D*; 4 runs\D*$/],
    ["failed", { runs: [failing, ...held.slice(1)], notRun: [] }, /^Failed\D* 1 run of 26$/],
    ["broken off and left out", {}, /^Held\D*; 1 run\D*, 1 case\D*$/],
    ["nothing", { runs: [] }, /^(?!Held|Failed)\D+$/],
  ])("states the outcome and the run counts for the example report '%s'", (_name, more, words) =>
    expect(verdictTitle(exampleReport(more))).toMatch(words),
  );
});

test("the report always highlights concurrent workers for the job without a lease, but for the job with one only if a drill check failed", () => {
  const lease = (shown: string): string => /<div class="card lease">.*?<\/div>/s.exec(shown)![0];
  expect(lease(page)).toContain(": A whole node is paused");
  expect(lease(page)).not.toContain('class="figure twice"');
  expect(/<div class="card plain">.*?<\/div>/s.exec(page)![0]).toContain('class="figure twice"');
  const runs = report.runs.map((run) =>
    run.caseId === "node-paused"
      ? { ...run, expectations: run.expectations.map((it) => ({ ...it, held: false })) }
      : run,
  );
  const failed = renderDrillReportPage({ ...report, runs });
  expect(lease(failed)).toContain('class="figure twice"');
  expect(lease(failed)).not.toContain(/<p class="of">.*?<\/p>/s.exec(lease(page))![0]);
});

describe("a drill run's timeline chart", () => {
  test("highlights a period only if two workers ran at once during it", () => {
    expect(count(drawn(runOf("partition-90s")), /class="overlap"/g)).toBe(1);
    expect(count(drawn(runOf("node-killed")), /class="overlap"/g)).toBe(0);
    const touching = runOf("node-killed");
    const last = touching.stretches.find(({ instance }) => instance.includes("-b-"))!;
    const early = {
      ...touching,
      stretches: [
        ...touching.stretches,
        { ...last, instance: "third", from: last.from + 5_000, to: last.from + 6_000 },
      ],
    };
    expect(drawn(early)).toMatch(/class="overlap"[^>]*><title>server-1-b-1 .*third: 1.0\u00a0s/);
  });

  test("marks each period without a running worker, and labels it with its duration", () => {
    expect(drawn(runOf("node-killed"))).toMatch(/class="dimension gap"><title>[^<]*31.2\u00a0s: -0.0 s [^<]*31.2 s</);
    expect(drawn(runOf("consul-cut-short"))).not.toContain("dimension gap");
  });

  test("shades the period from a fault until it is healed, but shades nothing for a one-off fault or an operator action", () => {
    expect(drawn(runOf("partition-30s"))).toMatch(/<rect class="fault" x="13.793%" width="51.724%"/);
    expect(drawn(runOf("drain"))).not.toContain('<rect class="fault"');
    const momentary = {
      ...runOf("partition-30s"),
      events: runOf("partition-30s").events.filter(({ kind }) => kind !== "heal"),
    };
    expect(drawn(momentary)).not.toContain('<rect class="fault"');
  });

  test("has a row for each node, even one without a worker, and a separate row for each concurrent worker on one node", () => {
    const run = runOf("count-2");
    expect(workerNodeNames(run)).toEqual(["server-1"]);
    expect(assignTimelineLanes("lease", run, ["server-1", "server-2"]).map(({ node }) => node)).toEqual([
      "server-1",
      "server-2",
    ]);
    const plain = assignTimelineLanes("plain", run, ["server-1"]);
    expect(plain.map(({ stretches }) => stretches.map(({ ordinal }) => ordinal))).toEqual([[1], [2]]);
  });

  test("workers that run one after another on a node share that node's row", () => {
    expect(
      assignTimelineLanes("plain", runOf("engine-killed"), ["server-1", "server-2"]).map(({ stretches }) =>
        stretches.map(({ ordinal }) => ordinal),
      ),
    ).toEqual([[1, 2], [3]]);
  });

  test("a lease acquired before the run is drawn too, although the log has no entry for it within the run", () => {
    const run = runOf("partition-30s");
    expect(run.phases[0].phase).toBe("draining");
    expect(assignTimelineLanes("lease", run, ["server-2"])[0].phases[0]).toMatchObject({
      phase: "active",
      from: run.from,
      to: run.phases[0].at,
    });
    expect(assignTimelineLanes("lease", run, ["server-1"])[0].phases[0]).toMatchObject({ phase: "standby" });
  });

  test("a lease whose holder was frozen is drawn for as long as its worker ran", () => {
    const run = runOf("node-paused");
    const [first] = assignTimelineLanes("lease", run, ["server-2"])[0].phases;
    expect(first).toMatchObject({ phase: "active", from: run.from });
    expect(first.to).toBe(run.stretches[0].to);
  });
});

describe("durations in the drill report", () => {
  test.each<[number, string]>([
    [0, "0 ms"],
    [240.4, "240 ms"],
    [999.4, "999 ms"],
    [999.6, "1.0 s"],
    [9_340, "9.3 s"],
    [99_949, "99.9 s"],
    [99_950, "100.0 s"],
    [312_400, "312.4 s"],
  ])("formats %d ms as %s", (ms, text) => expect(formatDurationMs(ms)).toBe(text.replace(" ", "\u00a0")));
});

describe("JSON output", () => {
  test("report.json is the report with its summary", () => {
    const data = JSON.parse(serializeFullReport(report)) as Record<string, unknown>;
    const { runs, ...known } = JSON.parse(JSON.stringify(report)) as DrillReport;
    expect(data).toMatchObject({ format: 1, verdict: "incomplete", ...known, runs });
    expect(Object.keys(data)).toEqual([
      "format",
      "verdict",
      "createdAt",
      "commit",
      "settings",
      "machine",
      "notRun",
      "summary",
      "margins",
      "runs",
    ]);
  });

  test("docs/drill.json is the report without per-run data, and lab/drills/README.md documents every field", () => {
    const record = JSON.parse(serializeReportSummary(report)) as Record<string, unknown>;
    expect(record).not.toHaveProperty("runs");
    expect(drillTimingMarginsSchema.parse(record).margins["dead-after"]).toEqual({
      measuredMs: 8_610,
      of: 10_000,
      samples: 6,
    });
    const reference = readFileSync("lab/drills/README.md", "utf8");
    for (const field of [
      ...Object.keys(record),
      ...Object.keys(report.runs[0]),
      ...Object.keys(summarizeDrillReport(report).summary[0].policies!.lease),
      ...Object.keys(summarizeDrillReport(report).margins),
    ])
      expect(reference).toMatch(new RegExp(`\`${field}(\\[\\])?\``));
  });
});

describe("the drill summary in docs/", () => {
  test("has one row per case that compares the leased and the lease-free worker job, and lists the cases that were not run", () => {
    const text = renderDrillSummary(summarizeDrillReport(report));
    expect(text).toContain("| `partition-90s` | 0 ms | **86.5 s** | 24.5 s | 0 ms | 0 / 360 | 3 / 3 |");
    for (const { title, why } of report.notRun) expect(text).toContain(`- ${title}: ${why}`);
    expect(text).toMatch(/ 26 runs of 9 cases/);
    expect(text).toMatch(/\(100 ms\)[^\n]*double/);
  });

  test("is inserted between the markers of lab/drills/README.md, which keeps its figures if there is no drill record", () => {
    const page = readFileSync("lab/drills/README.md", "utf8");
    const made = renderDrillPage(page, environment, summarizeDrillReport(report));
    expect(made).toContain("**86.5 s**");
    expect(renderDrillPage(made, environment, undefined)).toBe(made);
    expect(renderDrillPage(page, environment, undefined)).not.toContain("**86.5 s**");
    expect(() => renderDrillPage("# A page", environment, undefined)).toThrow(/^lab\/drills\/README\.md .*"<!-- .*"/);
    expect(readLastDrillResults("docs/no-such-drill.json")).toBeUndefined();
    expect(() => readLastDrillResults("package.json")).toThrow(/^package\.json .* undefined, .* 1,/);
    expect(made).toContain("8.61 s against 10 s (6 samples)");
    const malformed = { ...summarizeDrillReport(report), margins: { "take-over": { measuredMs: "33 s" } } };
    expect(() => renderDrillPage(page, environment, malformed as never)).toThrow();
  });

  test("is summed up in the measurements, which keep their figures if there is no drill record", () => {
    const page = readFileSync("docs/reference/measured.md", "utf8");
    const made = renderMeasurementsPage(page, environment, summarizeDrillReport(report));
    expect(made).toMatch(/^\| \*\*Longest overlap of two workers in \d faults.*\*\* \| [\d.]+ m?s; 86\.5 s \|$/m);
    expect(renderMeasurementsPage(made, environment, undefined)).toBe(made);
  });
});

test("the report says that Convex was simulated only if the lab did not run the real Convex", () => {
  expect(page).toContain("a double of its protocol");
  expect(renderDrillReportPage({ ...report, realConvex: true })).not.toContain("a double of its protocol");
});
