/**
 * Validates blocks of lines from documents.jsonl. Several threads can validate blocks of the same table, and merge
 * their totals afterwards.
 */
import { MultisetDigest } from "./digest";
import { DocumentIdHash } from "./id-table";
import { forEachLineInBlock, type LineBlock } from "./lines";
import type { FieldIntAndFloatCounts } from "./number-kinds";
import { MAX_LISTED_PROBLEMS_PER_KIND } from "./problems";
import { DocumentScanner } from "./scanner";

interface LineProblem {
  /** Line number within the block, starting at 1. */
  readonly line: number;
  readonly what: string;
  /** Grouping key: problems of the same kind are counted together. */
  readonly kind: string;
  /** Number of further problems of this kind in the block of lines, which are counted but not reported individually. */
  more: number;
}

export interface LineBlockResult {
  readonly lines: number;
  /** Fingerprints of the block's ids, as alternating high and low words. */
  readonly ids: Uint32Array<ArrayBuffer>;
  readonly problems: readonly LineProblem[];
}

export interface LineCheckerTotals {
  readonly sum: Float64Array;
  readonly numbers: readonly FieldIntAndFloatCounts[];
}

/** Matches a Convex id: base 32 of a table number (1 to 5 bytes), 16 id bytes and a 2-byte checksum. */
const CONVEX_ID_PATTERN = /^[0-9a-z]{31,37}$/;
const [MIN_ID_LENGTH, MAX_ID_LENGTH] = [31, 37];

export class DocumentLineChecker {
  private readonly digest = new MultisetDigest();
  private readonly scanner = new DocumentScanner();
  private readonly fingerprint = new DocumentIdHash();
  private ids = new Uint32Array(2 * 4_096);

  check(block: LineBlock): LineBlockResult {
    const { digest, scanner, fingerprint } = this;
    const { buffer } = block;
    const kinds = new Map<string, LineProblem[]>();
    const problem = (line: number, what: string, kind: string): void => {
      const same = kinds.get(kind);
      if (same === undefined) kinds.set(kind, [{ line, what, kind, more: 0 }]);
      else if (same.length < MAX_LISTED_PROBLEMS_PER_KIND) same.push({ line, what, kind, more: 0 });
      else same[MAX_LISTED_PROBLEMS_PER_KIND - 1].more++;
    };
    let ids = 0;
    const lines = forEachLineInBlock(block, (start, end, line) => {
      digest.add(buffer.subarray(start, end));
      if (!scanner.scan(buffer, start, end))
        return problem(line, `${scanner.problem} (column ${scanner.column})`, scanner.problem);
      const { idStart, idEnd, creationTime } = scanner;
      if (idStart === -1)
        problem(
          line,
          "the document has no _id, so an import would give it a new one and break references to it",
          "no _id",
        );
      else {
        if (2 * ids === this.ids.length) this.ids = doubleCapacity(this.ids);
        fingerprint.compute(buffer, idStart, idEnd);
        this.ids[2 * ids] = fingerprint.high;
        this.ids[2 * ids++ + 1] = fingerprint.low;
        const length = idEnd - idStart;
        if (length < MIN_ID_LENGTH || length > MAX_ID_LENGTH) {
          const id = buffer.toString("utf8", idStart, idEnd);
          if (!CONVEX_ID_PATTERN.test(id))
            problem(line, `its _id ${JSON.stringify(id.slice(0, 50))} is not a Convex id`, "no id");
        }
      }
      if (creationTime !== "float") problem(line, CREATION_TIME_PROBLEMS[creationTime], creationTime);
    });
    return { lines, ids: this.ids.slice(0, 2 * ids), problems: [...kinds.values()].flat() };
  }

  totals(): LineCheckerTotals {
    return { sum: this.digest.sum(), numbers: this.scanner.numbers.all() };
  }
}

function doubleCapacity(ids: Uint32Array<ArrayBuffer>): Uint32Array<ArrayBuffer> {
  const larger = new Uint32Array(2 * ids.length);
  larger.set(ids);
  return larger;
}

const CREATION_TIME_PROBLEMS = {
  missing: "the document has no _creationTime, so an import would give it a new one",
  int64:
    "its _creationTime has no dot, so it is an int64: a JSON tool rewrote the file, and turned other floats to int64 as well",
  other: "its _creationTime is not a number",
  float: "",
} as const;
