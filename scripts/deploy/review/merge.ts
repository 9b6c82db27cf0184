/**
 * Merges the diffs of several CI jobs, each of which planned the stacks that its credentials allow. Has no side
 * effects.
 */
import { z } from "zod";
import { diffSchema, type EnvironmentDiff, type StackPlanOutcome } from "../diff/report";
import { parseJson } from "../../command/json";
import { orderStacks } from "../../systems/terraform/manifest";
import { offlineDiffSchema, type EnvironmentDiffWithoutPlan } from "./offline-report";
import { isOwnStack } from "../../../environments/sandbox";

/** A diff from a Terraform plan or, if `offline` is set, from comparing the synthesized stacks of two revisions. */
export type ParsedDiff = EnvironmentDiff & Partial<Pick<EnvironmentDiffWithoutPlan, "offline">>;

/**
 * Parses the output of `gvfx diff --json` or `gvfx review diff --json`.
 * @throws Error if the text has another format
 */
export function parseDiffJson(text: string, from: string): ParsedDiff {
  const parsed = diffSchema.extend({ offline: offlineDiffSchema.optional() }).safeParse(parseJson(text));
  if (!parsed.success) throw new Error(`${from} is not what gvfx diff --json prints: ${z.prettifyError(parsed.error)}`);
  return parsed.data;
}

export interface DiffMergeOptions {
  readonly environment: string;
  /**
   * The stacks that the reviewed change affects. A stack that is in none of the merged diffs is reported as having no
   * plan.
   */
  readonly expected: readonly string[];
  /** The message for a stack without a plan: why it may have none, and how to get one. */
  readonly absent: string;
}

/**
 * Merges the diffs from several CI jobs into one.
 * @throws Error if a diff belongs to another environment, or an offline diff (made without a plan) is mixed with others
 */
export function mergeDiffs(
  diffs: readonly ParsedDiff[],
  { environment, expected, absent }: DiffMergeOptions,
): EnvironmentDiff {
  const other = diffs.find((diff) => diff.environment !== environment);
  if (other)
    throw new Error(
      `a diff is for ${other.environment}, but the comment is for ${environment}: each environment has a comment of its own`,
    );
  if (diffs.length > 1 && diffs.some(({ offline }) => offline))
    throw new Error(
      "the output of `gvfx review diff` cannot be merged with another diff: it is computed offline, and could be mistaken for a Terraform plan of the live cluster.\n" +
        "Fix: run `gvfx review comment` separately for that file",
    );
  const broken = diffs.find(({ guardrails }) => "broken" in guardrails);
  const outcomesByStack = new Map(diffs.flatMap(({ stacks }) => stacks.map((stack) => [stack.stack, stack] as const)));
  // No manifest is at hand, but each list is in deploy order.
  const lists = [expected, ...diffs.map((diff) => diff.stacks.map(({ stack }) => stack))];
  const graph = lists.flatMap((list) =>
    list.map((stack, at) => [stack, { dependencies: list.slice(0, at).filter(isOwnStack) }] as const),
  );
  const stacks = orderStacks(Object.fromEntries(graph)).map(
    (stack): StackPlanOutcome =>
      outcomesByStack.get(stack) ?? { outcome: "failed", stack, problem: absent, refused: [] },
  );
  const held = Math.min(...diffs.flatMap(({ guardrails }) => ("held" in guardrails ? [guardrails.held] : [])));
  return { environment, stacks, guardrails: broken?.guardrails ?? { held: Number.isFinite(held) ? held : 0 } };
}
