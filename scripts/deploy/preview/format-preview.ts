/** Renders the preview as plain text for a terminal. */
import { groupPlaceholdersBySection } from "../../../environments/placeholders";
import type { PrerequisiteReport } from "./prerequisites";
import type { PlatformModel } from "./model";
import { formatParagraph, formatWrappedTable } from "./text/table";
import {
  summarizeStack,
  mergeCrossStackReferences,
  buildOverviewLines,
  joinWithAnd,
  findSharedJobSettings,
  formatResourceTypes,
} from "./descriptions";
import { pluralize } from "../../command/format";

export interface TerminalTextOptions {
  /** Terminal width in columns. @default 100 */
  readonly width?: number;
  /** Whether to emphasize text with ANSI escape sequences. @default false */
  readonly colour?: boolean;
}

type Emphasis = "heading" | "attention" | "good";
type Colorize = (emphasis: Emphasis, text: string) => string;
const ANSI: Readonly<Record<Emphasis, string>> = { heading: "1", attention: "33", good: "32" };

function createColorizer(colour: boolean): Colorize {
  return (emphasis, text) => (colour ? `\u001b[${ANSI[emphasis]}m${text}\u001b[0m` : text);
}

const SUMMARY_WIDTH = 100;

/**
 * Renders the one-screen preview: the overview, missing prerequisites, and the next command.
 * @param details tells the operator where to find the full preview
 */
export function renderPreviewSummary(
  model: PlatformModel,
  report: PrerequisiteReport,
  details: string,
  options: TerminalTextOptions = {},
): string {
  const width = Math.min(options.width ?? SUMMARY_WIDTH, SUMMARY_WIDTH);
  const paint = createColorizer(options.colour ?? false);
  const missing = report.checks.flatMap(({ name, present, optional }) => (present || optional ? [] : [name]));
  const examples = groupPlaceholdersBySection(report.toFillIn).map(([part]) => part);
  const rows = [
    ...(examples.length > 0
      ? [["example", `${pluralize(report.toFillIn.length, "placeholder")} in ${joinWithAnd(examples)}`]]
      : []),
    ...(missing.length > 0 ? [["missing", missing.join("; ")]] : []),
    ["details", details],
  ];
  return [
    overviewText(model, width, paint),
    "",
    ...formatWrappedTable(rows, { width }),
    "",
    ...nextCommandLines(report, width, paint),
    "",
  ].join("\n");
}

function nextCommandLines({ next }: PrerequisiteReport, width: number, paint: Colorize): string[] {
  return [`${paint("heading", "Next:")} ${next.command}`, ...formatParagraph(next.why, { width, indent: 6 })];
}

/** Renders the full preview of what would be deployed. */
export function renderPreviewText(
  model: PlatformModel,
  { width = 100, colour = false }: TerminalTextOptions = {},
): string {
  const paint = createColorizer(colour);
  const sections: readonly (readonly [string, readonly string[]])[] = [
    ["Stacks, in deploy order", stackLines(model, width)],
    ["Cross-stack references", crossStackReferenceLines(model, width)],
    [
      "Nodes",
      formatWrappedTable(
        model.nodes.map(({ name, address, runs, machine }) => [name, address ?? "known after apply", runs, machine]),
        { width },
      ),
    ],
    ["Jobs", jobLines(model, width)],
    ["Tailnet access", accessLines(model, width)],
    [`Secrets in ${model.secretStore} (* required; + the path is required, even if empty)`, secretLines(model, width)],
    ["Images", imageLines(model, width)],
  ];
  return (
    [
      overviewText(model, width, paint),
      ...sections.map(([heading, lines]) => [paint("heading", heading), ...lines].join("\n")),
    ].join("\n\n") + "\n"
  );
}

/** Renders the local prerequisites for a diff or a deploy, found and missing, and the next command. */
export function renderPrerequisitesText(
  report: PrerequisiteReport,
  { width = 100, colour = false }: TerminalTextOptions = {},
): string {
  const paint = createColorizer(colour);
  const lines = formatWrappedTable(
    report.checks.map(({ present, name, detail }) => [present ? "found" : "missing", name, detail]),
    { width },
  );
  const painted = lines.map((line) =>
    line
      .replace(/^ {2}missing/, `  ${paint("attention", "missing")}`)
      .replace(/^ {2}found/, `  ${paint("good", "found")}`),
  );
  const left = report.toFillIn.length
    ? [
        paint("heading", `Placeholders to replace: ${pluralize(report.toFillIn.length, "value")}`),
        ...formatWrappedTable(groupPlaceholdersBySection(report.toFillIn), { width }),
        "",
      ]
    : [];
  return (
    [
      ...left,
      paint("heading", "Prerequisites on this machine"),
      ...painted,
      "",
      ...nextCommandLines(report, width, paint),
    ].join("\n") + "\n"
  );
}

function overviewText(model: PlatformModel, width: number, paint: Colorize): string {
  const lines = buildOverviewLines(model);
  const rows = formatWrappedTable(
    lines.map(({ about, text }) => [about, text]),
    { width },
  );
  const attention = lines.find((line) => line.attention)?.about;
  return [
    paint("heading", `tv-goldviewfx platform, environment ${model.environment}`),
    ...rows.map((row) => (attention && row.trimStart().startsWith(attention) ? paint("attention", row) : row)),
  ].join("\n");
}

function stackLines(model: PlatformModel, width: number): string[] {
  return model.stacks.flatMap((stack, index) => [
    ...formatParagraph(`${index + 1} ${stack.id}: ${summarizeStack(stack)}`, { width }),
    ...formatWrappedTable(
      stack.constructs.map(({ id, types }) => [id, formatResourceTypes(types)]),
      { width, indent: 6 },
    ),
  ]);
}

function crossStackReferenceLines(model: PlatformModel, width: number): string[] {
  const lines = mergeCrossStackReferences(model);
  if (lines.length === 0) return formatParagraph("none: every value is known at synth", { width });
  return formatWrappedTable(
    lines.map(({ from, to, value, usedBy }) => [`${from} → ${joinWithAnd(to)}`, value, `for ${joinWithAnd(usedBy)}`]),
    { width },
  );
}

function jobLines(model: PlatformModel, width: number): string[] {
  const head = ["job", "count", "placement", "health", "update"];
  const shared = findSharedJobSettings(model);
  const rows = model.jobs.map((job) => [
    job.id,
    job.copies,
    job.placement,
    job.health.join(", ") + (shared.checkedEvery || !job.checkedEvery ? "" : ` every ${job.checkedEvery}`),
    job.update + (shared.updateLimit || !job.updateLimit ? "" : `; ${job.updateLimit}`),
  ]);
  return [
    ...formatWrappedTable([head, ...rows], { width }),
    ...(shared.sentence ? formatParagraph(shared.sentence, { width }) : []),
  ];
}

function accessLines({ access }: PlatformModel, width: number): string[] {
  if (!access.enabled) return formatParagraph(`no tailnet policy: ${access.reason}`, { width });
  const devices = access.devices.map(({ name, tags }) => [name, tags.join(", ")]);
  const groups = access.groups.map(({ name, members }) => [name, members.join(", ")]);
  const grants = access.grants.map(({ from, to, ports, via }) => [
    from.join(" "),
    `→ ${to.join(" ")}`,
    `${ports}${via.length ? ` via ${via.join(" ")}` : ""}`,
  ]);
  return [
    ...formatWrappedTable([...groups, ...devices], { width }),
    "",
    ...formatWrappedTable(grants, { width }),
    ...formatParagraph(`Everything else is denied; ${pluralize(access.tests, "test")} in the policy verify that.`, {
      width,
    }),
  ];
}

function secretLines({ secrets }: PlatformModel, width: number): string[] {
  const rows = secrets.flatMap(({ path, mustExist, readers, fields }) =>
    fields.map(({ field, origin, required }, index) => [
      index === 0 ? path : "",
      required ? "*" : mustExist && index === 0 && !fields.some((f) => f.required) ? "+" : "",
      field,
      origin,
      index > 0 ? "" : readers.length ? readers.join(", ") : "operators only",
    ]),
  );
  return formatWrappedTable([["path", "", "field", "origin", "read by"], ...rows], { width, gap: 1 });
}

function imageLines(model: PlatformModel, width: number): string[] {
  return formatWrappedTable(
    model.images.map(({ repository, digest: pinned, tag }) => [
      pinned ? "pinned" : "unpinned",
      repository,
      pinned ?? (tag === null ? "not built yet" : `from ${tag}`),
    ]),
    { width },
  );
}
