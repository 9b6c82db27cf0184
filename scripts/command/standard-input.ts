/** Reads standard input to its end, even if the writer is slow to send it. */
import { readSync } from "node:fs";

const RETRY_MS = 20;

/**
 * Reads standard input synchronously, retrying on EAGAIN. Node makes a pipe non-blocking once `process.stdin` is used,
 * and `readFileSync` then fails while the pipe is empty.
 */
export function readStandardInput(): Buffer {
  const chunks: Buffer[] = [];
  for (;;) {
    const chunk = Buffer.alloc(65_536);
    try {
      const length = readSync(0, chunk);
      if (length === 0) return Buffer.concat(chunks);
      chunks.push(chunk.subarray(0, length));
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "EAGAIN") throw error;
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, RETRY_MS);
    }
  }
}
