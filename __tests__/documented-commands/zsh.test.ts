/** The commands in the manual and in messages can be pasted into the interactive zsh of a stock Mac. */
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { everyText } from "./support/collect-texts";

const MISSING_TOOLS = "shred|timeout|sha256sum|xdg-open|watch|wget|nproc|tac|date -d|stat -c|sed -i|grep -P|base64 -w";
const PROGRAMS =
  "gvfx|npm|npx|node|cdktf|nomad|consul|vault|terraform|docker|git|ssh|scp|curl|mc|restic|psql|sudo|export|ps|rm";

/** Rules for the text outside quotes. */
const UNQUOTED_RULES = {
  comment: /(^|\s)#/,
  glob: /(?<!\$)[*?]|\[\S/,
  placeholder: /(?<!<)<[a-z][a-z -]*>/i,
  "path of a command": /\s=\w/,
  "reserved variable": /(\b(for|read( -r)?) (path|status|argv|options) |(^|[;\s])(path|status|argv|options)=)/,
  "tool that macOS lacks": new RegExp(`(^|[|;&(] *)(${MISSING_TOOLS}) `, "m"),
};
/** Rules that also apply between double quotes. */
const EXPANSION_RULES = {
  "history expansion": /![^\s="(]/,
  "modifier or subscript": /\$\w+(:[aAcehlPqQrstu]|\[)/,
};
const QUOTED = /'[^']*'|"(?:[^"\\]|\\.)*"/g;

function findProblems(script: string): string[] {
  const commands = script.replace(/<<(\w+)\n[^]*?\n *\1\n/g, "\n");
  const expanded = commands.replace(QUOTED, (text) => (text.startsWith("'") ? "quoted" : text));
  const match = (rules: Record<string, RegExp>, text: string) =>
    Object.keys(rules).filter((it) => rules[it].test(text));
  return [...match(UNQUOTED_RULES, commands.replace(QUOTED, "quoted")), ...match(EXPANSION_RULES, expanded)];
}

const listUnsafe = (commands: { place: string; text: string }[]) =>
  commands.flatMap(({ place, text }) => findProblems(text).map((problem) => `${place}: ${problem} in ${text}`));

test.each([
  ["npm start # it's a preview", ["comment"]],
  ["curl http://a/b?raw", ["glob"]],
  ["gvfx data backups [--all]", ["glob"]],
  ["export CONSUL_CACERT=<PEM file>", ["placeholder"]],
  ["[ $a == b ] || echo =b", ["path of a command"]],
  ['for path in a; do rm "$path"; done', ["reserved variable"]],
  ["ls && shred -u a", ["tool that macOS lacks"]],
  ['gvfx trading halt --reason "now!please"', ["history expansion"]],
  ['scp a "$HOST:tv-goldviewfx"', ["modifier or subscript"]],
  [`sed 's#a*#b!c#' "[x]" "$NODE:3000"; echo $?`, []],
])("the zsh check reports exactly the expected problems in: %s", (script, problems) =>
  expect(findProblems(script)).toEqual(problems),
);

test("shell blocks in the docs can be pasted into zsh on macOS", () => {
  const pages = execFileSync("find", ["README.md", "CONTRIBUTING.md", "docs", "images", "lab", "-name", "*.md"]);
  const blocks = String(pages)
    .trim()
    .split("\n")
    .flatMap((place) =>
      [...readFileSync(place, "utf8").matchAll(/```(\w*)\r?\n([^]*?)```/g)]
        .filter(([, language, text]) => /sh$/.test(language) || new RegExp(`^ *(${PROGRAMS}) `).test(text))
        .map(([, , text]) => ({ place, text })),
    );
  expect(blocks.length).toBeGreaterThan(50);
  expect(listUnsafe(blocks)).toEqual([]);
});

// Some of those tools are also English words, so they count only where a command begins.
const START = `(?:[A-Z_]+=\\S+ )*(?:${PROGRAMS}|(?<=^|: |run )(?:${MISSING_TOOLS})) `;
const texts = everyText(/Fix: |\b(gvfx|npm|cdktf)\b/);

test("commands between backticks can be pasted into zsh on macOS", () => {
  const commands = texts.flatMap(({ place, text }) =>
    [...text.matchAll(/`([^`]+)`/g)].flatMap(([, span]) =>
      new RegExp(`^${START}`).test(span) ? [{ place, text: span.replaceAll("\\|", "|") }] : [],
    ),
  );
  expect(commands.length).toBeGreaterThan(300);
  expect(listUnsafe(commands)).toEqual([]);
});

/** Returns the commands in a message. Each ends with its line, sentence or clause. */
const findCommands = (message: string) =>
  message.match(new RegExp(`(?<![-\\w\`/.])${START}(?:(?![,.;:?] |[.?]$| \\()[^\`\\n])*`, "gm")) ?? [];

test("commands quoted in the source code's messages can be pasted into zsh on macOS", () => {
  const commands = texts
    .filter(({ place }) => !place.includes(".md:"))
    .flatMap(({ place, text }) => findCommands(text).map((command) => ({ place, text: command })));
  expect(commands.length).toBeGreaterThan(300);
  expect(listUnsafe(commands)).toEqual([]);
});

test("the 'Fix:' and 'Next:' commands in the CLI's recorded output can be pasted into zsh on macOS", () => {
  const lines = String(execFileSync("grep", ["-rhE", "Fix: |Next: |npm run gvfx", "__tests__/command/transcripts"]));
  expect(listUnsafe(findCommands(lines).map((text) => ({ place: "a transcript", text })))).toEqual([]);
});
