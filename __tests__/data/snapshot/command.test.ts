import { parsed } from "../../command/support/parsed";
import { expectTranscript } from "../../command/support/transcript";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Command } from "commander";
import { silentProgress } from "../../../scripts/command/progress";
import { snapshotCommands } from "../../../migration/snapshot/command";
import type { SnapshotValidationReport } from "../../../migration/snapshot/types";
import { linesIn, smallDataset, temporary, unzip, withLines, zip } from "./support/zip-files";

let sound: string;
beforeAll(async () => {
  sound = await smallDataset();
});
afterEach(() => {
  process.exitCode = undefined;
});

async function run(...args: readonly string[]): Promise<{ code: unknown; out: string; err: string }> {
  const [out, err]: [string[], string[]] = [[], []];
  const noEnvironment = (): never => {
    throw new Error("no environment is needed offline");
  };
  const program = new Command("data").exitOverride();
  for (const command of snapshotCommands(noEnvironment, {
    variables: {},
    write: (text) => void out.push(text),
    logError: (text) => void err.push(text),
    progress: silentProgress,
  }))
    program.addCommand(command.exitOverride());
  await parsed(program, args, (text) => void err.push(text));
  return { code: process.exitCode, out: out.join("\n"), err: err.join("\n") };
}

/** Written by Convex's own zip library, async_zip 0.0.18. */
const OF_CONVEX = join(__dirname, "exports");

/**
 * Compares a command's output with its transcript, where the valid snapshot is called monday.zip and any other
 * tuesday.zip.
 */
async function expectSaid(command: string, args: readonly string[], scene = ""): Promise<void> {
  const { code, out, err } = await run(command, ...args);
  const said = { written: out, errorOutput: err, status: code };
  const changing = [
    [sound, "monday.zip"],
    [/\S+-snapshot\.zip/g, "tuesday.zip"],
    [`${OF_CONVEX}/`, ""],
    // The archive's bytes depend on Node's version and the time zone.
    [/[\d,]+ bytes, SHA-256 \w{64}/g, "‹bytes› bytes, SHA-256 ‹hash›"],
    [/\(byte \d+\)/g, "(byte ‹n›)"],
  ] as const;
  expectTranscript(`data ${command}`, args, said, changing, scene);
}

test.each(["convex-export-2026-08.zip", "streamed.zip"])(
  "validate: exits 0 for %s, a zip in the streamed format that a Convex backend writes",
  async (name) => {
    expect(await run("validate", join(OF_CONVEX, name))).toMatchObject({ code: 0, err: "" });
  },
);

test("validate: exits 0 with a table of counts for a valid file, without an environment", () =>
  expectSaid("validate", [sound]));

const ticks = "set_ticks/documents.jsonl";
const storage = "_storage/documents.jsonl";

/** Values that an export never contains. */
const VALUES: readonly string[] = [
  ...['"\\ud800"', '"\\udc00"', '"\xff"', "", `${"[".repeat(200)}${"]".repeat(200)}`],
  ...["9223372036854775808", "-0", "01", "1.", "1e+21", "1e999"],
  ...['{"$bytes":"abc"}', '{"$bytes":"","b":1}', '{"$integer":"AAAA"}', '{"$float":"AAAAAAAA8D8="}', '{"$date":""}'],
];
/** Other ways to corrupt a line. */
const CHANGES: readonly ((line: string) => string)[] = [
  () => "",
  () => "[1]",
  (line) => line.slice(0, 60),
  (line) => `${line} x`,
  (line) => line.replace("}", ",}"),
  (line) => line.replace('"source"', '"$source"'),
  (line) => line.replace('"source"', '"_id"'),
  (line) => line.replace(/"_id":"[^"]*",/, ""),
  (line) => line.replace(/"_id":"[^"]*"/, '"_id":"BTC"'),
  (line) => line.replace(/"_creationTime":[^,]*,/, ""),
  (line) => line.replace(/("_creationTime":\d+)\.\d+/, "$1"),
];

test("validate: exits 1 and gives the location and a fix for each malformed document line, in text and in JSON output", async () => {
  const files = await unzip(sound);
  const [own, others] = [ticks, "set_kinds/documents.jsonl"].map((member) => linesIn(files, member));
  const lines = [
    ...VALUES.map((value, at) => own[at].replace('"bingx"', () => value)),
    ...CHANGES.map((change, at) => change(own[VALUES.length + at])),
    own[40],
    own[40],
    own[41].replace(/"_id":"[^"]*"/, /"_id":"[^"]*"/.exec(others[8])![0]),
  ];
  const path = await zip(new Map([...files, [ticks, Buffer.from(`${lines.join("\n")}\n`, "latin1")]]));
  await expectSaid("validate", [path], "lines that no import takes");
  const { code, out } = await run("validate", path, "--json");
  expect([code, (JSON.parse(out) as SnapshotValidationReport).problems.length]).toEqual([1, lines.length - 1]);
});

test("validate: exits 1 and reports each file in the snapshot's zip that is missing, unexpected or changed", async () => {
  const files = await unzip(sound);
  const [missing, shorter] = [...files.keys()].filter((name) => name.startsWith("_storage/kg2")).slice(2);
  const rows = linesIn(files, "_tables/documents.jsonl");
  const without = (...names: readonly string[]) =>
    zip([...files].filter(([name]) => !names.some((gone) => name.startsWith(gone))));
  const damaged = new Map<string, Buffer | string>([
    ...files,
    ["_tables/documents.jsonl", [...rows.with(3, rows[3].replace("10004", "10001")), rows[1], "{}", ""].join("\n")],
    ["extra/documents.jsonl", ""],
    ["extra/generated_schema.jsonl", '"uniform"\n'],
    ["set_kinds/generated_schema.jsonl", "{}\n"],
    ["notes.txt", "x"],
    [storage, `${linesIn(files, storage).toSpliced(1, 1).join("\n")}\n`],
    [shorter, files.get(shorter)!.subarray(1)],
  ]);
  for (const name of [missing, ticks, "set_artifacts/generated_schema.jsonl"]) damaged.delete(name);
  for (const name of ["documents", "generated_schema"]) damaged.delete(`set_nested/${name}.jsonl`);
  await expectSaid("validate", [await zip(damaged)], "members that are missing, surplus or changed");
  await expectSaid("validate", [await without("_tables", storage)], "no list of tables, no rows of files");
  await expectSaid("validate", [await without("_storage")], "exported without files");
});

test("validate: exits 1 for a snapshot in which a JSON tool turned floats into integers, in _creationTime and in other fields", async () => {
  const path = await withLines(await unzip(sound), ticks, (lines) =>
    lines
      .map((line) => JSON.stringify(JSON.parse(line)))
      .map((line, at) => (at === 0 ? line : line.replace(/"_creationTime":(\d+)(\.\d+)?/, '"_creationTime":$1.5'))),
  );
  await expectSaid("validate", [path], "went through a JSON tool");
});

test("validate: exits 1 for an older backend's export, and says how to upgrade", () =>
  expectSaid("validate", [join(OF_CONVEX, "convex-export-before-2026-03.zip")], "exported by an older backend"));

test.each<[string, () => string | Buffer]>([
  ["an empty file", () => ""],
  ["an error page", () => "<!DOCTYPE html><p>502"],
  ["other bytes", () => Buffer.from("1f8b080000000000", "hex")],
  ["a truncated archive", () => readFileSync(sound).subarray(0, 12_000)],
  ["bytes behind the end", () => Buffer.concat([readFileSync(sound), Buffer.from("more")])],
])("validate: exits 1 for %s", async (what, content) => {
  const path = temporary();
  writeFileSync(path, content());
  await expectSaid("validate", [path], what);
  expect(JSON.parse((await run("validate", path, "--json")).out)).toMatchObject({ path, problems: [{}] });
});

test("validate: exits 2 for an unreadable file", async () => {
  await expectSaid("validate", ["/nowhere.zip"], "no such file");
  await expectSaid("validate", ["/"], "a folder");
});

test("diff: exits 0 for equal snapshots, 1 with the documents that differ, and 2 when there is nothing to compare with", async () => {
  const files = await unzip(sound);
  await expectSaid("diff", [sound, sound], "the same");
  await expectSaid("diff", [sound, await withLines(files, ticks, (lines) => lines.slice(1))]);
  await expectSaid("diff", [sound, await withLines(files, ticks, (lines) => [...lines, lines[0]])], "an _id twice");
  await expectSaid("diff", [sound], "nothing to compare with");
  expect(await run("diff", sound, sound, "--against", "nomad")).toMatchObject({ code: 2 });
});
