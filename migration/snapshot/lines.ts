/** Splits a byte stream into blocks of complete lines, without allocating an object per line. */

/** Upper bound on a valid line. A Convex document is at most 1 MiB, and its JSON can be six times as large. */
export const MAX_LINE_BYTES = 16 * 1024 * 1024;
const NEWLINE = 10;

/** Thrown when a line is too long to be a Convex document. */
export class LineTooLong extends Error {
  constructor() {
    super(`a line has more than ${MAX_LINE_BYTES} bytes`);
  }
}

/** Regroups a stream's chunks into blocks of complete lines. Adds a newline to the last line if it has none. */
export async function* splitIntoLineBlocks(chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  let unfinished: Buffer[] = [];
  let unfinishedBytes = 0;
  for await (const chunk of chunks) {
    const end = chunk.lastIndexOf(NEWLINE) + 1;
    if (end > 0) {
      yield Buffer.concat([...unfinished, chunk.subarray(0, end)]);
      [unfinished, unfinishedBytes] = [[], 0];
    }
    unfinished.push(chunk.subarray(end));
    unfinishedBytes += chunk.length - end;
    if (unfinishedBytes > MAX_LINE_BYTES) throw new LineTooLong();
  }
  if (unfinishedBytes > 0) yield Buffer.concat([...unfinished, Buffer.of(NEWLINE)]);
}

/** Calls `onLine` for each line of a block, where `block[end]` is the newline. */
export function forEachLineInBlock(block: Buffer, onLine: (start: number, end: number) => void): void {
  for (let start = 0; start < block.length;) {
    const end = block.indexOf(NEWLINE, start);
    onLine(start, end);
    start = end + 1;
  }
}

/** Calls `onLine` for each line of a stream, numbered from 1. Returns the number of lines. */
export async function forEachLine(
  chunks: AsyncIterable<Buffer>,
  onLine: (buffer: Buffer, start: number, end: number, line: number) => void,
  onBlock: (bytes: number) => void = () => undefined,
): Promise<number> {
  let lines = 0;
  for await (const block of splitIntoLineBlocks(chunks)) {
    forEachLineInBlock(block, (start, end) => onLine(block, start, end, ++lines));
    onBlock(block.length);
  }
  return lines;
}
