/** Opens a snapshot for reading: its documents by table, its stored files. */
import { quoteIfNeeded } from "../../contracts/shell";
import { openArchive, type OpenedZipArchive, type ArchiveMember } from "./archive";
import { readZipMemberContents } from "./contents";
import { splitIntoLineBlocks, forEachLineInBlock } from "./lines";
import { classifyZipMembers, STORAGE_TABLE } from "./members";
import { DocumentScanner } from "./scanner";
import { SnapshotError, type SnapshotReader, type SnapshotDocument } from "./types";

/** An open snapshot that also exposes its zip members, which a diff needs. */
export interface OpenedSnapshot extends SnapshotReader {
  readonly archive: OpenedZipArchive;
  /** Returns the documents.jsonl member of a table, or of "_storage". */
  member(table: string): ArchiveMember | undefined;
  /** The member that holds a stored file. */
  fileMember(id: string): ArchiveMember | undefined;
}

/**
 * Opens a snapshot for reading.
 * @throws SnapshotError with the first structural problem. `gvfx data validate` lists all of them
 */
export async function openSnapshot(path: string): Promise<OpenedSnapshot> {
  const archive = await openArchive(path);
  const members = classifyZipMembers(archive);
  const [first] = [...archive.problems, ...members.problems];
  if (first !== undefined) {
    await archive.close();
    throw new SnapshotError(path, {
      ...first,
      fix: `${first.fix}. To list all problems: gvfx data validate ${quoteIfNeeded(path)}`,
    });
  }
  const member = (table: string): ArchiveMember | undefined =>
    table === STORAGE_TABLE ? members.storage : members.tables.get(table);
  return {
    path,
    archive,
    bytes: archive.bytes,
    hasFiles: members.storage !== undefined,
    tables: () => [...members.tables.keys()].sort(),
    tableBytes: (table) => member(table)?.bytes ?? 0,
    member,
    fileMember: (id) => members.files.get(id),
    documents: (table) => readDocuments(archive, member(table)),
    close: () => archive.close(),
  };
}

async function* readDocuments(
  archive: OpenedZipArchive,
  member: ArchiveMember | undefined,
): AsyncGenerator<SnapshotDocument> {
  if (member === undefined) return;
  const scanner = new DocumentScanner();
  let lines = 0;
  for await (const block of splitIntoLineBlocks(readZipMemberContents(archive, member), (bytes) =>
    Buffer.allocUnsafeSlow(bytes),
  )) {
    const documents: SnapshotDocument[] = [];
    lines += forEachLineInBlock(block, (start, end, line) => {
      const sound = scanner.scan(block.buffer, start, end);
      if (!sound || scanner.idStart === -1)
        throw new SnapshotError(archive.path, {
          place: `${member.name} line ${lines + line}`,
          what: sound ? "the document has no _id" : scanner.problem,
          fix: `gvfx data validate ${archive.path} lists all problems`,
        });
      documents.push({
        id: block.buffer.toString("latin1", scanner.idStart, scanner.idEnd),
        line: block.buffer.subarray(start, end),
      });
    });
    yield* documents;
  }
}
