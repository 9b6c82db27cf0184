/** Every command line and field that the manual of 1.3.0 shows still works, or has an upgrade step. */
import { execFileSync } from "node:child_process";
import { buildEnvironmentFieldRows } from "../../lab/docs/reference-environment";
import { readSchemaComments } from "../../lab/docs/schema-comments";
import { historySkipReason } from "../support/releases";
import { textsOfPage } from "./support/collect-texts";
import { everyCommand } from "./support/extract-commands";
import { refusal } from "./support/parse-commands";

const RELEASE = "267237fa";
const skipped = historySkipReason(RELEASE);
const git = (...args: string[]): string => execFileSync("git", args, { encoding: "utf8" });

(skipped ? describe.skip : describe)(`the manual of 1.3.0${skipped}`, () => {
  test("shows only command lines that are still accepted", () => {
    const pages = git("ls-tree", "-r", "--name-only", RELEASE, "README.md", "docs", "images", "lab").match(
      /^.+\.md$/gm,
    )!;
    const commands = everyCommand(pages.flatMap((page) => textsOfPage(page, git("show", `${RELEASE}:${page}`))));
    expect(commands.length).toBeGreaterThan(400);
    const refused = commands.flatMap((command) => {
      const why = refusal(command);
      return why === undefined ? [] : [`${command.place}: ${command.written}: ${why}`];
    });
    expect(refused).toEqual([]);
  });

  test("shows only fields that still exist, apart from those that the changelog lists as removed", () => {
    const fields = git("show", `${RELEASE}:docs/reference/environment.md`).match(/(?<=^ *- `)[^`<]+(?=`)/gm)!;
    const current = buildEnvironmentFieldRows(readSchemaComments(process.cwd())).map(({ path }) => path);
    expect(fields.length).toBeGreaterThan(200);
    expect(fields.filter((field) => !current.includes(field))).toEqual([
      "legacy.pidFiles.rlService",
      "legacy.commands.stop",
      "legacy.commands.restart",
      "legacy.commands.status",
    ]);
  });
});
