/** Formats the offline diff, which compares two revisions' synthesized stacks without a plan, as text or Markdown. */
import { z } from "zod";
import { escapeMarkdown } from "../diff/markdown";
import {
  diffCommandLine,
  formatChangeLines,
  formatCommentWithTitleAndFooter,
  type EnvironmentDiff,
} from "../diff/report";

export const offlineDiffSchema = z.object({
  /** Whether the environment still has the example's placeholder machines. */
  example: z.boolean(),
});

/** The output of `gvfx review diff --json`: the changed stacks, in the format of `gvfx diff --json`. */
export interface EnvironmentDiffWithoutPlan extends EnvironmentDiff {
  readonly offline: Readonly<z.output<typeof offlineDiffSchema>>;
}

const NOT_LIVE = "This is not a live plan.";
const LIMITS =
  "It compares the synthesized Terraform of two revisions, and reads no state or cluster. " +
  "It cannot show drift, undeployed earlier changes, or every replacement that a provider forces.";
const NO_CHANGES = "No stack changes.";

/** Returns the hidden marker that identifies the offline diff's pull request comment, as distinct from the plan's. */
export function offlineDiffCommentMarker(environment: string): string {
  return `<!-- gvfx review diff ${environment} -->`;
}

function listExampleWarning({ environment, offline }: EnvironmentDiffWithoutPlan): string[] {
  return offline.example
    ? [
        `This diff uses the example configuration's placeholder machines, not yours. Fix: commit the gvfx.${environment}.ts that gvfx init writes.`,
      ]
    : [];
}

export function formatOfflineDiffText(diff: EnvironmentDiffWithoutPlan): string {
  return [
    ...(diff.stacks.length === 0 ? [NO_CHANGES] : formatChangeLines(diff)),
    "",
    `${NOT_LIVE} ${LIMITS}`,
    ...listExampleWarning(diff),
  ].join("\n");
}

/** Formats the diff as Markdown within a pull request comment's size limit, which also fits a CI job summary. */
export function formatOfflineDiffComment(diff: EnvironmentDiffWithoutPlan, revision?: string): string {
  const { environment, stacks } = diff;
  const title = [
    offlineDiffCommentMarker(environment),
    `## Changes to ${escapeMarkdown(environment)}`,
    "",
    `**${NOT_LIVE}** ${LIMITS}`,
    ...listExampleWarning(diff).flatMap((warning) => ["", `⚠️ ${escapeMarkdown(warning)}`]),
  ];
  const compared = revision === undefined ? "" : `Compared ${escapeMarkdown(revision)} with its base. `;
  if (stacks.length === 0) return [...title, "", `${compared}${NO_CHANGES}`, ""].join("\n");
  return formatCommentWithTitleAndFooter(diff, {
    title,
    column: "changes",
    footer: `${compared}For a live plan: \`${diffCommandLine(environment, stacks)}\``,
  });
}
