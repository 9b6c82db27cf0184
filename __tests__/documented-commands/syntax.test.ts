/** Checks that every command in a page, a runbook or a message can be typed as written. */
import { commandsIn, everyCommand, type WrittenCommand } from "./support/extract-commands";
import { refusal } from "./support/parse-commands";

const whyNot = (commands: readonly Omit<WrittenCommand, "place">[]) => commands.map(refusal);

test("every command mentioned in the docs, runbooks and messages is valid syntax for its CLI", () => {
  const commands = everyCommand();
  expect(commands.length).toBeGreaterThan(500);
  const refused = commands.flatMap((command) => {
    const why = refusal(command);
    return why === undefined ? [] : [`${command.place}: ${command.written}: ${why}`];
  });
  expect(refused).toEqual([]);
});

test.each<[planted: string, why: RegExp]>([
  ["the worker stands still; see: gvfx laese status", /unknown command 'laese'/],
  ["deploy it: npm run gvfx -- deploy app --yess", /unknown option '--yess'/],
  ["give it away: gvfx lease give convex", /'convex' is invalid/],
  ["export it first: gvfx data export", /required option '--from <side>'/],
  ["deploy it: npx cdktf deploy data-plane", /without those that it depends on/],
  ["start it with: npm run labb", /no script labb/],
  ["start it with: npm run lab --owner legacy", /come after --/],
  ["see: GVFX_ENV=stagging npm run gvfx -- doctor", /"stagging" is not an environment/],
])("the command syntax check detects the invalid command in the sentence: %s", (planted, why) => {
  expect(whyNot(commandsIn(planted, false))).toEqual([expect.stringMatching(why)]);
});

test.each<[text: string, shell: boolean, commands: string[]]>([
  [
    "Try again (gvfx doctor says when), or start it: GVFX_ENV=lab npm run gvfx -- lab up --owner nomad; then wait.",
    false,
    ["gvfx doctor", "npm run gvfx -- lab up --owner nomad"],
  ],
  ["npm ci && npm run lab   # up", true, ["npm ci", "npm run lab"]],
  ['eval "$(npm run -s gvfx -- lab open --env)"', true, ["npm run -s gvfx -- lab open --env"]],
  ["nomad job status -namespace gvfx gvfx-backup", true, []],
  ["a later version than gvfx knows", false, []],
])("gvfx and npm commands are extracted verbatim from the text: %s", (text, shell, commands) => {
  const found = commandsIn(text, shell);
  expect(found.map(({ written }) => written)).toEqual(commands);
  expect(whyNot(found)).toEqual(commands.map(() => undefined));
});
