/** The README's command blocks. They are checked on every commit, because the test that runs one is only scheduled. */
import { FIRST_DEPLOY_HEADING, readReadmeCommands } from "./readme-commands";

const gvfx = (command: string) => `npm run gvfx -- ${command}`;

test("the first deploy has the commands that test:existing runs, in its order", () => {
  expect(readReadmeCommands(FIRST_DEPLOY_HEADING)).toEqual(
    [
      "init",
      "images build --source ../tv-goldviewfx",
      "images push --source ../tv-goldviewfx",
      "doctor",
      "deploy --dotenv ../tv-goldviewfx/backend/.env",
      "status",
    ].map(gvfx),
  );
});

test("the daily commands are release, roll back, halt and logs", () => {
  expect(readReadmeCommands("daily commands").map((line) => line.replace(/ --\w.*/, ""))).toEqual(
    ["release", "release roll-back", "trading halt", "logs api"].map(gvfx),
  );
});
