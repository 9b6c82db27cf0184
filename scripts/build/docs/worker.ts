/**
 * docs/design/worker.md: written by hand, but for the tables between its markers, which
 * come from the code, the worked example and the report of the last drill.
 */
import { readFileSync } from "node:fs";
import { z } from "zod";
import { PROMISES } from "../../../contracts/singleton";
import { Duration } from "../../../contracts/units";
import type { Environment } from "../../../environments/schema";
import { INEQUALITIES, marginMs } from "../../../environments/singleton/inequalities";
import type { MarginId } from "../../drill/analysis-margins";
import type { BoundId } from "../../drill/result";
import { SETTINGS } from "./worker-settings";

export const WORKER_PAGE = "docs/design/worker.md";
/** Written by `gvfx drill singleton`. */
export const DRILL_REPORT = "docs/drill.json";

const marginSchema = z.object({
  /** The longest of the samples. */
  measuredMs: z.number().nonnegative(),
  /** What it must not exceed: milliseconds, or in words. */
  of: z.union([z.number().nonnegative(), z.string()]),
  samples: z.number().int().positive(),
});
export const drillMarginsSchema = z.object({ margins: z.record(z.string(), marginSchema) });
type Margins = z.infer<typeof drillMarginsSchema>["margins"];

/** The margins of the last drill; none before the first one. */
export function drillMargins(file = DRILL_REPORT): Margins {
  let text: string;
  try {
    text = readFileSync(file, "utf8");
  } catch {
    return {};
  }
  return drillMarginsSchema.parse(JSON.parse(text)).margins;
}

/** The inequalities that the drill measures a part of: from, until, and the value that it is compared with. */
const INTERVALS: Readonly<Record<Exclude<MarginId, BoundId>, readonly [string, string, string]>> = {
  "dead-after": ["the last successful renewal is sent", "all processes are confirmed dead", "`lease.deadAfter`"],
  "take-over": [
    "that renewal, or a killed worker's last tick",
    "another allocation holds the lease",
    "2 × `ttl` + `lockDelay` + 2 × `renewEvery`",
  ],
  detection: ["the node is lost", "the replacement's lease program starts", "2 × `minHeartbeatTtl` + `heartbeatGrace`"],
  "detection-leader": ["the Nomad leader's node is lost", "the same", "an election + `failoverHeartbeatTtl`"],
};

/** The tables, by the name that their markers have. */
export function workerTables(environments: readonly Environment[], margins: Margins): Record<string, string> {
  return {
    promises: table(
      ["id", "interval", "limit", "longest measured"],
      PROMISES.map(({ id, what, most }) => [`\`${id}\``, what, `${most}`, measured(margins[id])]),
    ),
    margins: table(
      ["id", "from", "until", "compared with", "longest measured"],
      Object.entries(INTERVALS).map(([id, cells]) => [`\`${id}\``, ...cells, measured(margins[id])]),
    ),
    settings: table(
      ["setting", ...environments.map(({ name }) => name), "where", "why"],
      SETTINGS.map((row) => [row.name, ...environments.map((env) => row.value(env)), `\`${row.where}\``, row.why]),
    ),
    inequalities: table(
      ["id", "inequality", ...environments.map(({ name }) => `${name}: margin`), "minimum margin", "why", "source"],
      INEQUALITIES.map((inequality) => [
        `\`${inequality.id}\` (${inequality.kind})`,
        inequality.statement,
        ...environments.map(
          (env) => `${inequality.left(env)} ≤ ${inequality.right(env)}: ${Duration.ms(marginMs(inequality, env))}`,
        ),
        `${inequality.atLeast}`,
        inequality.why,
        inequality.source,
      ]),
    ),
  };
}

const formatSeconds = (ms: number): string => `${Math.round(ms) / 1_000} s`;

function measured(margin: Margins[string] | undefined): string {
  if (!margin) return "not measured yet";
  const { measuredMs, of, samples } = margin;
  return `${formatSeconds(measuredMs)} against ${typeof of === "number" ? formatSeconds(of) : of} (${samples} sample${samples === 1 ? "" : "s"})`;
}

function table(head: readonly string[], rows: readonly (readonly string[])[]): string {
  const line = (cells: readonly string[]): string =>
    `| ${cells.map((cell) => cell.replaceAll("|", "\\|")).join(" | ")} |`;
  return [line(head), line(head.map(() => "---")), ...rows.map(line)].join("\n");
}

/**
 * A page with its tables made anew.
 * @throws Error when the page has no place for one of them
 */
export function withTables(page: string, tables: Readonly<Record<string, string>>, file = WORKER_PAGE): string {
  return Object.entries(tables).reduce((text, [name, rows]) => {
    const [begin, end] = [`<!-- ${name}: made by npm run docs -->`, `<!-- end of ${name} -->`];
    const [from, to] = [text.indexOf(begin), text.indexOf(end)];
    if (from < 0 || to < from)
      throw new Error(
        `${file} has no "${begin}" with an "${end}" after it, so its table cannot be placed; put both lines where it belongs`,
      );
    return `${text.slice(0, from)}${begin}\n${rows}\n${text.slice(to)}`;
  }, page);
}

/** @param example whose values the tables show; the lab has the same */
export function workerPage(example: Environment): string {
  return withTables(readFileSync(WORKER_PAGE, "utf8"), workerTables([{ ...example, name: "example" }], drillMargins()));
}
