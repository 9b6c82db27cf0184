/** Compares two snapshots, document by document. */
import { quoteIfNeeded } from "../../contracts/shell";
import { silentProgress, type ProgressStep } from "../../scripts/command/progress";
import { readZipMemberContents } from "./contents";
import { MultisetDigest } from "./digest";
import { DocumentIdHash, DocumentIdHashTable } from "./id-table";
import { forEachLine } from "./lines";
import { STORAGE_TABLE } from "./members";
import { openSnapshot, type OpenedSnapshot } from "./open";
import { DocumentScanner } from "./scanner";
import { parseStoredFileRow } from "./storage-row";
import { SnapshotError, type DiffKind, type SnapshotProgressOptions, type TableDiff } from "./types";

export interface DiffOptions extends SnapshotProgressOptions {
  /** Maximum number of differing documents listed per table. @default 10 */
  readonly samples?: number;
  /**
   * Maximum size of the id hash table, for tests. Fewer slots need more passes over the data.
   * @default as many as fit in 64 MiB
   */
  readonly mostSlots?: number;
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
  { progress = silentProgress, signal, samples = 10, mostSlots }: DiffOptions,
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
      diffs.push(await new TableDiffer(first, second, table, { step, signal, samples, mostSlots }).run());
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
  readonly mostSlots: number | undefined;
}

/**
 * Diffs one table of two snapshots. Stores the first snapshot's ids and document hashes in a hash table, and flags each
 * id that the second snapshot also has. Unflagged ids are removed documents.
 */
class TableDiffer {
  private readonly samples: { id: string; kind: DiffKind }[] = [];
  private added = 0;
  private removed = 0;
  private changed = 0;

  constructor(
    private readonly first: OpenedSnapshot,
    private readonly second: OpenedSnapshot,
    private readonly table: string,
    private readonly options: TableDifferOptions,
  ) {}

  async run(): Promise<TableDiff> {
    const ids = new DocumentIdHashTable({ values: true, mostSlots: this.options.mostSlots });
    const digests = [new MultisetDigest(), new MultisetDigest()] as const;
    await this.comparePartition(ids, digests);
    // Ids that do not fit in memory are compared in further passes over the table. Skip those passes if the first one
    // found equal digests for the whole table.
    const isEqual = digests[0].hex() === digests[1].hex();
    if (!isEqual) while (ids.nextPartition()) await this.comparePartition(ids, undefined);
    const { table, added, removed, changed, samples } = this;
    // Throw if the SHA-256 digests of the two tables differ but no differing document was found. That can happen
    // because documents are compared by hashes truncated to 64 bits.
    if (added + removed + changed === 0 && !isEqual)
      throw new SnapshotError(this.second.path, {
        place: table,
        what: "its documents differ from those of the other snapshot, but the difference could not be located",
        fix: `Validate both snapshots first: gvfx data validate ${this.first.path}; gvfx data validate ${this.second.path}`,
      });
    return { table, added, removed, changed, samples };
  }

  private async comparePartition(
    ids: DocumentIdHashTable,
    digests: readonly [MultisetDigest, MultisetDigest] | undefined,
  ): Promise<void> {
    const hash = digests?.[0] ?? new MultisetDigest();
    await this.forEachDocument(this.first, hash, (fingerprint, id) => {
      const seen = ids.add(fingerprint.high, fingerprint.low);
      if (seen === "again") throw this.duplicateIdError(this.first, id());
      if (seen === "new") ids.setValue(hash.high, hash.low);
    });
    const other = digests?.[1] ?? new MultisetDigest();
    await this.forEachDocument(this.second, other, (fingerprint, id) => {
      const seen = ids.find(fingerprint.high, fingerprint.low);
      if (seen === "elsewhere") return;
      if (seen === "new") {
        this.added++;
        this.recordSample(id, "added");
      } else if (!ids.mark()) throw this.duplicateIdError(this.second, id());
      else if (!ids.hasValue(other.high, other.low)) {
        this.changed++;
        this.recordSample(id, "changed");
      }
    });
    const left = ids.countUnmarked();
    this.removed += left;
    // Only the first snapshot has the ids of removed documents, so read it again to collect samples.
    let wanted = Math.min(left, this.options.samples - this.samples.length);
    if (wanted <= 0) return;
    await this.forEachDocument(this.first, new MultisetDigest(), (fingerprint, id) => {
      if (wanted === 0 || ids.find(fingerprint.high, fingerprint.low) !== "again" || ids.isMarked()) return;
      this.recordSample(id, "removed");
      wanted--;
    });
  }

  private duplicateIdError({ path }: OpenedSnapshot, id: string): SnapshotError {
    const fix = `Validate it first: gvfx data validate ${quoteIfNeeded(path)}`;
    return new SnapshotError(path, { place: this.table, what: `the _id ${id} is duplicated`, fix });
  }

  private recordSample(id: () => string, kind: DiffKind): void {
    if (this.samples.length < this.options.samples) this.samples.push({ id: id(), kind });
  }

  /** Reads the table from `snapshot`. Adds each document's text to the digest `hash`, then calls `onDocument`. */
  private async forEachDocument(
    snapshot: OpenedSnapshot,
    hash: MultisetDigest,
    onDocument: (fingerprint: DocumentIdHash, id: () => string) => void,
  ): Promise<void> {
    const member = snapshot.member(this.table);
    if (member === undefined) return;
    const scanner = new DocumentScanner();
    const fingerprint = new DocumentIdHash();
    const { step, signal } = this.options;
    const onLine = (buffer: Buffer, start: number, end: number, line: number): void => {
      if (!scanner.scan(buffer, start, end) || scanner.idStart === -1)
        throw new SnapshotError(snapshot.path, {
          place: `${member.name} line ${line}`,
          what: scanner.problem || "the document has no _id",
          fix: `To list all problems: gvfx data validate ${quoteIfNeeded(snapshot.path)}`,
        });
      const { idStart, idEnd } = scanner;
      const id = (): string => buffer.toString("latin1", idStart, idEnd);
      hash.add(
        this.table === STORAGE_TABLE
          ? this.storedFileIdentity(snapshot, buffer.toString("utf8", start, end))
          : buffer.subarray(start, end),
      );
      onDocument(fingerprint.compute(buffer, idStart, idEnd), id);
    };
    await forEachLine(readZipMemberContents(snapshot.archive, member, signal), onLine, (bytes) => step.advance(bytes));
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
