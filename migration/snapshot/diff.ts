/** Compares two snapshots, document by document. */
import { quoteIfNeeded } from "../../contracts/shell";
import { silentProgress, type ProgressStep } from "../../scripts/command/progress";
import { readZipMemberContents } from "./contents";
import { MultisetDigest } from "./digest";
import { fingerprintId, Fingerprints } from "./fingerprints";
import { forEachLine } from "./lines";
import { STORAGE_TABLE } from "./members";
import { openSnapshot, type OpenedSnapshot } from "./open";
import { DocumentScanner } from "./scanner";
import { parseStoredFileRow } from "./storage-row";
import { SnapshotError, type DiffKind, type SnapshotProgressOptions, type TableDiff } from "./types";

export interface DiffOptions extends SnapshotProgressOptions {
  /** Maximum number of differing documents listed per table. @default 10 */
  readonly samples?: number;
}

/**
 * Compares every table of two snapshots, and their stored files as the table "_storage". Documents are compared by
 * SHA-256, regardless of order. A table that one snapshot lacks counts as empty there.
 * @returns a diff for every table, including identical ones, sorted by name
 * @throws SnapshotError if either snapshot is invalid
 */
export async function diffSnapshots(a: string, b: string, options: DiffOptions = {}): Promise<TableDiff[]> {
  const first = await openSnapshot(a);
  try {
    const second = await openSnapshot(b);
    try {
      return await compareSnapshots(first, second, options);
    } finally {
      await second.close();
    }
  } finally {
    await first.close();
  }
}

async function compareSnapshots(
  first: OpenedSnapshot,
  second: OpenedSnapshot,
  { progress = silentProgress, signal, samples = 10 }: DiffOptions,
): Promise<TableDiff[]> {
  const tables = [
    ...new Set([...first.tables(), ...second.tables(), ...(first.hasFiles || second.hasFiles ? [STORAGE_TABLE] : [])]),
  ].sort();
  const step = progress.step(
    "comparing the snapshots",
    tables.reduce((sum, table) => sum + first.tableBytes(table) + second.tableBytes(table), 0),
  );
  try {
    const diffs: TableDiff[] = [];
    for (const table of tables)
      diffs.push(await new TableDiffer(first, second, table, { step, signal, samples }).run());
    const different = diffs.filter(({ added, removed, changed }) => added + removed + changed > 0).length;
    step.done(different === 0 ? `${diffs.length} tables, all equal` : `${different} of ${diffs.length} tables differ`);
    return diffs;
  } catch (error) {
    step.failed((error as Error).message);
    throw error;
  }
}

interface TableDifferOptions {
  readonly step: ProgressStep;
  readonly signal: AbortSignal | undefined;
  readonly samples: number;
}

/** The fingerprints of a document's id and of its whole content. */
interface DocumentFingerprints {
  readonly id: bigint;
  readonly content: bigint;
}

/** Diffs one table of two snapshots, by the fingerprints of their documents. */
class TableDiffer {
  private readonly samples: { id: string; kind: DiffKind }[] = [];

  constructor(
    private readonly first: OpenedSnapshot,
    private readonly second: OpenedSnapshot,
    private readonly table: string,
    private readonly options: TableDifferOptions,
  ) {}

  async run(): Promise<TableDiff> {
    const { first, second, table, samples } = this;
    const [firstIds, firstContents, secondIds] = [new Fingerprints(), new Fingerprints(), new Fingerprints()];
    const before = await this.forEachDocument(first, ({ id, content }) => {
      firstIds.add(id);
      firstContents.add(content);
    });
    await this.requireUniqueIds(first, firstIds);

    let [added, changed] = [0, 0];
    const after = await this.forEachDocument(second, ({ id, content }, readId) => {
      secondIds.add(id);
      if (firstContents.has(content)) return;
      const isChanged = firstIds.has(id);
      if (isChanged) changed++;
      else added++;
      this.recordSample(readId, isChanged ? "changed" : "added");
    });
    await this.requireUniqueIds(second, secondIds);

    const removed = before.documents - (after.documents - added);
    // Only the first snapshot has the ids of removed documents, so read it again to collect samples.
    if (removed > 0 && samples.length < this.options.samples)
      await this.forEachDocument(first, ({ id }, readId) => {
        if (!secondIds.has(id)) this.recordSample(readId, "removed");
      });
    // Fingerprints have only 64 bits, so the tables' SHA-256 digests have the last word on equality.
    if (added + removed + changed === 0 && before.digest !== after.digest)
      throw new SnapshotError(second.path, {
        place: table,
        what: "its documents differ from those of the other snapshot, but the difference could not be located",
        fix: `Validate both snapshots first: gvfx data validate ${first.path}; gvfx data validate ${second.path}`,
      });
    return { table, added, removed, changed, samples };
  }

  private async requireUniqueIds(snapshot: OpenedSnapshot, ids: Fingerprints): Promise<void> {
    const [repeated] = ids.repetitions();
    if (repeated === undefined) return;
    await this.forEachDocument(snapshot, ({ id }, readId) => {
      if (id === repeated)
        throw new SnapshotError(snapshot.path, {
          place: this.table,
          what: `the _id ${readId()} is duplicated`,
          fix: `Validate it first: gvfx data validate ${quoteIfNeeded(snapshot.path)}`,
        });
    });
  }

  private recordSample(id: () => string, kind: DiffKind): void {
    if (this.samples.length < this.options.samples) this.samples.push({ id: id(), kind });
  }

  /** Calls `onDocument` for each document of the table in `snapshot`, and returns their count and digest. */
  private async forEachDocument(
    snapshot: OpenedSnapshot,
    onDocument: (fingerprints: DocumentFingerprints, readId: () => string) => void,
  ): Promise<{ readonly documents: number; readonly digest: string }> {
    const digest = new MultisetDigest();
    const member = snapshot.member(this.table);
    if (member === undefined) return { documents: 0, digest: digest.hex() };
    const scanner = new DocumentScanner();
    const { step, signal } = this.options;
    const onLine = (buffer: Buffer, start: number, end: number, line: number): void => {
      if (!scanner.scan(buffer, start, end) || scanner.idStart === -1)
        throw new SnapshotError(snapshot.path, {
          place: `${member.name} line ${line}`,
          what: scanner.problem || "the document has no _id",
          fix: `To list all problems: gvfx data validate ${quoteIfNeeded(snapshot.path)}`,
        });
      const { idStart, idEnd } = scanner;
      const readId = (): string => buffer.toString("latin1", idStart, idEnd);
      const sha256 = digest.add(
        this.table === STORAGE_TABLE
          ? this.storedFileIdentity(snapshot, buffer.toString("utf8", start, end))
          : buffer.subarray(start, end),
      );
      onDocument({ id: fingerprintId(buffer, idStart, idEnd), content: BigInt.asUintN(64, sha256) }, readId);
    };
    const contents = readZipMemberContents(snapshot.archive, member, signal);
    const documents = await forEachLine(contents, onLine, (bytes) => step.advance(bytes));
    return { documents, digest: digest.hex() };
  }

  /**
   * Returns a stored file's comparison key: the fields of its _storage row in a fixed order, plus the content's CRC-32
   * and size.
   */
  private storedFileIdentity(snapshot: OpenedSnapshot, line: string): string {
    const row = parseStoredFileRow(line);
    if (typeof row === "string")
      throw new SnapshotError(snapshot.path, {
        place: "_storage/documents.jsonl",
        what: row,
        fix: `To list all problems: gvfx data validate ${quoteIfNeeded(snapshot.path)}`,
      });
    const member = snapshot.fileMember(row.id);
    return JSON.stringify([
      row.id,
      row.sha256,
      row.size,
      row.contentType ?? null,
      row.creationTime ?? null,
      row.internalId ?? null,
      member?.crc32 ?? null,
      member?.bytes ?? null,
    ]);
  }
}
