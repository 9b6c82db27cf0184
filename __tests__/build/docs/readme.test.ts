/** The README's command blocks. They are checked on every commit, because the test that runs one is only scheduled. */
import { readReadmeCommands } from "./support/readme-commands";

const gvfx = (command: string) => `npm run gvfx -- ${command}`;

test("the README's Daily commands section lists release, release roll-back, trading halt and logs", () => {
  expect(readReadmeCommands("## Daily commands").map((line) => line.replace(/ --\w.*/, ""))).toEqual(
    ["release", "release roll-back", "trading halt", "logs api"].map(gvfx),
  );
});
