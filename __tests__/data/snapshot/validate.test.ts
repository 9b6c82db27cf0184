import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import { validateSnapshot } from "../../../migration/snapshot/validate";
import { linesIn, smallDataset, unzip, withLines, zip, type Files } from "./support/zip-files";

let sound: string;
let files: Files;
beforeAll(async () => {
  sound = await smallDataset();
  files = await unzip(sound);
});
const ticks = "set_ticks/documents.jsonl";

test("a valid snapshot has no problems, and its counts, sizes and hash are reported", async () => {
  const report = await validateSnapshot(sound);
  expect(report.problems).toEqual([]);
  expect(report.tables.map(({ name, documents }) => [name, documents])).toEqual(
    ["set_artifacts", "set_empty", "set_kinds", "set_nested", "set_ticks"].map((name) => [
      name,
      linesIn(files, `${name}/documents.jsonl`).length,
    ]),
  );
  expect(report.tables.find(({ name }) => name === "set_ticks")!.bytes).toBe(files.get(ticks)!.length);
  expect(report.files).toMatchObject({ count: 4 });
  expect(report.sha256).toBe(createHash("sha256").update(readFileSync(sound)).digest("hex"));
});

test("a table's digest changes when one document changes, but not when the documents are reordered", async () => {
  const digest = async (path: string): Promise<string> =>
    (await validateSnapshot(path)).tables.find(({ name }) => name === "set_ticks")!.digest;
  const own = await digest(sound);
  expect(await digest(await withLines(files, ticks, (lines) => lines.reverse()))).toBe(own);
  expect(
    await digest(await withLines(files, ticks, (lines) => lines.with(3, lines[3].replace('"bingx"', '"bingy"')))),
  ).not.toBe(own);
});

test("a snapshot whose fields mix integers and floats after a JSON tool rewrote it is invalid, unless acceptMixedNumbers is set", async () => {
  const path = await withLines(files, ticks, (lines) =>
    lines
      .map((line) => JSON.stringify(JSON.parse(line)))
      .map((line) => line.replace(/"_creationTime":(\d+)(\.\d+)?/, '"_creationTime":$1.5')),
  );
  expect((await validateSnapshot(path)).problems.map(({ place }) => place)).toContainEqual(
    expect.stringMatching(/field (bid|ask|volume)$/),
  );
  expect((await validateSnapshot(path, { acceptMixedNumbers: true })).problems).toEqual([]);
});

test("a snapshot without files is valid when files are not required", async () => {
  const report = await validateSnapshot(await zip([...files].filter(([name]) => !name.startsWith("_storage/"))), {
    filesRequired: false,
  });
  expect(report).toMatchObject({ problems: [], files: undefined });
});

test("all problems are reported at once; after ten of a kind, the rest are only counted", async () => {
  const damaged = new Map(files);
  damaged.set(
    ticks,
    Buffer.from(
      linesIn(files, ticks)
        .map((line) => `${line.slice(0, -1)}\n`)
        .join(""),
    ),
  );
  damaged.delete("set_nested/generated_schema.jsonl");
  const report = await validateSnapshot(await zip(damaged));
  expect(report.problems.filter(({ place }) => place.startsWith("set_ticks/"))).toHaveLength(10);
  expect(report.problems.filter(({ place }) => place.startsWith("set_ticks/")).at(-1)!.more).toBe(45);
  expect(report.problems.map(({ place }) => place)).toContain("set_nested/generated_schema.jsonl");
});

test("an interrupt ends the validation", async () => {
  await expect(validateSnapshot(sound, { signal: AbortSignal.abort() })).rejects.toThrow(/abort/i);
});
