/** Runs the bundled lease program as production does, with workers that record timestamps (ticks) while they run. */
import { spawn, type ChildProcess } from "node:child_process";
import { chmodSync, existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { bundleFile } from "../../../../constructs/jobs/runtime-bundle.cjs";
import type { LeaseSettings, LeaseTimingSettings } from "../../../../runtime/worker-lease/settings-types";
import { replaceOnce } from "../../support/planted-defects";
import type { Endpoint } from "./consul-double";
import { settingsWith } from "./program";
import { createWait } from "../../../support/wait";

export const BUNDLE = bundleFile(join(__dirname, "../..", "..", ".."), "worker-lease");
/** Factor by which the lease program's durations and the Consul double run faster than in production. */
export const SPEED = 4;
/**
 * Production's durations, shortened for tests: a session expires 5 s after its last renewal, and its lock-delay is 3 s.
 * The TTL and lock-delay keep their production values here, because the Consul double divides them by SPEED.
 */
export const FAST_TIMING: LeaseTimingSettings = {
  ttlMs: 10_000,
  lockDelayMs: 12_000,
  renewEveryMs: 250,
  requestTimeoutMs: 1_000,
  terminateAfterMs: 2_000,
  killAfterMs: 2_250,
  stopGraceMs: 2_000,
};

export interface LogLine {
  readonly at: string;
  readonly level: string;
  readonly event: string;
  readonly message: string;
  readonly [field: string]: unknown;
}
export interface WorkerRun {
  readonly name: string;
  readonly run: string;
  readonly first: number;
  readonly last: number;
}

export interface WrapperOptions {
  readonly runtime: string;
  readonly endpoints: readonly Pick<Endpoint, "url">[];
  /** The name that the worker writes in its ticks. @default "a" */
  readonly name?: string;
  /** The worker's command. @default a script that writes ticks, and exits with 7 on SIGTERM */
  readonly command?: readonly string[];
  readonly settings?: Partial<LeaseSettings>;
  /** Transforms the bundle's text before it runs. @default no change */
  readonly program?: (text: string) => string;
  /** Command prefix before the runtime, for a namespace or an init. @default none */
  readonly under?: readonly string[];
  /** File descriptor for the lease program's stdout. @default a socket that the test reads */
  readonly stdout?: number;
}

/** One test's lease programs, and a temporary directory with their settings, token, worker scripts and ticks. */
export class Testbed {
  readonly path = mkdtempSync(join(tmpdir(), "gvfx-lease-"));
  readonly tokenFile = join(this.path, "token");
  private readonly wrappers: Wrapper[] = [];

  constructor() {
    chmodSync(this.path, 0o755);
    this.writeToken("token-of-the-test");
  }

  writeToken(text: string): void {
    writeFileSync(this.tokenFile, text);
  }

  /**
   * Returns the command of a shell worker that runs `before` once, then writes a tick and runs `body` about every 20
   * ms.
   */
  worker(body = "", before = ""): string[] {
    const file = join(this.path, `worker-${readdirSync(this.path).length}`);
    writeFileSync(
      file,
      `#!/bin/sh\ntrap 'exit 7' TERM\n${before}\nread -r run </proc/sys/kernel/random/uuid\nwhile :; ` +
        `do read -r now idle </proc/uptime; echo "$NAME $run $now" >>${join(this.path, "ticks")}; ${body}\n` +
        "sleep 0.02; done\n",
    );
    chmodSync(file, 0o755);
    return ["sh", file];
  }

  wrapper(options: WrapperOptions): Wrapper {
    const wrapper = new Wrapper(this, options);
    this.wrappers.push(wrapper);
    return wrapper;
  }

  /** Returns each worker's first and last tick, in milliseconds since boot, in start order. */
  runs(): WorkerRun[] {
    const file = join(this.path, "ticks");
    const runs = new Map<string, WorkerRun>();
    // A worker creates the file before it writes to it, and may be in the middle of a line.
    const completeLines = existsSync(file) ? readFileSync(file, "utf8").split("\n").slice(0, -1) : [];
    for (const line of completeLines) {
      const [name, run, seconds] = line.split(" ");
      const at = Number(seconds) * 1000;
      runs.set(run, { name, run, first: runs.get(run)?.first ?? at, last: at });
    }
    return [...runs.values()].sort((a, b) => a.first - b.first);
  }

  /** Returns the workers' names in start order. Throws if two workers overlapped by 10 ms or more. */
  assertSequentialRuns(): string[] {
    const runs = this.runs();
    runs.forEach((run, i) => {
      for (const later of runs.slice(i + 1))
        if (later.first < run.last)
          throw new Error(`two workers at once for ${run.last - later.first} ms: ${JSON.stringify([run, later])}`);
    });
    return runs.map(({ name }) => name);
  }

  async end(): Promise<void> {
    await Promise.all(this.wrappers.map((wrapper) => wrapper.kill()));
    rmSync(this.path, { recursive: true, force: true });
  }
}

export class Wrapper {
  readonly lines: LogLine[] = [];
  output = "";
  readonly ended: Promise<number | null>;
  readonly process: ChildProcess;

  constructor(
    testbed: Testbed,
    {
      runtime,
      endpoints,
      name = "a",
      command = testbed.worker(),
      settings = {},
      program,
      under = [],
      stdout,
    }: WrapperOptions,
  ) {
    const file = join(testbed.path, `settings-${readdirSync(testbed.path).length}.json`);
    const urls = endpoints.map(({ url }) => url);
    writeFileSync(
      file,
      JSON.stringify(
        settingsWith({
          agents: urls.slice(0, 1),
          servers: urls.slice(1),
          tokenFile: testbed.tokenFile,
          address: "127.0.0.1",
          timing: FAST_TIMING,
          ...settings,
        }),
      ),
    );
    let bundle = BUNDLE;
    if (program) writeFileSync((bundle = file.replace(".json", ".mjs")), program(readFileSync(BUNDLE, "utf8")));
    const [first, ...more] = [...under, runtime, bundle, file, "--", ...command];
    this.process = spawn(first, more, {
      stdio: ["ignore", stdout ?? "pipe", "pipe"],
      env: { PATH: process.env.PATH, NAME: name, CONSUL_HTTP_TOKEN: "token-of-the-environment" },
    });
    let rest = "";
    this.process.stdout?.on("data", (chunk: Buffer) => {
      this.output += chunk.toString();
      const lines = (rest + chunk.toString()).split("\n");
      rest = lines.pop() ?? "";
      for (const line of lines) if (line.startsWith('{"at":')) this.lines.push(JSON.parse(line) as LogLine);
    });
    this.process.stderr?.on("data", (chunk: Buffer) => (this.output += chunk.toString()));
    this.ended = new Promise((resolve) => this.process.once("exit", (code) => resolve(code)));
  }

  get pid(): number {
    return this.process.pid as number;
  }

  phases(): string[] {
    return this.lines.filter(({ event, from, to }) => event === "phase" && from !== to).map(({ to }) => String(to));
  }

  /** Waits until the lease program has entered `phase` the given number of times. */
  async waitForPhase(phase: string, times = 1): Promise<void> {
    await until(
      () => this.phases().filter((to) => to === phase).length >= times,
      () => `${phase}, ${times} times; it said\n${this.output}`,
    );
  }

  line(event: string): LogLine | undefined {
    return this.lines.find((line) => line.event === event);
  }

  async get(path: string): Promise<{ status: number; text: string }> {
    await until(
      () => this.line("started") !== undefined,
      () => `its port; it said\n${this.output}`,
    );
    const answer = await fetch(`http://127.0.0.1:${String(this.line("started")?.port)}${path}`);
    return { status: answer.status, text: await answer.text() };
  }

  /** Returns the PIDs of the spawned process and all of its descendants, parents first. */
  processTree(): number[] {
    const parents = readdirSync("/proc")
      .filter((name) => /^\d+$/.test(name))
      .flatMap((name) => {
        try {
          return [
            [
              Number(name),
              Number(
                readFileSync(`/proc/${name}/stat`, "utf8")
                  .replace(/^.*\) /s, "")
                  .split(" ")[1],
              ),
            ] as const,
          ];
        } catch {
          return [];
        }
      });
    const found = [this.pid];
    for (const one of found) for (const [pid, parent] of parents) if (parent === one) found.push(pid);
    return found;
  }

  /** Returns the PID of the lease program itself, skipping any command prefix that launches it. */
  program(): number {
    const below = this.processTree().find((pid) =>
      /(^|\/)(node|bun)$/.test(readFileSync(`/proc/${pid}/cmdline`, "utf8").split("\0")[0]),
    );
    if (below === undefined) throw new Error(`no program below PID ${this.pid}; it said\n${this.output}`);
    return below;
  }

  signal(name: NodeJS.Signals): this {
    this.process.kill(name);
    return this;
  }

  async kill(): Promise<void> {
    if (this.process.exitCode === null && this.process.signalCode === null) signalAll(this.processTree(), "SIGKILL");
    await this.ended;
  }
}

/** Signals the processes in the given order, and skips any that have already exited. */
export function signalAll(pids: readonly number[], name: NodeJS.Signals): void {
  for (const pid of pids) {
    try {
      process.kill(pid, name);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "ESRCH") throw error;
    }
  }
}

/**
 * Returns a function that plants a defect in the bundle. `text` must occur exactly once, so a stale defect fails its
 * test.
 */
export function plantDefect(text: string, by: string): (program: string) => string {
  return (program) => replaceOnce(program, { text, by }, "the program");
}

export const until = createWait({ ms: 30_000, everyMs: 10 });

/** Returns the milliseconds since boot, on the same clock as the workers' ticks. */
export const readUptimeMs = () => Number(readFileSync("/proc/uptime", "utf8").split(" ")[0]) * 1000;
