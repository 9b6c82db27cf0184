/** Conformance checks that replace Convex's test data with small snapshots. They need a deployed schema. */
import { createHash, randomBytes } from "node:crypto";
import { writeFile } from "node:fs/promises";
import { buffer } from "node:stream/consumers";
import { ZipFile } from "yazl";
import { encodeDocumentId, STORAGE_TABLE_NUMBER } from "../systems/convex-ids";
import { importSnapshot, readImportTargetContents, type ImportResult } from "../../migration/systems/convex-import";
import { serializeFields } from "../dataset/notation";
import { STORAGE_DOCUMENTS_PATH, TABLE_LIST_PATH } from "../../migration/snapshot/members";
import { requireEqual, requireFailure, type ConformanceCheck, type ConformanceContext } from "./check";
import { INGESTION_RUNS_TABLE } from "../../scripts/data/convex/runs";

/** Convex table number for the test tables. It is higher than any that the generated data set or the schema uses. */
const TABLE_NUMBER = 10_020;

const generateId = (tableNumber: number): string => encodeDocumentId(tableNumber, randomBytes(16));

/** Returns the files of a one-table snapshot, by path in the zip. Rows without `_id` get a valid one. */
export function buildOneTableSnapshotFiles(
  table: string,
  rows: readonly Record<string, string>[],
): Record<string, string> {
  return {
    [TABLE_LIST_PATH]: `${JSON.stringify({ name: table, id: TABLE_NUMBER })}\n`,
    [`${table}/documents.jsonl`]: rows
      .map((row, index) => `${serializeFields({ _id: generateId(TABLE_NUMBER), _creationTime: index + 1, ...row })}\n`)
      .join(""),
    [`${table}/generated_schema.jsonl`]: '"uniform"\n',
  };
}

/** Replaces all data with a snapshot that consists of the given files. @param members content by path */
export async function importSnapshotFromFiles(
  { instance, file, signal }: ConformanceContext,
  members: Readonly<Record<string, string>>,
): Promise<ImportResult> {
  const zip = new ZipFile();
  for (const [name, content] of Object.entries(members)) zip.addBuffer(Buffer.from(content), name);
  zip.end();
  const content = await buffer(zip.outputStream);
  const sha256 = createHash("sha256").update(content).digest("hex");
  const snapshot = { path: file(`${sha256}.zip`), bytes: content.length, sha256 };
  await writeFile(snapshot.path, content);
  return importSnapshot(instance, snapshot, { recordFolder: file("uploads"), signal });
}

export const IMPORT_CHECKS: readonly ConformanceCheck[] = [
  {
    what: "an import with a damaged file fails, and changes nothing",
    async run(context) {
      const before = await readImportTargetContents(context.instance);
      const id = generateId(STORAGE_TABLE_NUMBER);
      const row = { _id: id, sha256: createHash("sha256").update("intact").digest("base64") };
      const members = {
        ...buildOneTableSnapshotFiles("notes", [{ text: "new" }]),
        [STORAGE_DOCUMENTS_PATH]: `${JSON.stringify(row)}\n`,
        [`_storage/${id}`]: "damaged",
      };
      await requireFailure(importSnapshotFromFiles(context, members), /could not import .*sha-?256/is);
      requireEqual("contents", await readImportTargetContents(context.instance), before);
    },
  },
  {
    what: "an import refuses an id with a wrong checksum, or of another table",
    async run(context) {
      const importId = (_id: string) =>
        importSnapshotFromFiles(context, buildOneTableSnapshotFiles("notes", [{ _id }]));
      const damaged = generateId(TABLE_NUMBER).replace(/.$/, (last) => (last === "0" ? "1" : "0"));
      await requireFailure(importId(damaged), /invalid _id/);
      await requireFailure(importId(generateId(TABLE_NUMBER + 1)), /_id \w+ cannot be imported/);
    },
  },
  {
    what: "replacing all data keeps the schema's tables, and the stored files if the snapshot has no _storage",
    async run(context) {
      const { instance } = context;
      await importSnapshotFromFiles(context, buildOneTableSnapshotFiles("notes", [{ text: "new" }]));
      requireEqual("counts", Object.fromEntries(await instance.counts()), { [INGESTION_RUNS_TABLE]: 0, notes: 1 });
      requireEqual("has files", (await readImportTargetContents(instance)).hasFiles, true);
    },
  },
  {
    what: "confirming a completed import again succeeds, and does not repeat it",
    async run({ instance }) {
      const [newest] = await instance.imports();
      await instance.confirmImport(newest.id);
      requireEqual("state", (await instance.importStatus(newest.id))?.state, "completed");
    },
  },
];
