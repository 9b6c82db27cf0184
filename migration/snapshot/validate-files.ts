/** Validates a snapshot's stored files against their rows: missing and extra files, sizes and SHA-256. */
import { createHash } from "node:crypto";
import pMap from "p-map";
import type { ArchiveMember } from "./archive";
import type { LineBlockChecker } from "./checkers";
import { readZipMemberContents } from "./contents";
import { MultisetDigest } from "./digest";
import { forEachLine } from "./lines";
import { STORAGE_TABLE, STORAGE_DOCUMENTS_PATH, type SnapshotZipMembers } from "./members";
import { DocumentScanner } from "./scanner";
import { parseStoredFileRow, type StoredFileRow } from "./storage-row";
import type { StoredFilesSummary } from "./types";
import type { DuplicateIdDetector } from "./unique-ids";
import { validateDocuments } from "./validate-documents";
import { readMemberOrReportCorruption, type ValidationContext } from "./validation-context";

/** Number of files read concurrently. Decompression runs in Node's thread pool, which has four threads. */
const MAX_CONCURRENT_FILES = 3;
const EXPORT_AGAIN_FIX = "Export again with files; a stored file that does not match its row must not be imported";

export async function validateStoredFiles(
  reading: ValidationContext,
  { storage, files }: SnapshotZipMembers,
  {
    ids,
    checkers,
    required,
  }: { readonly ids: DuplicateIdDetector; readonly checkers: LineBlockChecker; readonly required: boolean },
): Promise<StoredFilesSummary | undefined> {
  const { problems } = reading;
  const report = (place: string, what: string, kind?: string): void =>
    problems.add(STORAGE_TABLE, { place, what, fix: EXPORT_AGAIN_FIX }, kind);
  if (storage === undefined && files.size === 0) {
    if (required)
      problems.add(STORAGE_TABLE, {
        place: STORAGE_DOCUMENTS_PATH,
        what: "the snapshot has no stored files: it was exported without --include-file-storage",
        fix: "Export with files (gvfx data export does), or accept a snapshot without them: --without-files",
      });
    return undefined;
  }
  const rows = new Map<string, StoredFileRow>();
  let broken = false;
  if (storage === undefined)
    report(STORAGE_DOCUMENTS_PATH, `it is missing, although the snapshot contains ${files.size} stored files`);
  else {
    const before = problems.all().length;
    await validateDocuments(reading, storage, ids, checkers);
    const scanner = new DocumentScanner();
    await readMemberOrReportCorruption(reading, storage, () =>
      forEachLine(readZipMemberContents(reading.archive, storage, reading.signal), (buffer, start, end, line) => {
        if (!scanner.scan(buffer, start, end)) return; // validateDocuments has already reported this line.
        const row = parseStoredFileRow(buffer.toString("utf8", start, end));
        if (typeof row === "string") report(`${STORAGE_DOCUMENTS_PATH} line ${line}`, row);
        else rows.set(row.id, row);
      }),
    );
    broken = problems.all().length > before;
  }
  const digest = new MultisetDigest();
  let bytes = 0;
  const check = async ([id, member]: [string, ArchiveMember]): Promise<void> => {
    bytes += member.bytes;
    const row = rows.get(id);
    if (row === undefined && !broken && storage !== undefined)
      report(
        member.name,
        `no row of ${STORAGE_DOCUMENTS_PATH} references it, but an import would still load it`,
        "surplus",
      );
    const hash = createHash("sha256");
    const read = await readMemberOrReportCorruption(reading, member, async () => {
      for await (const chunk of readZipMemberContents(reading.archive, member, reading.signal)) {
        hash.update(chunk);
        reading.advance(chunk.length);
      }
      return true;
    });
    if (row === undefined || read === undefined) return;
    const sha256 = hash.digest("base64");
    if (row.size !== member.bytes)
      report(member.name, `it has ${member.bytes} bytes, and its row says ${row.size}`, "size");
    if (row.sha256 !== sha256)
      report(member.name, `its SHA-256 is ${sha256} (base64), and its row says ${row.sha256}`, "hash");
    digest.add(JSON.stringify([id, sha256, member.bytes, row.contentType ?? null]));
  };
  await pMap(files, check, { concurrency: MAX_CONCURRENT_FILES });
  for (const { id } of rows.values())
    if (!files.has(id))
      report(STORAGE_DOCUMENTS_PATH, `the stored file ${id} is missing, although its row exists`, "missing");
  return { count: files.size, bytes, digest: digest.hex() };
}
