/** Runs a program and keeps its output. When it fails, the error shows the last lines. */
import { spawn } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { basename, dirname } from "node:path";
import { createInterface } from "node:readline";
import { runGuardedWrite, combineWithClaimRevokedSignal } from "../command/write-guard";

export interface RunOptions {
  readonly cwd?: string;
  /** Environment variables to add to the inherited ones; undefined unsets a variable. */
  readonly env?: Readonly<Record<string, string | undefined>>;
  /** Log file for all output; truncated first. Output that cannot be written is left out. @default none */
  readonly log?: string;
  /** Receives each output line as it arrives. */
  readonly onLine?: (line: string) => void;
  /** Exit statuses that count as success. @default [0] */
  readonly accept?: readonly number[];
  /** Written to standard input. @default none */
  readonly input?: string;
  /** Runs the program in a separate process group, so that Ctrl-C does not reach it. @default false */
  readonly ownGroup?: boolean;
  /** Sends the program SIGINT when aborted; its exit is still awaited. @default none */
  readonly signal?: AbortSignal;
}

export interface RunResult {
  readonly status: number;
  /** Standard output. */
  readonly output: string;
}

/** Thrown when a program's exit status is not among those that the caller accepts. */
export class RunFailed extends Error {
  /** @param shown the output lines to include in the error message; by default the program's last lines */
  constructor(
    readonly command: string,
    readonly status: number | string,
    readonly transcript: string,
    readonly log?: string,
    shown: readonly string[] = transcript.trimEnd().split("\n").slice(-25),
  ) {
    const quoted = shown.map((line) => `  ${line}`).join("\n");
    super(`${command} failed (${status}):\n${quoted}${log ? `\nFull output: ${log}` : ""}`);
    this.name = "RunFailed";
  }
}

/**
 * Runs a program, and returns its exit status and standard output.
 * @throws RunFailed when the status is not one of `accept`
 * @throws Error when the program is not installed
 */
export function run(program: string, args: readonly string[], options: RunOptions = {}): Promise<RunResult> {
  return runGuardedWrite(
    () => runProgram(program, args, { ...options, signal: combineWithClaimRevokedSignal(options.signal) }),
    `run ${basename(program)}`,
  );
}

async function runProgram(program: string, args: readonly string[], options: RunOptions): Promise<RunResult> {
  const { accept = [0], log, onLine } = options;
  const writeLog = (text: string, flag: "w" | "a"): void => {
    if (!log) return;
    try {
      if (flag === "w") mkdirSync(dirname(log), { recursive: true });
      writeFileSync(log, text, { flag, mode: 0o600 });
    } catch {
      // A full disk must not end this process, because the program would die with its pipes.
    }
  };
  writeLog("", "w");
  const env = { ...process.env, ...options.env };
  const child = spawn(program, [...args], {
    cwd: options.cwd,
    env,
    stdio: [options.input === undefined ? "ignore" : "pipe", "pipe", "pipe"],
    detached: options.ownGroup,
  });
  const stop = (): void => void child.kill("SIGINT");
  options.signal?.addEventListener("abort", stop, { once: true });
  let output = "";
  let transcript = "";
  for (const stream of [child.stdout!, child.stderr!]) {
    stream.setEncoding("utf8");
    stream.on("data", (text: string) => {
      if (stream === child.stdout) output += text;
      transcript += text;
      writeLog(text, "a");
    });
    // A chunk may end in the middle of a line.
    if (onLine) createInterface({ input: stream }).on("line", (line) => line.trim() && onLine(line.trim()));
  }
  // Ignore write errors: the program may exit without reading its input, and its exit status reports any failure.
  if (options.input !== undefined) child.stdin!.on("error", () => undefined).end(options.input);
  const status = await new Promise<number | string>((done, failed) => {
    child.once("error", (error: Error & { code?: string }) =>
      failed(
        error.code === "ENOENT"
          ? new Error(`${program} is not installed, or not on PATH: nothing was done; install it and try again`)
          : error,
      ),
    );
    child.once("close", (code, signal) => done(code ?? signal ?? "ended"));
  }).finally(() => options.signal?.removeEventListener("abort", stop));
  if (typeof status !== "number" || !accept.includes(status))
    throw new RunFailed([program, ...args].slice(0, 6).join(" "), status, transcript, log);
  return { status, output };
}
