/** The manual and the CLI's output use the field's own terms. */
import { spawnSync } from "node:child_process";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";

const root = join(__dirname, "..", "..", "..");
const read = (file: string) => readFileSync(join(root, file), "utf8");
const below = (folder: string, extension: string) =>
  readdirSync(join(root, folder), { recursive: true, encoding: "utf8" })
    .filter((file) => file.endsWith(extension))
    .map((file) => `${folder}/${file}`);
const files = [
  "README.md",
  "CHANGELOG.md",
  "CONTRIBUTING.md",
  ...below("images", ".md"),
  ...below("lab", ".md"),
  ...below("docs", ".md"),
  ...below("__tests__/command/transcripts", ".txt"),
];
// The image builder is documented, but is no gvfx command, so no transcript holds its help.
const builderHelp = spawnSync(process.execPath, [join(root, "images/build.mjs"), "--help"], {
  encoding: "utf8",
}).stderr;
const texts = [...files.map((file) => [file, read(file)] as const), ["images/build.mjs --help", builderHelp] as const];

test("the output of images/build.mjs --help is captured, so that the check for informal terms covers it", () => {
  expect(builderHelp).toMatch(/^usage: /);
});

test.each([
  ["CA", /\b(the|an|its|Nomad's) authority\b|\bauthorities\b|\.authorityFile\b|(gvfx|--|rotate) authority\b/i],
  ["healthy", /\b(is|are|not) well\b(?!-)|\bunwell\b/i],
  // "mend" in quotes is a JSON field.
  ["fix", /(?<!["`])\bmend(s|ed)?\b/i],
  ["recreate, regenerate", /\banew\b/i],
  ["resume, continue", /\bgo(es)? on\b/i],
  ["rollback", /\bthe way back\b/i],
  ["frontend, metrics page", /\bthe screen\b| dashboard\b/i],
  ["egress", /\bway out\b/i],
  ["prompts without echo", /\basks unseen\b/i],
])(
  "neither the docs nor the CLI's output use an informal substitute for the standard term: %s",
  (_term, substitute) => {
    const uses = texts.flatMap(([file, text]) =>
      text.split("\n").flatMap((line, index) => (substitute.test(line) ? [`${file}:${index + 1}: ${line}`] : [])),
    );
    expect(uses).toEqual([]);
  },
);
