/**
 * Writes log lines without ever blocking on the reader. If the reader hangs or exits, the pipe fills up. A blocking
 * write would then stop renewals and deadline kills, while the worker keeps running.
 */
import { constants, fstatSync, openSync, write, writeSync } from "node:fs";

/** Buffer limit, enough for a few minutes of logging during an outage. Beyond it, old lines are dropped and counted. */
const MAX_PENDING_BYTES = 256 * 1024;
const RETRY_MS = 50;

function descriptorKind(fd: number): "pipe" | "socket" | "other" {
  try {
    const stat = fstatSync(fd);
    return stat.isFIFO() ? "pipe" : stat.isSocket() ? "socket" : "other";
  } catch {
    return "other";
  }
}

export class NonBlockingWriter {
  private readonly fd: number;
  readonly kind: "pipe" | "socket" | "other";
  /** Lines that are not completely written yet, oldest first. */
  pending: Buffer[] = [];
  /** Total size of the pending lines. */
  private bytes = 0;
  /** Number of lines that were discarded. */
  dropped = 0;
  private busy = false;

  constructor(fd: number) {
    this.fd = fd;
    this.kind = descriptorKind(fd);
    if (this.kind === "pipe") {
      try {
        // Reopen the pipe, because O_NONBLOCK applies to the open file description, which the worker shares.
        this.fd = openSync(`/proc/self/fd/${fd}`, constants.O_WRONLY | constants.O_NONBLOCK);
      } catch {
        this.kind = "socket";
      }
    }
  }

  /** Whether a background thread is waiting for the reader. Node's normal exit would wait for that thread. */
  get hasBlockedWrite() {
    return this.kind === "socket" && this.busy;
  }

  /** @param line without the trailing newline */
  writeLine(line: string) {
    const bytes = Buffer.from(`${line}\n`);
    this.pending.push(bytes);
    this.bytes += bytes.length;
    // Never drop the first pending line, which may be partly written.
    while (this.bytes > MAX_PENDING_BYTES && this.pending.length > 2) {
      const [dropped] = this.pending.splice(1, 1);
      this.bytes -= dropped.length;
      this.dropped += 1;
    }
    this.flush();
  }

  private flush() {
    while (!this.busy && this.pending.length > 0) {
      if (this.kind === "socket") return this.writeInBackground();
      try {
        this.consumeBytes(writeSync(this.fd, this.pending[0]));
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code !== "EAGAIN") return this.discardPending();
        this.busy = true;
        setTimeout(() => {
          this.busy = false;
          this.flush();
        }, RETRY_MS).unref();
      }
    }
  }

  /** Writes from a background thread, one write at a time, because a socket cannot be reopened as non-blocking. */
  private writeInBackground() {
    this.busy = true;
    write(this.fd, this.pending[0], (error, size) => {
      this.busy = false;
      if (error && error.code !== "EAGAIN") return this.discardPending();
      this.consumeBytes(size ?? 0);
      if (error) setTimeout(() => this.flush(), RETRY_MS).unref();
      else this.flush();
    });
  }

  private consumeBytes(size: number) {
    this.bytes -= size;
    if (size === this.pending[0].length) this.pending.shift();
    else this.pending[0] = this.pending[0].subarray(size);
  }

  /** Drops all pending lines after a write error. Keeping the lease matters more than the log. */
  private discardPending() {
    this.dropped += this.pending.length;
    this.pending = [];
    this.bytes = 0;
  }
}
