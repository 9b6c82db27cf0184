/**
 * Validates a table's blocks of lines, on the main thread or, for large snapshots, on worker threads. Decompression
 * runs in Node's thread pool, and a single thread cannot scan and hash fast enough to keep up with it.
 */
import { availableParallelism } from "node:os";
import { join } from "node:path";
import { Worker } from "node:worker_threads";
import { ProblemError } from "../../../contracts/problem";
import { SOURCES } from "../../../environments/place";
import { LineChecker, type BlockResult, type CheckerTotals } from "./line-checker";
import type { Block } from "./lines";

export interface Checkers {
  /** Maximum number of blocks that may be pending at once. */
  readonly atOnce: number;
  /** Validates a block. Takes ownership of its buffer, and returns the buffer with the result. */
  check(block: Block): Promise<{ readonly result: BlockResult; readonly buffer: Buffer }>;
  /** Returns the digests and number counts accumulated since the previous call, and resets them. */
  totals(): Promise<readonly CheckerTotals[]>;
  close(): Promise<void>;
}

/** Below this data size, starting worker threads takes longer than the validation itself. */
const THREADS_FROM_BYTES = 48 * 1024 * 1024;
/**
 * More threads would not help: one thread decompresses a table, only about twice as fast as one thread validates it.
 */
const MOST_THREADS = 3;

/**
 * Creates a main-thread or multi-threaded checker, depending on the data size.
 * @param bytes uncompressed size of the data to validate
 */
export function checkersFor(bytes: number): Checkers {
  return bytes < THREADS_FROM_BYTES
    ? new OwnChecker()
    : new ThreadCheckers(Math.min(MOST_THREADS, Math.max(2, availableParallelism() - 1)));
}

export class OwnChecker implements Checkers {
  readonly atOnce = 1;
  private checker = new LineChecker();

  async check(block: Block): Promise<{ result: BlockResult; buffer: Buffer }> {
    return { result: this.checker.check(block), buffer: block.buffer };
  }
  async totals(): Promise<CheckerTotals[]> {
    const totals = this.checker.totals();
    this.checker = new LineChecker();
    return [totals];
  }
  async close(): Promise<void> {}
}

/** A worker thread's response: a block's result, or the accumulated totals if the request was null. */
export type ThreadAnswer =
  { readonly result: BlockResult; readonly buffer: ArrayBuffer } | { readonly totals: CheckerTotals };
export type ThreadQuestion = { readonly buffer: ArrayBuffer; readonly length: number } | null;

export class ThreadCheckers implements Checkers {
  readonly atOnce: number;
  private readonly threads: Thread[];
  private next = 0;

  constructor(threads: number) {
    const code = threadCode();
    this.threads = Array.from({ length: threads }, () => new Thread(code));
    this.atOnce = 2 * threads;
  }

  async check({ buffer, length }: Block): Promise<{ result: BlockResult; buffer: Buffer }> {
    const thread = this.threads[this.next++ % this.threads.length];
    const memory = buffer.buffer as ArrayBuffer;
    const answer = (await thread.ask({ buffer: memory, length }, [memory])) as Extract<
      ThreadAnswer,
      { result: unknown }
    >;
    return { result: answer.result, buffer: Buffer.from(answer.buffer) };
  }
  totals(): Promise<CheckerTotals[]> {
    return Promise.all(
      this.threads.map(
        async (thread) => ((await thread.ask(null, [])) as Extract<ThreadAnswer, { totals: unknown }>).totals,
      ),
    );
  }
  async close(): Promise<void> {
    await Promise.all(this.threads.map((thread) => thread.close()));
  }
}

/** A worker thread that validates blocks, and responds to requests in order. */
class Thread {
  private readonly worker: Worker;
  private readonly waiting: { resolve: (answer: ThreadAnswer) => void; reject: (error: Error) => void }[] = [];
  private dead: Error | undefined;

  constructor(code: string) {
    // A small young generation suffices, because the thread allocates few long-lived objects.
    this.worker = new Worker(code, {
      eval: true,
      resourceLimits: { maxYoungGenerationSizeMb: 8, maxOldGenerationSizeMb: 128 },
    });
    this.worker.on("message", (answer: ThreadAnswer) => this.waiting.shift()?.resolve(answer));
    const fail = (error: Error): void => {
      this.dead = error;
      for (const { reject } of this.waiting.splice(0)) reject(error);
    };
    this.worker.on("error", fail);
    this.worker.on("exit", () => fail(new ProblemError("thread-ended", {}, "a checking thread ended early")));
  }

  ask(question: ThreadQuestion, transfer: ArrayBuffer[]): Promise<ThreadAnswer> {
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

let compiled: string | undefined;

/**
 * Returns the worker thread's code, bundled on first use like every entry point (scripts/bundle.cjs). It is therefore
 * never stale, and needs no separate build output.
 */
function threadCode(): string {
  if (compiled === undefined) {
    // oxlint-disable-next-line typescript/no-require-imports -- loaded only where threads are used
    const { buildSync } = require("esbuild") as typeof import("esbuild");
    const { outputFiles } = buildSync({
      entryPoints: [join(SOURCES, "scripts/data/snapshot/checker-thread.ts")],
      bundle: true,
      platform: "node",
      format: "cjs",
      target: "node20",
      write: false,
      logLevel: "error",
    });
    compiled = outputFiles[0].text;
  }
  return compiled;
}
