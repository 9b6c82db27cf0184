/** Follows docs/migrate.md on the lab's laptop, from its text. Only the answers to its prompts come from here. */
import { findStep, readChecklist, type PageStep } from "../../build/docs/support/checklist-page";
import { type } from "./laptop";

/** The flags and variables that stand in for what the operator types at a prompt. */
const ANSWERS: readonly (readonly [RegExp, string])[] = [
  [/ -- deploy\b.*/, "$& --yes"],
  [/.* -- kit create /, "GVFX_KIT_PASSPHRASE=passphrase-of-the-test $&"],
];
const followed = new Set<number>();

interface FollowOptions {
  /** Exit statuses that the page allows. @default [0] */
  readonly accept?: readonly number[];
  /** Fills in a command's placeholders. */
  readonly fillIn?: (line: string) => string;
}

/** Runs a step's commands. @returns their output */
export async function run(step: PageStep, { accept, fillIn = (line) => line }: FollowOptions = {}): Promise<string> {
  const outputs: string[] = [];
  for (const command of step.commands) {
    const line = ANSWERS.reduce((text, [pattern, answer]) => text.replace(pattern, answer), fillIn(command));
    outputs.push(await type(line, { accept }));
  }
  return outputs.join("\n");
}

/** Runs the step that has a command, and asserts that the earlier ones have run, and that the CLI names the next. */
export async function follow(command: string | PageStep, options?: FollowOptions): Promise<string> {
  const step = typeof command === "string" ? findStep(command) : command;
  expect(readChecklist().filter(({ number }) => number < step.number && !followed.has(number))).toEqual([]);
  const output = await run(step, options);
  followed.add(step.number);
  const named = [...output.matchAll(/^Next: step (\d+) /gm)].at(-1)?.[1];
  if (step.number > 1) expect(named && Number(named)).toBe(readChecklist()[step.number]?.number);
  return output;
}
