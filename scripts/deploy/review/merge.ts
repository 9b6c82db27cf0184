/**
 * Merges the diffs of several CI jobs, each of which planned the stacks that its credentials allow. Has no side
 * effects.
 */
import { z } from "zod";
import { STACK_IDS } from "../../../contracts/stacks";
import { diffSchema, type EnvironmentDiff, type StackPlanOutcome } from "../diff/report";
import { parseJson } from "../../command/json";

/**
 * Parses the output of `gvfx diff --json`.
 * @throws Error if the text has another format
 */
export function parseDiffJson(text: string, from: string): EnvironmentDiff {
  const parsed = diffSchema.safeParse(parseJson(text));
  if (!parsed.success) throw new Error(`${from} is not what gvfx diff --json prints: ${z.prettifyError(parsed.error)}`);
  return parsed.data;
}

export interface DiffMergeOptions {
  readonly environment: string;
  /** The stacks that the change affects. Any that no diff covers is reported as having no plan. */
  readonly expected: readonly string[];
  /** The message for a stack without a plan: why it may have none, and how to get one. */
  readonly absent: string;
}

/** @throws Error if a diff belongs to another environment */
export function mergeDiffs(
  diffs: readonly EnvironmentDiff[],
  { environment, expected, absent }: DiffMergeOptions,
): EnvironmentDiff {
  const other = diffs.find((diff) => diff.environment !== environment);
  if (other)
    throw new Error(
      `a diff is for ${other.environment}, but the comment is for ${environment}: each environment has a comment of its own`,
    );
  const broken = diffs.find(({ guardrails }) => "broken" in guardrails);
  const outcomesByStack = new Map(diffs.flatMap(({ stacks }) => stacks.map((stack) => [stack.stack, stack] as const)));
  const stacks = STACK_IDS.filter((stack) => outcomesByStack.has(stack) || expected.includes(stack)).map(
    (stack): StackPlanOutcome =>
      outcomesByStack.get(stack) ?? { outcome: "failed", stack, problem: absent, refused: [] },
  );
  const held = Math.min(...diffs.flatMap(({ guardrails }) => ("held" in guardrails ? [guardrails.held] : [])));
  return { environment, stacks, guardrails: broken?.guardrails ?? { held: Number.isFinite(held) ? held : 0 } };
}
