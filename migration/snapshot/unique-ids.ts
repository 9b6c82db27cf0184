/**
 * Detects duplicate `_id`s within and across tables. Candidates are found by a 64-bit hash, and confirmed by comparing
 * the full ids.
 */
import type { ArchiveMember } from "./archive";
import { readZipMemberContents } from "./contents";
import { DocumentIdHash, DocumentIdHashTable } from "./id-table";
import { forEachLine } from "./lines";
import { DocumentScanner } from "./scanner";
import { readMemberOrReportCorruption, type ValidationContext } from "./validation-context";

/**
 * Maximum number of repeated id hashes that are checked against the full ids. Only a corrupt snapshot has more; the
 * excess is just counted.
 */
const MAX_SUSPECTED_DUPLICATES = 10_000;

export class DuplicateIdDetector {
  private readonly suspects = new Set<string>();
  private unlisted = 0;

  constructor(private readonly table: DocumentIdHashTable = new DocumentIdHashTable()) {}

  add(high: number, low: number): void {
    if (this.table.add(high, low) !== "again") return;
    if (this.suspects.size < MAX_SUSPECTED_DUPLICATES) this.suspects.add(`${high}-${low}`);
    else this.unlisted++;
  }

  /**
   * Rereads the data for ids that did not fit in memory during the first pass, then reports every duplicate id.
   * @param members every documents.jsonl whose ids were added
   */
  async reportDuplicates(reading: ValidationContext, members: readonly ArchiveMember[]): Promise<void> {
    while (this.table.nextPartition()) await this.forEachId(reading, members, ({ high, low }) => this.add(high, low));
    if (this.suspects.size === 0) return;
    const places = new Map<string, string>();
    await this.forEachId(reading, members, ({ high, low }, id, place, member) => {
      if (!this.suspects.has(`${high}-${low}`)) return;
      const first = places.get(id());
      if (first === undefined) places.set(id(), place());
      else
        reading.problems.add(
          member.name,
          {
            place: place(),
            what: `the _id ${id()} is duplicated: ${first}`,
            fix: "Export again: an import would keep only one of the documents, or fail",
          },
          "twice",
        );
    });
    if (this.unlisted > 0)
      reading.problems.add("", {
        place: "all tables",
        what: `about ${this.unlisted} more duplicate ids are not listed`,
        fix: "Export again",
      });
  }

  private async forEachId(
    reading: ValidationContext,
    members: readonly ArchiveMember[],
    onId: (fingerprint: DocumentIdHash, id: () => string, place: () => string, member: ArchiveMember) => void,
  ): Promise<void> {
    const fingerprint = new DocumentIdHash();
    for (const member of members) {
      const scanner = new DocumentScanner();
      await readMemberOrReportCorruption(reading, member, () =>
        forEachLine(readZipMemberContents(reading.archive, member, reading.signal), (window, start, end, line) => {
          if (!scanner.scan(window, start, end) || scanner.idStart === -1) return;
          const { idStart, idEnd } = scanner;
          onId(
            fingerprint.compute(window, idStart, idEnd),
            () => window.toString("latin1", idStart, idEnd),
            () => `${member.name} line ${line}`,
            member,
          );
        }),
      );
    }
  }
}
