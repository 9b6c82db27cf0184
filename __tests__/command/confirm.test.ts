/** There is one way to confirm, and its answer without a terminal is no. */
import { readFileSync } from "node:fs";
import { confirm, findMissingConfirmation, findPrompt } from "../../scripts/command/confirm";
import { UserError } from "../../scripts/command/errors";
import { listCliSources } from "../support/cli-sources";

const QUESTION = { question: "Erase it?", refusal: "Nothing was erased", flag: "--accept-erasure" };

test("without a terminal, a confirmation fails and names the flag, which accepts it without a question", async () => {
  await expect(confirm({}, QUESTION)).rejects.toThrow(UserError);
  await expect(confirm({}, QUESTION)).rejects.toThrow(/Fix: add --accept-erasure$/);
  expect(await confirm({ accepted: true, ask: () => Promise.reject(new Error("asked")) }, QUESTION)).toBe(true);
});

test.each([
  ["y", undefined, true],
  [" Yes ", undefined, true],
  ["", undefined, false],
  ["yes please", undefined, false],
  ["y", "app", false],
  ["app", "app", true],
])("the answer %j, where the word to type is %s, consents: %s", async (answer, word, consents) => {
  expect(await confirm({ ask: async () => answer }, { ...QUESTION, word })).toBe(consents);
});

test.each([
  [true, true, false, true],
  [true, false, false, false],
  [false, true, false, false],
  [true, true, true, false],
])("terminal input %s, terminal output %s, --json %s: there is a prompt: %s", (input, output, json, hasPrompt) => {
  const before = [process.stdin.isTTY, process.stdout.isTTY];
  [process.stdin.isTTY, process.stdout.isTTY] = [input, output];
  const prompt = findPrompt({}, json);
  [process.stdin.isTTY, process.stdout.isTTY] = before;
  expect(prompt !== undefined).toBe(hasPrompt);
});

test("--confirm must name the environment", () => {
  const refusals = [undefined, "staging", "production"].map((name) => findMissingConfirmation("production", name, ""));
  expect(refusals).toEqual([
    expect.stringMatching(/--confirm production$/),
    expect.stringContaining("staging"),
    undefined,
  ]);
});

/** Source patterns of a module that has its own prompt, or bypasses the modes after a command. */
const OWN_MECHANISM = /\[y\/n\]|\(y\/n\)|\bpromptLine\b|\.question\(|@inquirer\/|stdin\.isTTY|"postAction"/i;
const EXEMPT = {
  "lab/commands/logs-and-exec.ts": "attaches the terminal to a container",
  "scripts/command/confirm.ts": "the mechanism",
  "scripts/command/modes.ts": "adds the hooks",
  "scripts/command/terminal.ts": "reads a line for confirm.ts",
  "scripts/health/logs-and-exec/command.ts": "attaches the terminal to a remote command",
  "scripts/keys/kit/command.ts": "prompts for a passphrase",
  "scripts/keys/secrets/value-source.ts": "prompts for a secret",
  "scripts/systems/ssh-approval.ts": "shows Tailscale's approval URL",
};

test("no other module asks yes or no, tests for a terminal to ask at, or adds a hook that a dry run would not guard", () => {
  const offenders = listCliSources().filter(
    (file) => /\.(ts|mjs|cjs)$/.test(file) && OWN_MECHANISM.test(readFileSync(file, "utf8")),
  );
  expect(offenders).toEqual(Object.keys(EXEMPT));
});

test.each([
  "const ask = process.stdin.isTTY ? read : undefined;",
  'if (ask && (await ask("Erase it? [y/N] ")) !== "y") return;',
  'import confirm from "@inquirer/confirm";',
])("the planted question is caught: %s", (planted) => expect(planted).toMatch(OWN_MECHANISM));
