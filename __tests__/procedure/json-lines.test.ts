import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { JsonLinesFile } from "../../scripts/procedure/json-lines";
import { buildProgram, runWithSmallFileLimit } from "../support/child-program";

let folder: string;
let path: string;
beforeEach(() => (path = join((folder = mkdtempSync(join(tmpdir(), "gvfx-lines-"))), "journal.jsonl")));
afterEach(() => rmSync(folder, { recursive: true }));

const open = () => new JsonLinesFile<unknown>(path, (value) => value ?? "corrupt");

test("a short write is an error that leaves the journal unchanged, and the same process can append again", () => {
  const program = buildProgram(
    folder,
    `import { JsonLinesFile } from "./scripts/procedure/json-lines";
    const lines = new JsonLinesFile(process.argv[2], (value) => value);
    lines.append({ n: 1 });
    try { lines.append({ n: "2".repeat(5000) }); } catch (error) { console.log(error.code); }
    lines.append({ n: 3 });
    console.log(lines.entries().length);`,
  );
  expect([runWithSmallFileLimit(program, path), readFileSync(path, "utf8")]).toEqual([
    "EFBIG\n2\n",
    '{"n":1}\n{"n":3}\n',
  ]);
});

test("an append keeps what another writer added after this one loaded a torn last line", () => {
  writeFileSync(path, '{"n":1}\n{"n');
  const early = open();
  open().append({ n: 2 });
  early.append({ n: 3 });
  expect(open().entries()).toEqual([{ n: 1 }, { n: 2 }, { n: 3 }]);
});

test("a line in which 1.3.0 joined a torn entry to the next yields the whole entries, wherever the tear is", () => {
  const torn = { at: "ä", facts: { list: [{ at: 1 }, { text: '{"at":{' }], event: { at: 2 } } };
  const next = { at: "b", facts: { at: 3 } };
  const bytes = Buffer.from(JSON.stringify(torn));
  for (let length = 1; length <= bytes.length; length++) {
    writeFileSync(path, Buffer.concat([bytes.subarray(0, length), Buffer.from(`${JSON.stringify(next)}\n{"n":4}\n`)]));
    expect(open().entries()).toEqual([...(length === bytes.length ? [torn] : []), next, { n: 4 }]);
  }
});
