/** Splits a byte stream into blocks of complete lines, without allocating an object per line. */

/** Upper bound on a valid line. A Convex document is at most 1 MiB, and its JSON can be six times as large. */
export const MAX_LINE_BYTES = 16 * 1024 * 1024;
/**
 * Size of a block of lines: large enough to amortize the transfer to a worker thread, and small enough that a few
 * blocks use little memory.
 */
const LINE_BLOCK_BYTES = 768 * 1024;
const NEWLINE = 10;

/** Thrown when a line is too long to be a Convex document. */
export class LineTooLong extends Error {
  constructor() {
    super(`a line has more than ${MAX_LINE_BYTES} bytes`);
  }
}

export interface LineBlock {
  readonly buffer: Buffer;
  /** Number of bytes in `buffer` that hold complete lines, including the final newline. */
  readonly length: number;
}

/**
 * Regroups a stream's chunks into blocks of complete lines. Adds a newline to the last line if it has none.
 * @param buffer function that allocates at least the given number of bytes for the next block. The block's consumer
 * then owns that memory
 */
export async function* splitIntoLineBlocks(
  chunks: AsyncIterable<Buffer>,
  buffer: (bytes: number) => Buffer,
): AsyncGenerator<LineBlock> {
  let block = buffer(LINE_BLOCK_BYTES);
  let filled = 0;
  /** Offset just after the last newline in the current block. */
  let whole = 0;
  for await (const chunk of chunks) {
    if (filled + chunk.length + 1 > block.length) {
      if (filled - whole > MAX_LINE_BYTES) throw new LineTooLong();
      const next = buffer(Math.max(LINE_BLOCK_BYTES, filled - whole + chunk.length + 1));
      block.copy(next, 0, whole, filled);
      const full = { buffer: block, length: whole };
      [block, filled, whole] = [next, filled - whole, 0];
      if (full.length > 0) yield full;
    }
    chunk.copy(block, filled);
    const last = chunk.lastIndexOf(NEWLINE);
    if (last !== -1) whole = filled + last + 1;
    filled += chunk.length;
  }
  if (filled > whole) block[filled++] = NEWLINE;
  if (filled > 0) yield { buffer: block, length: filled };
}

/** Calls `onLine` for each line of a block, where `buffer[end]` is the newline. Returns the number of lines. */
export function forEachLineInBlock(
  { buffer, length }: LineBlock,
  onLine: (start: number, end: number, line: number) => void,
): number {
  let line = 0;
  for (let start = 0; start < length;) {
    const end = buffer.indexOf(NEWLINE, start);
    onLine(start, end, ++line);
    start = end + 1;
  }
  return line;
}

/** Calls `onLine` for each line of a stream, numbered from 1. Returns the number of lines. */
export async function forEachLine(
  chunks: AsyncIterable<Buffer>,
  onLine: (buffer: Buffer, start: number, end: number, line: number) => void,
  onBlock: (bytes: number) => void = () => undefined,
): Promise<number> {
  let lines = 0;
  let spare: Buffer | undefined;
  const memory = (bytes: number): Buffer => {
    const given = spare !== undefined && spare.length >= bytes ? spare : Buffer.allocUnsafeSlow(bytes);
    spare = undefined;
    return given;
  };
  for await (const block of splitIntoLineBlocks(chunks, memory)) {
    lines += forEachLineInBlock(block, (start, end, line) => onLine(block.buffer, start, end, lines + line));
    spare = block.buffer;
    onBlock(block.length);
  }
  return lines;
}
