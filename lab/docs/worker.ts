/**
 * Generates the tables of the worker's lease from the code, the production example and the last drill's report, and
 * inserts them between a page's markers.
 */
import { z } from "zod";
import { WORKER_FAILOVER_GUARANTEES } from "../../contracts/singleton";
import { Duration } from "../../contracts/units";
import type { Environment } from "../../environments/schema";
import { LEASE_TIMING_INEQUALITIES, inequalityMarginMs } from "../../environments/singleton/inequalities";
import type { FailoverTimeMetricId } from "../drills/analysis-margins";
import type { TimingGuaranteeId } from "../drills/result";
import { WORKER_SETTING_ROWS } from "./worker-settings";

export const LEASE_TIMINGS_PAGE_PATH = "runtime/worker-lease/README.md";
const marginSchema = z.object({
  /** The longest duration that the drill measured for this interval, in milliseconds. */
  measuredMs: z.number().nonnegative(),
  /** The upper limit for the measured duration: a number of milliseconds, or a text that describes the limit. */
  of: z.union([z.number().nonnegative(), z.string()]),
  samples: z.number().int().positive(),
});
export const drillTimingMarginsSchema = z.object({ margins: z.record(z.string(), marginSchema) });
type Margins = z.infer<typeof drillTimingMarginsSchema>["margins"];

/**
 * The intervals that the singleton drill measures to verify the worker lease's timing constraints, each as start event,
 * end event and limit.
 */
const MEASURED_INTERVALS: Readonly<
  Record<Exclude<FailoverTimeMetricId, TimingGuaranteeId>, readonly [string, string, string]>
> = {
  "dead-after": ["the last successful renewal is sent", "all processes are confirmed dead", "`lease.deadAfter`"],
  "take-over": [
    "that renewal, or a killed worker's last tick",
    "another allocation holds the lease",
    "2 × `ttl` + `lockDelay` + 2 × `renewEvery`",
  ],
  detection: ["the node is lost", "the replacement's lease program starts", "2 × `minHeartbeatTtl` + `heartbeatGrace`"],
  "detection-leader": ["the Nomad leader's node is lost", "the same", "an election + `failoverHeartbeatTtl`"],
};

/** Renders the lease's tables, keyed by marker name. */
export function renderWorkerPageTables(env: Environment, margins: Margins): Record<string, string> {
  return {
    promises: formatMarkdownTable(
      ["id", "interval", "longest measured, and limit"],
      WORKER_FAILOVER_GUARANTEES.map(({ id, what }) => [`\`${id}\``, what, formatMeasurement(margins[id])]),
    ),
    margins: formatMarkdownTable(
      ["id", "from", "until", "compared with", "longest measured"],
      Object.entries(MEASURED_INTERVALS).map(([id, cells]) => [`\`${id}\``, ...cells, formatMeasurement(margins[id])]),
    ),
    settings: formatMarkdownTable(
      ["setting", "example", "where", "why"],
      WORKER_SETTING_ROWS.map((row) => [row.name, row.value(env), `\`${row.where}\``, row.why]),
    ),
    inequalities: formatMarkdownTable(
      ["id", "inequality", "example: margin", "minimum margin", "why", "source"],
      LEASE_TIMING_INEQUALITIES.map((inequality) => [
        `\`${inequality.id}\` (${inequality.kind})`,
        inequality.statement,
        `${inequality.left(env)} ≤ ${inequality.right(env)}: ${Duration.ms(inequalityMarginMs(inequality, env))}`,
        `${inequality.atLeast}`,
        inequality.why,
        inequality.source,
      ]),
    ),
  };
}

const formatSeconds = (ms: number): string => `${Math.round(ms) / 1_000} s`;

function formatMeasurement(margin: Margins[string] | undefined): string {
  if (!margin) return "not measured yet";
  const { measuredMs, of, samples } = margin;
  return `${formatSeconds(measuredMs)} against ${typeof of === "number" ? formatSeconds(of) : of} (${samples} sample${samples === 1 ? "" : "s"})`;
}

function formatMarkdownTable(head: readonly string[], rows: readonly (readonly string[])[]): string {
  const line = (cells: readonly string[]): string =>
    `| ${cells.map((cell) => cell.replaceAll("|", "\\|")).join(" | ")} |`;
  return [line(head), line(head.map(() => "---")), ...rows.map(line)].join("\n");
}

/**
 * Returns the page with the text between each table's markers replaced.
 * @throws Error if the page lacks the markers of a table
 */
export function replaceTablesBetweenMarkers(
  page: string,
  tables: Readonly<Record<string, string>>,
  file = LEASE_TIMINGS_PAGE_PATH,
): string {
  return Object.entries(tables).reduce((text, [name, rows]) => {
    const [begin, end] = [`<!-- ${name}: made by npm run docs -->`, `<!-- end of ${name} -->`];
    const [from, to] = [text.indexOf(begin), text.indexOf(end)];
    if (from < 0 || to < from)
      throw new Error(
        `${file} has no "${begin}" with an "${end}" after it, so the generated table cannot be inserted; add both marker lines where the table belongs`,
      );
    return `${text.slice(0, from)}${begin}\n${rows}\n${text.slice(to)}`;
  }, page);
}

/** @param example the environment whose values the tables show. The lab uses the same values. */
export function renderLeaseTimingsPage(page: string, example: Environment): string {
  const { settings, inequalities } = renderWorkerPageTables(example, {});
  return replaceTablesBetweenMarkers(page, { settings, inequalities });
}
