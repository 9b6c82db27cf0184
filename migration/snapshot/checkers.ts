/**
 * Validates a table's blocks of lines, on the main thread or, for large snapshots, on worker threads. Decompression
 * runs in Node's thread pool, and a single thread cannot scan and hash fast enough to keep up with it.
 */
import { availableParallelism } from "node:os";
import { join } from "node:path";
import { Worker } from "node:worker_threads";
import { ProblemError } from "../../contracts/problem";
import { SOURCE_ROOT } from "../../environments/source-root";
import { DocumentLineChecker, type LineBlockResult, type LineCheckerTotals } from "./line-checker";
import type { LineBlock } from "./lines";

export interface LineBlockChecker {
  /** Maximum number of blocks that may be pending at once. */
  readonly maxPendingBlocks: number;
  /** Validates a block. Takes ownership of its buffer, and returns the buffer with the result. */
  check(block: LineBlock): Promise<{ readonly result: LineBlockResult; readonly buffer: Buffer }>;
  /** Returns the document digests and the int64 and float counts since the previous call, and resets them. */
  totals(): Promise<readonly LineCheckerTotals[]>;
  close(): Promise<void>;
}

/** Below this data size, starting worker threads takes longer than the validation itself. */
const MIN_BYTES_FOR_THREADS = 48 * 1024 * 1024;
/**
 * Maximum number of validation threads. More would be idle: a single thread decompresses each table, only about twice
 * as fast as one thread validates it.
 */
const MAX_THREADS = 3;

/**
 * Creates a main-thread or multi-threaded checker, depending on the data size.
 * @param bytes uncompressed size of the data to validate
 */
export function createLineBlockChecker(bytes: number): LineBlockChecker {
  return bytes < MIN_BYTES_FOR_THREADS
    ? new MainThreadLineBlockChecker()
    : new ThreadPoolLineBlockChecker(Math.min(MAX_THREADS, Math.max(2, availableParallelism() - 1)));
}

export class MainThreadLineBlockChecker implements LineBlockChecker {
  readonly maxPendingBlocks = 1;
  private checker = new DocumentLineChecker();

  async check(block: LineBlock): Promise<{ result: LineBlockResult; buffer: Buffer }> {
    return { result: this.checker.check(block), buffer: block.buffer };
  }
  async totals(): Promise<LineCheckerTotals[]> {
    const totals = this.checker.totals();
    this.checker = new DocumentLineChecker();
    return [totals];
  }
  async close(): Promise<void> {}
}

/** A worker thread's response: a block's result, or the accumulated totals if the request was null. */
export type ValidationThreadResponse =
  { readonly result: LineBlockResult; readonly buffer: ArrayBuffer } | { readonly totals: LineCheckerTotals };
export type ValidationThreadRequest = { readonly buffer: ArrayBuffer; readonly length: number } | null;

export class ThreadPoolLineBlockChecker implements LineBlockChecker {
  readonly maxPendingBlocks: number;
  private readonly threads: CheckerThread[];
  private next = 0;

  constructor(threads: number) {
    const code = bundleThreadCode();
    this.threads = Array.from({ length: threads }, () => new CheckerThread(code));
    this.maxPendingBlocks = 2 * threads;
  }

  async check({ buffer, length }: LineBlock): Promise<{ result: LineBlockResult; buffer: Buffer }> {
    const thread = this.threads[this.next++ % this.threads.length];
    const memory = buffer.buffer as ArrayBuffer;
    const answer = (await thread.request({ buffer: memory, length }, [memory])) as Extract<
      ValidationThreadResponse,
      { result: unknown }
    >;
    return { result: answer.result, buffer: Buffer.from(answer.buffer) };
  }
  totals(): Promise<LineCheckerTotals[]> {
    return Promise.all(
      this.threads.map(
        async (thread) =>
          ((await thread.request(null, [])) as Extract<ValidationThreadResponse, { totals: unknown }>).totals,
      ),
    );
  }
  async close(): Promise<void> {
    await Promise.all(this.threads.map((thread) => thread.close()));
  }
}

/** A worker thread that validates blocks, and responds to requests in order. */
class CheckerThread {
  private readonly worker: Worker;
  private readonly waiting: { resolve: (answer: ValidationThreadResponse) => void; reject: (error: Error) => void }[] =
    [];
  private dead: Error | undefined;

  constructor(code: string) {
    // Limit the worker's V8 heap to save memory: validation keeps few objects alive.
    this.worker = new Worker(code, {
      eval: true,
      resourceLimits: { maxYoungGenerationSizeMb: 8, maxOldGenerationSizeMb: 128 },
    });
    this.worker.on("message", (answer: ValidationThreadResponse) => this.waiting.shift()?.resolve(answer));
    const fail = (error: Error): void => {
      this.dead = error;
      for (const { reject } of this.waiting.splice(0)) reject(error);
    };
    this.worker.on("error", fail);
    this.worker.on("exit", () => fail(new ProblemError("thread-ended", {}, "a validation thread exited early")));
  }

  request(question: ValidationThreadRequest, transfer: ArrayBuffer[]): Promise<ValidationThreadResponse> {
    if (this.dead) return Promise.reject(this.dead);
    return new Promise((resolve, reject) => {
      this.waiting.push({ resolve, reject });
      this.worker.postMessage(question, transfer);
    });
  }

  async close(): Promise<void> {
    await this.worker.terminate();
  }
}

let cachedThreadCode: string | undefined;

/**
 * Returns the worker thread's code, which esbuild bundles from the sources on first use. The code is therefore never
 * stale, and needs no build step.
 */
function bundleThreadCode(): string {
  if (cachedThreadCode === undefined) {
    // oxlint-disable-next-line typescript/no-require-imports -- loaded only where threads are used
    const { buildSync } = require("esbuild") as typeof import("esbuild");
    const { outputFiles } = buildSync({
      entryPoints: [join(SOURCE_ROOT, "migration/snapshot/checker-thread.ts")],
      bundle: true,
      platform: "node",
      format: "cjs",
      target: "node20",
      write: false,
      logLevel: "error",
    });
    cachedThreadCode = outputFiles[0].text;
  }
  return cachedThreadCode;
}
