/**
 * Detects duplicate `_id`s within and across tables. Candidates are found by their fingerprints, and confirmed by
 * comparing the full ids.
 */
import type { ArchiveMember } from "./archive";
import { readZipMemberContents } from "./contents";
import { fingerprintId } from "./fingerprints";
import { forEachLine } from "./lines";
import { DocumentScanner } from "./scanner";
import { readMemberOrReportCorruption, type ValidationContext } from "./validation-context";

/**
 * Maximum number of repeated fingerprints that are checked against the full ids. Only a corrupt snapshot has more; the
 * excess is just counted.
 */
const MAX_SUSPECTED_DUPLICATES = 10_000;

/**
 * Reports every duplicate id. Reads the data again only if a fingerprint is repeated.
 * @param members every documents.jsonl whose ids were added to `reading.ids`
 */
export async function reportDuplicateIds(reading: ValidationContext, members: readonly ArchiveMember[]): Promise<void> {
  const { archive, ids, problems, signal } = reading;
  const suspects = new Set<bigint>();
  let unlisted = 0;
  for (const fingerprint of ids.repetitions())
    if (suspects.size < MAX_SUSPECTED_DUPLICATES) suspects.add(fingerprint);
    else unlisted++;
  if (suspects.size === 0) return;

  const places = new Map<string, string>();
  const scanner = new DocumentScanner();
  for (const member of members) {
    const checkLine = (buffer: Buffer, start: number, end: number, line: number): void => {
      if (!scanner.scan(buffer, start, end) || scanner.idStart === -1) return;
      if (!suspects.has(fingerprintId(buffer, scanner.idStart, scanner.idEnd))) return;
      const id = buffer.toString("latin1", scanner.idStart, scanner.idEnd);
      const place = `${member.name} line ${line}`;
      const first = places.get(id);
      const fix = "Export again: an import would keep only one of the documents, or fail";
      if (first === undefined) places.set(id, place);
      else problems.add(member.name, { place, what: `the _id ${id} is duplicated: ${first}`, fix }, "twice");
    };
    await readMemberOrReportCorruption(reading, member, () =>
      forEachLine(readZipMemberContents(archive, member, signal), checkLine),
    );
  }
  if (unlisted > 0)
    problems.add("", {
      place: "all tables",
      what: `about ${unlisted} more duplicate ids are not listed`,
      fix: "Export again",
    });
}
