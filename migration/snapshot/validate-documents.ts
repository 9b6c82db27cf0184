/** Validates a documents.jsonl: each line's syntax, `_id`, `_creationTime` and number types. */
import type { ArchiveMember } from "./archive";
import type { LineBlockChecker } from "./checkers";
import { readZipMemberContents } from "./contents";
import { MultisetDigest } from "./digest";
import type { LineBlockResult } from "./line-checker";
import { splitIntoLineBlocks } from "./lines";
import { hasLostFloatDecimalPoints, mergeIntAndFloatCounts } from "./number-kinds";
import type { DuplicateIdDetector } from "./unique-ids";
import { readMemberOrReportCorruption, type ValidationContext, MODIFIED_SNAPSHOT_ADVICE } from "./validation-context";

/**
 * Validates a table's documents, and returns their count and digest. Returns undefined if the member could not be read
 * completely.
 */
export async function validateDocuments(
  reading: ValidationContext,
  member: ArchiveMember,
  ids: DuplicateIdDetector,
  checkers: LineBlockChecker,
): Promise<{ documents: number; digest: string } | undefined> {
  const { problems, archive, signal, acceptMixedNumbers, advance } = reading;
  let documents = 0;
  const absorb = ({ lines, ids: fingerprints, problems: found }: LineBlockResult): void => {
    for (let at = 0; at < fingerprints.length; at += 2) ids.add(fingerprints[at], fingerprints[at + 1]);
    for (const { line, what, kind, more } of found)
      problems.add(
        member.name,
        {
          place: `${member.name} line ${documents + line}`,
          what,
          fix: MODIFIED_SNAPSHOT_ADVICE,
          ...(more > 0 ? { more } : {}),
        },
        kind,
      );
    documents += lines;
  };

  const spare: Buffer[] = [];
  const memory = (bytes: number): Buffer => {
    const given = spare.pop();
    return given !== undefined && given.length >= bytes ? given : Buffer.allocUnsafeSlow(bytes);
  };
  // Consume results in block order, because line numbers continue across blocks.
  const waiting: ReturnType<LineBlockChecker["check"]>[] = [];
  const take = async (): Promise<void> => {
    const { result, buffer } = await waiting.shift()!;
    spare.push(buffer);
    absorb(result);
  };
  const read = await readMemberOrReportCorruption(reading, member, async () => {
    try {
      for await (const block of splitIntoLineBlocks(readZipMemberContents(archive, member, signal), memory)) {
        const { length } = block;
        waiting.push(checkers.check(block));
        if (waiting.length > checkers.maxPendingBlocks) await take();
        advance(length);
      }
    } finally {
      while (waiting.length > 0) await take();
    }
    return true;
  });

  const totals = await checkers.totals();
  const digest = new MultisetDigest();
  for (const { sum } of totals) digest.addSum(sum);
  for (const { field, int64, brokenFloats } of acceptMixedNumbers
    ? []
    : mergeIntAndFloatCounts(totals.map(({ numbers }) => numbers)).filter(hasLostFloatDecimalPoints)) {
    problems.add(member.name, {
      place: `${member.name}, field ${field}`,
      what: `${int64} of its numbers are int64 and ${brokenFloats} are floats with a fraction, but none is a whole float such as 1.0: a JSON tool has dropped the decimal points`,
      fix: "Use the export's own file. If the app does write both kinds to this field: --accept-mixed-numbers",
    });
  }
  return read ? { documents, digest: digest.hex() } : undefined;
}
