/** Formats an environment's diff as terminal text or as a pull request comment. Has no side effects. */
import { gvfxInvocation } from "../../command/invocation";
import { joinWithAnd } from "../preview/descriptions";
import { pluralize } from "../../command/format";
import { z } from "zod";
import { stackPlanDescriptionSchema, type ResourceChangeDescription, type StackPlanDescription } from "./describe";
import { escapeMarkdown, formatCodeBlock, truncateLinesToFit, countCodePoints, MAX_COMMENT_LENGTH } from "./markdown";
import { PLANNED_ACTIONS, type PlannedAction } from "./plan";

/** The result of planning one stack: its described plan, or the failure. */
const outcomeSchema = z.discriminatedUnion("outcome", [
  stackPlanDescriptionSchema.extend({ outcome: z.literal("planned") }),
  z.object({
    outcome: z.literal("failed"),
    stack: z.string(),
    /** Terraform's error message. */
    problem: z.string(),
    /** Resources with prevent_destroy that the plan would have destroyed, each with what would be lost. */
    refused: z.array(z.object({ what: z.string(), loss: z.string() })).readonly(),
  }),
]);
export type StackPlanOutcome = Readonly<z.output<typeof outcomeSchema>>;

/** Schema of the output of `gvfx diff --json`. */
export const diffSchema = z.object({
  environment: z.string(),
  /** The result for each stack, in dependency order. */
  stacks: z.array(outcomeSchema).readonly(),
  /**
   * The number of synth-time safety checks (guardrails) that passed, 0 if they were not counted, or the violation that
   * prevented planning.
   */
  guardrails: z.union([z.object({ held: z.number() }), z.object({ broken: z.string() })]),
});

export interface EnvironmentDiff {
  readonly environment: string;
  /** The result for each stack, in dependency order. */
  readonly stacks: readonly StackPlanOutcome[];
  /**
   * The number of synth-time safety checks (guardrails) that passed, 0 if they were not counted, or the violation that
   * prevented planning.
   */
  readonly guardrails: { readonly held: number } | { readonly broken: string };
}

/** Returns the hidden marker by which a later run finds and overwrites its pull request comment. */
export function pullRequestCommentMarker(environment: string): string {
  return `<!-- gvfx diff ${environment} -->`;
}

const ACTION_LABELS: Readonly<Record<PlannedAction, { readonly sign: string; readonly verb: string }>> = {
  destroy: { sign: "-", verb: "destroyed" },
  replace: { sign: "±", verb: "replaced" },
  update: { sign: "~", verb: "changed" },
  create: { sign: "+", verb: "created" },
  forget: { sign: "x", verb: "removed from the state" },
  import: { sign: "=", verb: "imported" },
  move: { sign: ">", verb: "moved" },
  read: { sign: "?", verb: "read during apply" },
  record: { sign: "=", verb: "updated in the state only" },
};

/**
 * Returns the exit code, like `terraform plan -detailed-exitcode`: 0 for no changes, 2 for changes, 1 for a guardrail
 * violation or a failed plan.
 */
export function diffExitCode({ stacks, guardrails }: EnvironmentDiff): 0 | 1 | 2 {
  if ("broken" in guardrails || stacks.some(({ outcome }) => outcome === "failed")) return 1;
  return stacks.some((stack) => stack.outcome === "planned" && hasChanges(stack)) ? 2 : 0;
}

function hasChanges({ changes, outputs }: StackPlanDescription): boolean {
  return changes.length > 0 || outputs.length > 0;
}

/** Lists the destructive changes, including those that Terraform refused, one sentence each. */
export function listDestructiveChanges({ stacks }: EnvironmentDiff): string[] {
  return stacks.flatMap((stack) =>
    stack.outcome === "failed"
      ? stack.refused.map(
          ({ what, loss }) => `${stack.stack}: ${what} would be destroyed, and Terraform refuses it: ${loss}`,
        )
      : stack.changes.flatMap(({ what, action, danger }) =>
          danger === undefined ? [] : [`${stack.stack}: ${what} would be ${ACTION_LABELS[action].verb}: ${danger}`],
        ),
  );
}

/** Summarizes a stack's changes, such as "1 created, 2 changed" or "no change". */
function formatChangeCounts({ changes, outputs }: StackPlanDescription): string {
  const counts = PLANNED_ACTIONS.flatMap((action) => {
    const n = changes.filter((change) => change.action === action).length;
    return n === 0 ? [] : [`${n} ${ACTION_LABELS[action].verb}`];
  });
  const ofOutputs = outputs.length > 0 ? [pluralize(outputs.length, "output")] : [];
  return [...counts, ...ofOutputs].join(", ") || "no change";
}

function sortDestructiveFirst(changes: readonly ResourceChangeDescription[]): ResourceChangeDescription[] {
  return [...changes].sort(
    (a, b) =>
      Number(b.danger !== undefined) - Number(a.danger !== undefined) ||
      PLANNED_ACTIONS.indexOf(a.action) - PLANNED_ACTIONS.indexOf(b.action),
  );
}

/** Formats the diff for the terminal. */
export function formatDiffText(diff: EnvironmentDiff): string {
  const { environment, guardrails } = diff;
  if ("broken" in guardrails)
    return `${environment}: a guardrail is violated, so nothing was planned\n${indentText(guardrails.broken, "  ")}`;
  return [...formatChangeLines(diff), "", `${environment}: ${guardrails.held} guardrails passed`].join("\n");
}

/** Formats the destructive changes, and then each stack, for the terminal. */
export function formatChangeLines(diff: EnvironmentDiff): string[] {
  const { stacks } = diff;
  const dangers = listDestructiveChanges(diff);
  return [
    ...(dangers.length > 0
      ? [
          `WARNING: ${pluralize(dangers.length, "destructive change")}`,
          ...dangers.map((danger) => `  !! ${danger}`),
          "",
        ]
      : []),
    ...stacks.flatMap((stack) =>
      stack.outcome === "failed"
        ? [`${stack.stack}: no plan`, indentText(stack.problem, "    ")]
        : [
            `${stack.stack}: ${formatChangeCounts(stack)}`,
            ...(stack.notes ?? []).map((note) => `  ! ${note}`),
            ...sortDestructiveFirst(stack.changes).flatMap((change) => [
              `  ${ACTION_LABELS[change.action].sign} ${change.what}${change.danger === undefined ? "" : "  !!"}`,
              ...changeDetailLines(change).map((line) => `      ${line}`),
            ]),
            ...(stack.outputs.length > 0 ? [`    outputs: ${joinWithAnd(stack.outputs)}`] : []),
          ],
    ),
  ];
}

function changeDetailLines({ words, effect }: ResourceChangeDescription): string[] {
  return [...words, ...(effect === undefined ? [] : [`→ ${effect}`])];
}

function indentText(text: string, by: string): string {
  return text
    .trimEnd()
    .split("\n")
    .map((line) => by + line)
    .join("\n");
}

interface DiffCommentOptions {
  /** The commit that was planned. */
  readonly revision?: string;
}

/** Formats the diff as a GitHub comment within the length limit. Destructive changes and failures come first. */
export function formatDiffComment(diff: EnvironmentDiff, { revision }: DiffCommentOptions = {}): string {
  const { environment, stacks, guardrails } = diff;
  const passed = "held" in guardrails && guardrails.held > 0 ? `${guardrails.held} guardrails passed. ` : "";
  const planned = revision === undefined ? "" : `Planned from ${escapeMarkdown(revision)}. `;
  return formatCommentWithTitleAndFooter(diff, {
    title: [pullRequestCommentMarker(environment), `## Plan of ${escapeMarkdown(environment)}`],
    column: "planned changes",
    footer: `${passed}${planned}To reproduce: \`${diffCommandLine(environment, stacks)}\``,
  });
}

/** The title, table heading and footer of a pull request comment. They are never truncated. */
interface CommentFrame {
  /** The first lines, starting with the comment's marker. */
  readonly title: readonly string[];
  /** Heading of the table column that counts each stack's changes. */
  readonly column: string;
  readonly footer: string;
}

/** Formats a diff as a pull request comment with the given title and footer, within GitHub's length limit. */
export function formatCommentWithTitleAndFooter(
  diff: EnvironmentDiff,
  { title, column, footer }: CommentFrame,
): string {
  const { stacks, guardrails } = diff;
  const broken = "broken" in guardrails;
  const table = broken
    ? []
    : [
        "",
        `| stack | ${column} |`,
        "|---|---|",
        ...stacks.map(
          (stack) => `| ${stack.stack} | ${stack.outcome === "failed" ? "**no plan**" : formatChangeCounts(stack)} |`,
        ),
      ];
  const foot = ["", footer, ""];

  let room = MAX_COMMENT_LENGTH - countCodePoints([...title, ...table, ...foot].join("\n"));
  /** Renders a section of the pull request comment, using at most the fraction `share` of the space left. */
  const part = (linesFor: (most: number) => string[], share = 0.5): string[] => {
    const lines = linesFor(Math.floor(room * share) - 1);
    room -= countCodePoints(lines.join("\n")) + 1;
    return lines;
  };
  const caution = (lines: readonly string[]): string[] =>
    lines.length === 0 ? [] : part((most) => ["", "> [!CAUTION]", ...truncateLinesToFit(lines, most, "> ")]);
  const alerts = [
    ...caution(
      broken
        ? [
            "> A guardrail is violated, so nothing was planned:",
            ...guardrails.broken
              .trimEnd()
              .split("\n")
              .map((line) => `> ${escapeMarkdown(line)}`),
          ]
        : [],
    ),
    ...caution(
      listDestructiveChanges(diff).map((danger, index) => `${index === 0 ? "" : ">\n"}> 🔴 ${escapeMarkdown(danger)}`),
    ),
  ];
  const failures = stacks.flatMap((stack) =>
    stack.outcome === "failed"
      ? part((most) => [
          "",
          `### ${stack.stack}: no plan`,
          "",
          ...formatCodeBlock(stack.problem.trimEnd().split("\n"), most),
        ])
      : [],
  );
  const changes = stacks.flatMap((stack) =>
    stack.outcome === "planned" && (hasChanges(stack) || stack.notes?.length)
      ? ["", `### ${stack.stack}`, "", ...formatStackMarkdown(stack)]
      : [],
  );
  return [
    ...title,
    ...alerts,
    ...table,
    ...failures,
    ...part((most) => truncateLinesToFit(changes, most, "\n"), 1),
    ...foot,
  ].join("\n");
}

/** Returns the `gvfx diff` command that reproduces this diff. */
export function diffCommandLine(environment: string, stacks: readonly Pick<StackPlanOutcome, "stack">[]): string {
  return `${gvfxInvocation(environment)} diff ${stacks.map(({ stack }) => stack).join(" ")}`.trimEnd();
}

function formatStackMarkdown({ changes, outputs, notes = [] }: StackPlanDescription): string[] {
  return [
    ...notes.map((note) => `- ⚠️ ${escapeMarkdown(note)}`),
    ...sortDestructiveFirst(changes).flatMap((change) => [
      `- ${change.danger === undefined ? "" : "🔴 "}**${escapeMarkdown(change.what)}** ${ACTION_LABELS[change.action].verb}`,
      ...changeDetailLines(change).map((line) => `  - ${escapeMarkdown(line)}`),
    ]),
    ...(outputs.length > 0 ? [`- outputs: ${escapeMarkdown(joinWithAnd(outputs))}`] : []),
  ];
}
