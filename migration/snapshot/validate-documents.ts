/** Validates a documents.jsonl: each line's syntax, `_id`, `_creationTime` and number types. */
import type { ArchiveMember } from "./archive";
import { readZipMemberContents } from "./contents";
import { MultisetDigest } from "./digest";
import { fingerprintId } from "./fingerprints";
import { forEachLine } from "./lines";
import { hasLostFloatDecimalPoints } from "./number-kinds";
import { DocumentScanner } from "./scanner";
import { readMemberOrReportCorruption, type ValidationContext, MODIFIED_SNAPSHOT_ADVICE } from "./validation-context";

/** A Convex id is the base 32 of a table number (1 to 5 bytes), 16 id bytes and a 2-byte checksum. */
const [MIN_ID_LENGTH, MAX_ID_LENGTH] = [31, 37];

const CREATION_TIME_PROBLEMS = {
  missing: "the document has no _creationTime, so an import would give it a new one",
  int64:
    "its _creationTime has no dot, so it is an int64: a JSON tool rewrote the file, and turned other floats to int64 as well",
  other: "its _creationTime is not a number",
} as const;

/**
 * Validates a table's documents, and returns their count and digest. Returns undefined if the member could not be read
 * completely.
 */
export async function validateDocuments(
  reading: ValidationContext,
  member: ArchiveMember,
): Promise<{ documents: number; digest: string } | undefined> {
  const { problems, ids, archive, signal, acceptMixedNumbers, advance } = reading;
  const digest = new MultisetDigest();
  const scanner = new DocumentScanner();
  const report = (line: number, what: string, kind?: string): void =>
    problems.add(member.name, { place: `${member.name} line ${line}`, what, fix: MODIFIED_SNAPSHOT_ADVICE }, kind);
  const checkLine = (buffer: Buffer, start: number, end: number, line: number): void => {
    digest.add(buffer.subarray(start, end));
    if (!scanner.scan(buffer, start, end))
      return report(line, `${scanner.problem} (column ${scanner.column})`, scanner.problem);
    const { idStart, idEnd, creationTime } = scanner;
    if (idStart === -1)
      report(line, "the document has no _id, so an import would give it a new one and break references to it");
    else {
      ids.add(fingerprintId(buffer, idStart, idEnd));
      if (idEnd - idStart < MIN_ID_LENGTH || idEnd - idStart > MAX_ID_LENGTH) {
        const id = buffer.toString("utf8", idStart, idEnd);
        report(line, `its _id ${JSON.stringify(id.slice(0, 50))} is not a Convex id`, "no id");
      }
    }
    if (creationTime !== "float") report(line, CREATION_TIME_PROBLEMS[creationTime]);
  };
  const documents = await readMemberOrReportCorruption(reading, member, () =>
    forEachLine(readZipMemberContents(archive, member, signal), checkLine, advance),
  );

  const rewritten = acceptMixedNumbers ? [] : scanner.numbers.all().filter(hasLostFloatDecimalPoints);
  for (const { field, int64, brokenFloats } of rewritten)
    problems.add(member.name, {
      place: `${member.name}, field ${field}`,
      what: `${int64} of its numbers are int64 and ${brokenFloats} are floats with a fraction, but none is a whole float such as 1.0: a JSON tool has dropped the decimal points`,
      fix: "Use the export's own file. If the app does write both kinds to this field: --accept-mixed-numbers",
    });
  return documents === undefined ? undefined : { documents, digest: digest.hex() };
}
