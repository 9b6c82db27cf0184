import { createHash } from "node:crypto";
import type { ObjectStore } from "../../../lab/doubles/convex/objects/object-store";
import type { DocumentStore, StagedTable } from "../../../lab/doubles/convex/store/store";
import { ImportFaultInjector, parseImportFaults } from "../../../lab/doubles/convex/transfer/faults";
import { SnapshotImporter, type ImportMode } from "../../../lab/doubles/convex/transfer/importer";
import { SnapshotZipReader } from "../../../lab/doubles/convex/transfer/snapshot";
import { ZipWriter } from "../../../lab/doubles/convex/transfer/zip-writer";
import type { StoredDocument } from "../../../lab/doubles/convex/values/document";
import { idOf } from "./support/ids";
import { MemoryFacts } from "./support/memory-facts";

/** Tables in memory, as an import sees them. */
class Tables {
  readonly content = new Map<string, StoredDocument[]>();
  private readonly staged = new Map<number, StoredDocument[]>();
  tables = () => [...this.content.keys()].map((name) => ({ name }));
  count = async (table: string) => this.content.get(table)?.length ?? 0;
  query = async <T>(run: (db: { scan: (table: string) => AsyncIterable<StoredDocument> }) => Promise<T>) =>
    run({ scan: (table) => each(this.content.get(table) ?? []) });
  stage = async (name: string): Promise<StagedTable> => {
    this.staged.set(this.staged.size, []);
    return { name, relation: this.staged.size - 1 };
  };
  fill = async ({ relation }: StagedTable, documents: readonly StoredDocument[]) =>
    void this.staged.get(relation)!.push(...documents);
  finish = async () => undefined;
  dropStaged = async () => undefined;
  swap = async (staged: readonly StagedTable[], _numbers: ReadonlyMap<string, number>, remove: readonly string[]) => {
    for (const { name, relation } of staged) this.content.set(name, this.staged.get(relation)!);
    for (const name of remove) this.content.delete(name);
  };
}

async function* each<T>(list: readonly T[]): AsyncGenerator<T> {
  yield* list;
}

async function snapshotOf(files: Record<string, string>): Promise<SnapshotZipReader> {
  const parts: Uint8Array[] = [];
  const zip = new ZipWriter({ write: async (chunk) => void parts.push(chunk), end: async () => undefined });
  for (const [path, content] of Object.entries(files)) await zip.add(path, [Buffer.from(content)]);
  await zip.end();
  const file = Buffer.concat(parts);
  return SnapshotZipReader.open({ size: file.length, read: async (start, end) => file.subarray(start, end) });
}

function setUp({ faults = "", schema = [] as string[] } = {}) {
  const [tables, objects, facts] = [new Tables(), new Map<string, string>(), new MemoryFacts()];
  const exits: string[] = [];
  const store = {
    sink: (_bucket: string, key: string) => ({
      write: async (chunk: Uint8Array) =>
        void objects.set(key, (objects.get(key) ?? "") + Buffer.from(chunk).toString()),
      end: async () => undefined,
    }),
    remove: async (_bucket: string, key: string) => void objects.delete(key),
  };
  const importer = new SnapshotImporter(
    tables as unknown as DocumentStore,
    store as unknown as ObjectStore,
    new ImportFaultInjector(parseImportFaults(faults), facts, (why) => exits.push(why)),
    () => schema,
  );
  const messages: string[] = [];
  const run = async (files: Record<string, string>, mode: ImportMode = "replaceAll") =>
    importer.perform(await snapshotOf(files), mode, {
      message: () => undefined,
      checkpoint: (text) => messages.push(text),
    });
  return { tables, objects, exits, messages, run, importer };
}

const [K1, K2, K3] = ["1", "2", "3"].map((name) => idOf(name, 540));
const line = (name: string, members = "") => `{"_creationTime":1.5,"_id":"${idOf(name)}"${members}}\n`;
const sha256 = (text: string) => createHash("sha256").update(text).digest("base64");
const file = (id: string, text: string) =>
  `{"_id":"${id}","_creationTime":1.5,"sha256":"${sha256(text)}","size":${text.length},"contentType":null,"internalId":"u-${id}"}\n`;

test('an import reads whole numbers as int64 if the table\'s generated_schema.jsonl is "uniform", and as floats otherwise', async () => {
  const { tables, run } = setUp();
  const count = await run({
    "a/documents.jsonl": line("1", ',"n":5'),
    "a/generated_schema.jsonl": '"uniform"\n',
    "b/documents.jsonl": line("2", ',"n":5'),
    "b/generated_schema.jsonl": '"any"\n',
    "c/documents.jsonl": line("3", ',"n":5'),
  });
  expect(count).toBe(3);
  expect(["a", "b", "c"].map((table) => tables.content.get(table)![0].text.replace(/.*"n":/, ""))).toEqual([
    "5}",
    "5.0}",
    "5.0}",
  ]);
});

test.each([
  ["a shape that it does not read", '"{\\"n\\": int64}"\n', 'supports only the schemas "uniform"'],
  ["what is no JSON", "uniform\n", "JSON"],
])(
  "the import preview refuses a snapshot whose generated_schema.jsonl is unsupported (case: %s)",
  async (_what, schema, message) => {
    const { importer } = setUp();
    await expect(
      importer.preview(await snapshotOf({ "a/documents.jsonl": "", "a/generated_schema.jsonl": schema }), "replaceAll"),
    ).rejects.toThrow(message);
  },
);

test("a line that is not a document is refused with its row number, and nothing changes", async () => {
  const { tables, run } = setUp();
  await run({ "a/documents.jsonl": line("1"), "a/generated_schema.jsonl": '"uniform"\n' });
  await expect(
    run({ "a/documents.jsonl": `${line("2")}\n${line("3")}`, "a/generated_schema.jsonl": '"uniform"\n' }),
  ).rejects.toThrow("Row 2 of a/documents.jsonl wasn't a valid Convex value");
  expect(tables.content.get("a")!.map(({ id }) => id)).toEqual([idOf("1")]);
});

test("an import keeps each stored file's internalId, silently drops metadata that has no file, and accepts a file without metadata", async () => {
  const { tables, objects, messages, run } = setUp();
  expect(
    await run({
      "_storage/documents.jsonl": file(K1, "one") + file(K2, "two"),
      [`_storage/${K1}.txt`]: "one",
      [`_storage/${K3}`]: "three",
    }),
  ).toBe(0);
  const stored = tables.content.get("_storage")!.map(({ text }) => JSON.parse(text) as Record<string, string>);
  expect(stored).toMatchObject([
    { _id: K1, internalId: `u-${K1}`, sha256: sha256("one"), size: 3, contentType: null },
    { _id: K3, sha256: sha256("three"), size: 5 },
  ]);
  expect(stored.map(({ storageKey }) => objects.get(storageKey))).toEqual(["one", "three"]);
  expect(messages).toEqual(['Imported "_storage" (2 files)']);
});

test.each([
  ["sha256", file(K1, "one").replace(sha256("one"), sha256("two")), "SHA-256"],
  ["size", file(K1, "one").replace('"size":3', '"size":4'), "3 bytes, and the snapshot says 4"],
])(
  "an import is refused if a stored file's %s differs from its metadata in the snapshot",
  async (_what, metadata, message) => {
    await expect(setUp().run({ "_storage/documents.jsonl": metadata, [`_storage/${K1}`]: "one" })).rejects.toThrow(
      message,
    );
  },
);

test("a replace-all import empties a table that the snapshot lacks if it is in the deployed schema, and removes it otherwise", async () => {
  const { tables, run } = setUp({ schema: ["kept", "new"] });
  for (const table of ["kept", "gone"])
    tables.content.set(table, [{ id: table, creationTime: 1, text: line(table).trim() }]);
  await run({ "new/documents.jsonl": line("1"), "new/generated_schema.jsonl": '"uniform"\n' });
  expect(Object.fromEntries([...tables.content].map(([name, documents]) => [name, documents.length]))).toEqual({
    kept: 0,
    new: 1,
  });
});

describe("import faults injected with DOUBLE_IMPORT_FAULTS", () => {
  const files = {
    "a/documents.jsonl": Array.from({ length: 5000 }, (_, i) => line(String(i))).join(""),
    "a/generated_schema.jsonl": '"uniform"\n',
  };

  test("fail-after makes the first import fail without changing any table, and the second import succeeds", async () => {
    const { tables, run } = setUp({ faults: "fail-after=3000" });
    await expect(run(files)).rejects.toThrow("interrupted by DOUBLE_IMPORT_FAULTS after 4000 documents");
    expect(tables.content.size).toBe(0);
    expect(await run(files)).toBe(5000);
  });

  test("exit-after triggers a process exit during the first import, and not during the second", async () => {
    const { exits, run } = setUp({ faults: "exit-after=2000,pause-ms=1" });
    await run(files);
    await run(files);
    expect(exits).toEqual(["DOUBLE_IMPORT_FAULTS: exit after 2000 documents"]);
  });

  test("upload-part rejects the given part of a snapshot upload only once, even across restarts", async () => {
    const facts = new MemoryFacts();
    const requested: boolean[] = [];
    for (const _start of [1, 2]) {
      const faults = new ImportFaultInjector(parseImportFaults("upload-part=2"), facts, () => undefined);
      for (const part of [1, 2, 2]) requested.push(await faults.shouldRejectPart(part));
    }
    expect(requested).toEqual([false, true, false, false, false, false]);
  });

  test.each(["upload-part", "fail-after=0", "later=3", "pause-ms=1.5"])(
    "the invalid value %s is refused, and the error shows the expected format",
    (text) => {
      expect(() => parseImportFaults(text)).toThrow(/it must be a list of upload-part=<whole number from 1>/);
    },
  );
});
