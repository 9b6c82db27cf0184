/** Renders the report's sections on method, test doubles, settings, and cases that were not run. */
import { renderHtmlTable } from "../../../scripts/deploy/preview/page/table";
import { html, type Html } from "../../../scripts/deploy/preview/page/html";
import { formatBytes, pluralize } from "../../../scripts/command/format";
import { countUnstartedDrillRuns } from "../analysis-summary";
import { WORKER_FREEZE_THRESHOLD_MS, HEARTBEAT_TICK_MS, type DrillReport } from "../result";
import { describeReusedDrillResults, formatUtcTime, WORKER_VARIANT_DESCRIPTIONS } from "./format";

/** The simulated parts of the lab that the drill depends on, each with a description. */
const TEST_DOUBLES: readonly (readonly [string, string])[] = [
  [
    "the worker",
    "the lab's double of the app's worker: it connects to the exchange, ingests and trades, and writes a tick; the app's own worker may take longer to start and to stop",
  ],
  [
    "the exchange",
    "a double: it keeps each order and each connection with its worker's name; its timestamps use the same clock",
  ],
  ["Convex", "a double of its protocol; the data is in the real Postgres"],
  [
    "the machines",
    "containers on one kernel: what breaks is the container, its network or its processes. " +
      "They share one clock, which is what makes the stamps comparable, and one disk and processor, which real machines do not",
  ],
  ["the tailnet", "a container network; partitions are packet filters in the machine"],
];

export function renderMethodologySection(): Html {
  return html`<p>Every worker writes a line each ${HEARTBEAT_TICK_MS} ms with its own stamp of the kernel's monotonic \
clock, which all machines of the lab share and wall-clock changes do not affect. \
A worker ran from its first line to its last; one that wrote nothing for more than ${WORKER_FREEZE_THRESHOLD_MS} ms was \
frozen and did not run in between. Who ran when is not taken from Nomad or Consul; \
only the lease phases come from the holder's log.</p>
<ul>
<li>The resolution is one tick, ${HEARTBEAT_TICK_MS} ms, on each side: a worker may have run for that long after its \
last line. The observed overlap is certain; “at most” adds the tick, and every pause of a worker's ticks below 5 s. \
The start of its program before its first line is not counted.</li>
<li>A single line inside another worker's time counts as 1 ms, not as nothing.</li>
<li>Gaps of one worker that are shorter than ${WORKER_FREEZE_THRESHOLD_MS} ms are not seen: a busy machine delays a line, too.</li>
<li>The exchange counts a connection as heard until its worker's last message, not until the socket is closed.</li>
<li>Both policies went through the same fault at the same time, on the same machines. \
The plain policy's worker connects and trades alike, but keeps nothing in the database: duplicate ingestion runs and \
rows are the lease's alone.</li>
</ul>
<dl class="names"><dt>lease</dt><dd>${WORKER_VARIANT_DESCRIPTIONS.lease}</dd><dt>plain</dt><dd>${WORKER_VARIANT_DESCRIPTIONS.plain}</dd></dl>`;
}

export function renderTestDoublesSection({ realConvex }: DrillReport): Html {
  const doubles = TEST_DOUBLES.filter(([part]) => !(realConvex && part === "Convex"));
  return html`<p>Nomad, Consul, the lease, Docker, Postgres${realConvex ? ", Convex" : ""} and the jobs are the real ones. These are substitutes:</p>
${renderHtmlTable("doubles", ["part", "is"], doubles)}`;
}

export function renderSettingsSection({ settings, machine, commit, createdAt, earlier = [] }: DrillReport): Html {
  const facts: readonly (readonly [string, string])[] = [
    ["commit", commit],
    ["started", createdAt],
    ["environment", settings.environment],
    ["repetitions", String(settings.repetitions)],
    ["cases", settings.cases.join(", ")],
    [
      "machine",
      `${machine.cores} cores, ${formatBytes(machine.memoryBytes)}, kernel ${machine.kernel}, Docker ${machine.engine}`,
    ],
  ];
  return html`${renderHtmlTable("settings", ["run", "is"], facts)}
<h3 class="above-table">Settings that affect the results</h3>
${renderHtmlTable(
  "settings",
  ["setting", "value"],
  Object.entries(settings.values).map(([name, value]) => [html`<code>${name}</code>`, value]),
)}
${earlier.map((it) => html`<p>${describeReusedDrillResults(it)}</p>`)}`;
}

export function renderSkippedRunsSection(report: DrillReport): Html {
  const missing = countUnstartedDrillRuns(report);
  const left =
    missing > 0
      ? html`<p>${pluralize(missing, "repetition")} of the requested cases ${missing === 1 ? "is" : "are"} missing: the drill ended early.</p>`
      : "";
  const again = abortedRunsHtml(report);
  if (report.notRun.length === 0)
    return html`${left || html`<p>Every case was run, as often as requested.</p>`}${again}`;
  return html`${left}${renderHtmlTable(
    "not-run",
    ["case", "why"],
    report.notRun.map(({ title, why }) => [title, why]),
  )}${again}`;
}

function abortedRunsHtml({ brokeOff = [] }: DrillReport): Html | string {
  if (brokeOff.length === 0) return "";
  return html`<h3 class="above-table">Repeated runs</h3>
<p>In ${pluralize(brokeOff.length, "run")} the drill aborted, which is inconclusive; a later run replaces each.</p>
${renderHtmlTable(
  "broke-off",
  ["case", "started", "why"],
  brokeOff.map(({ title, repetition, startedAt, error }) => [
    `${title}, repetition ${repetition}`,
    formatUtcTime(startedAt),
    error,
  ]),
)}`;
}
