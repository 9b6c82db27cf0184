/** For any diff, the comment is well-formed Markdown within GitHub's size limit. */
import {
  pullRequestCommentMarker,
  formatDiffComment,
  type EnvironmentDiff,
  type StackPlanOutcome,
} from "../../../scripts/deploy/diff/report";
import fc from "../../support/properties";

const MOST = 65_536;
const length = (text: string): number => [...text].length;
const failed = (stack: string, problem: string): StackPlanOutcome => ({
  outcome: "failed",
  stack,
  problem,
  refused: [],
});
const planned = (
  stack: string,
  changes: readonly { readonly what?: string; readonly words?: readonly string[]; readonly danger?: string }[],
): StackPlanOutcome => ({
  outcome: "planned",
  stack,
  changes: changes.map(({ what = "job x", words = [], danger }) => ({
    address: "x",
    what,
    action: "update",
    danger,
    words,
    effect: undefined,
  })),
  outputs: [],
});
const comment = (...stacks: StackPlanOutcome[]): string =>
  formatDiffComment({ environment: "test", stacks, guardrails: { held: 1 } });

/** Returns the lines outside code fences. Throws if a fence is not closed. */
function outsideFences(text: string): string[] {
  let fence: string | undefined;
  const outside = text.split("\n").filter((line) => {
    const marks = /^ {0,3}(`{3,})([^`]*)$/.exec(line);
    if (fence === undefined) {
      fence = marks?.[1];
      return !marks;
    }
    if (marks && marks[1].length >= fence.length && marks[2].trim() === "") fence = undefined;
    return false;
  });
  if (fence !== undefined) throw new Error("a fence is not closed");
  return outside;
}

test("an error in the pull request comment is wrapped in a code fence longer than any fence that the error contains", () => {
  const problem = "Error: a\n```\n# no heading\n`````text\n@everyone\n``````";
  const text = comment(failed("app", problem));
  expect(text).toContain(`\n\`\`\`\`\`\`\`text\n${problem}\n\`\`\`\`\`\`\`\n`);
  expect(outsideFences(text).join("\n")).not.toMatch(/everyone|heading/);
});

test("an overlong pull request comment starts with the destructive changes and failures, followed by as much else as fits", () => {
  const many = (what: string): string[] => Array.from({ length: 5_000 }, (_, n) => `${what} ${n}`);
  const text = comment(
    planned(
      "foundation",
      many("lost").map((danger) => ({ danger })),
    ),
    planned("data-plane", [{ words: many("word") }]),
    failed("app", `Error: first\n${many("line").join("\n")}`),
    failed("cutover", "Error: second"),
  );
  const places = ["[!CAUTION]", "lost 0", "| app | **", "Error: first", "Error: second", "### foundation"].map((part) =>
    text.indexOf(part),
  );
  expect(places).toEqual([...places].sort((a, b) => a - b));
  expect(places).not.toContain(-1);
  expect(text.match(/… and \d+ /g)).toHaveLength(3);
  expect(text).toMatch(/\n\n.*`.* diff foundation data-plane app cutover`\n$/);
  expect(length(text)).toBeLessThanOrEqual(MOST);
  expect(length(text)).toBeGreaterThan(MOST * 0.95);
});

test("text in the pull request comment is escaped so that it cannot form a list, heading, link, HTML entity, mention or issue reference", () => {
  expect(comment(planned("app", [{ words: ["- a", "2. b", "===", "&lt;b> [c](d) <!-- e", "gvfx#12 @f"] }]))).toContain(
    [
      "  - \\- a",
      "  - 2\\. b",
      "  - \\===",
      "  - &amp;lt;b\\> \\[c\\](d) \\<!-- e",
      "  - gvfx\\#&#8203;12 @&#8203;f",
    ].join("\n"),
  );
});

const nasty = fc
  .array(
    fc.constantFrom(
      "`",
      "```",
      "\n",
      "🔴",
      "<!--",
      "-->",
      "|",
      "\\",
      "@a",
      "# ",
      "word ",
      "- ",
      "x".repeat(700),
      "`".repeat(900),
      "🔴".repeat(600),
    ),
    { maxLength: 60 },
  )
  .map((parts) => parts.join(""));
const outcome = fc.oneof(
  fc.record({ problem: fc.array(nasty, { maxLength: 30 }) }).map(({ problem }) => failed("app", problem.join("\n"))),
  fc
    .array(
      fc.record({
        what: nasty,
        words: fc.array(nasty, { maxLength: 30 }),
        danger: fc.option(nasty, { nil: undefined }),
      }),
      { maxLength: 20 },
    )
    .map((changes) => planned("data-plane", changes)),
);

test("the pull request comment for any diff is well-formed and within GitHub's size limit", () => {
  fc.assert(
    fc.property(fc.array(outcome, { maxLength: 4 }), fc.option(nasty, { nil: undefined }), (stacks, broken) => {
      const diff: EnvironmentDiff = {
        environment: "test",
        stacks,
        guardrails: broken === undefined ? { held: 1 } : { broken },
      };
      const text = formatDiffComment(diff);
      expect(length(text)).toBeLessThanOrEqual(MOST);
      // No lone surrogate, which truncation could leave.
      expect(text).not.toMatch(/\p{Cs}/u);
      const outside = outsideFences(text);
      expect(outside[0]).toBe(pullRequestCommentMarker("test"));
      // No further HTML comment, no line injected by the text above the last one, and no table row missing.
      for (const line of outside.slice(1, -2))
        expect(line).toMatch(/^($|## |### |> |>$|\| |\|---\|---\|$|- | {2}- |… and \d+ )/);
      expect(outside.slice(1).join("\n")).not.toMatch(/(?<!\\)</);
      expect(outside.filter((line) => line.startsWith("| ") && !line.startsWith("| stack"))).toHaveLength(
        broken === undefined ? stacks.length : 0,
      );
    }),
    { numRuns: 60 },
  );
});
