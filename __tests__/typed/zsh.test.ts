/** The commands in the manual and in messages can be pasted into the interactive zsh of a stock Mac. */
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { everyText } from "./texts";

const RULES = {
  comment: /(^|\s)#/,
  glob: /(?<!\$)[*?]|\[\S/,
  placeholder: /(?<!<)<[a-z][a-z -]*>/,
  "history expansion": /![^\s=]/,
  "tool that macOS lacks": /(^|[|;&(] *)(shred|timeout|sha256sum|xdg-open|watch|wget|nproc|date -d|stat -c|sed -i) /m,
};

function findProblems(script: string): string[] {
  const unquoted = script.replace(/<<(\w+)\n[^]*?\n\1\n/g, "\n").replace(/'[^']*'|"(?:[^"\\]|\\.)*"/g, "quoted");
  return Object.entries(RULES).flatMap(([name, rule]) => (rule.test(unquoted) ? [name] : []));
}

test.each([
  ["npm start # it's a preview", ["comment"]],
  ["curl http://a/b?raw", ["glob"]],
  ["gvfx deploy <stack>", ["placeholder"]],
  ["ls && shred -u a", ["tool that macOS lacks"]],
  [`sed 's#a*#b#' "[x]"; echo $?`, []],
])("%s", (script, problems) => expect(findProblems(script)).toEqual(problems));

test("shell blocks", () => {
  const pages = execFileSync("find", ["README.md", "CONTRIBUTING.md", "docs", "images", "lab", "-name", "*.md"]);
  const blocks = String(pages)
    .trim()
    .split("\n")
    .flatMap((page) =>
      [...readFileSync(page, "utf8").matchAll(/```(\w*)\r?\n([^]*?)```/g)]
        .filter(([, language, script]) => /sh$/.test(language) || /^ *np[mx] /.test(script))
        .map(([, , script]) => ({ page, script, problems: findProblems(script) })),
    );
  expect(blocks.length).toBeGreaterThan(50);
  expect(blocks.filter(({ problems }) => problems.length > 0)).toEqual([]);
});

test("commands in sentences and messages have no comment, and no placeholder that redirects", () => {
  const unsafe = /(?<![-\w])(gvfx|npm|npx|nomad|consul|terraform|docker) [^`\n]*( # |[ =]<[a-z][a-z -]*>)/;
  const texts = everyText().filter(({ place }) => !place.startsWith("docs/reference/cli.md"));
  expect(texts.filter(({ text }) => unsafe.test(text))).toEqual([]);
});

test("no fix that a command prints has a placeholder that redirects", () => {
  const lines = String(execFileSync("grep", ["-rhE", "Fix: |Next: |npm run gvfx", "__tests__/command/transcripts"]));
  expect(lines.split("\n").filter((line) => RULES.placeholder.test(line))).toEqual([]);
});
