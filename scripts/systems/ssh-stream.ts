/** Streams a script's output on one node into a command on another, through this machine and in constant memory. */
import { spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Transform } from "node:stream";
import { pipeline } from "node:stream/promises";
import { sh, shellCode } from "../../contracts/shell";
import {
  wrapWithSudo,
  buildSshArguments,
  SshFailure,
  classifySshFailure,
  type RunScriptOptions,
  type SshTarget,
} from "./ssh";
import { SshApprovalWatcher, type SshApprovalPrompt } from "./ssh-approval";
import { refuseInDryRun, currentWriteGuard } from "../command/write-guard";

/** Characters of stderr that are kept. */
const MAX_ERROR_LENGTH = 4_000;
/** Time that the receiving command gets to print its error after it has closed its input. */
const STDERR_GRACE_MS = 5_000;

interface StreamEndpoints {
  readonly from: SshTarget;
  /**
   * The sending script, whose standard output is streamed. It is passed on standard input, so it may contain secrets.
   */
  readonly script: string;
  readonly to: SshTarget;
  /**
   * The receiving `sh` command, which reads the stream from standard input. It shows in the process list, so it must
   * not contain secrets.
   */
  readonly command: string;
}

interface StreamOptions extends Pick<RunScriptOptions, "variables" | "signal" | "checkPrompt"> {
  /** Receives the number of bytes transferred since the previous call. */
  readonly onBytes?: (count: number) => void;
  /** The ssh executable. @default the system's ssh */
  readonly program?: string;
}

/**
 * Pipes the output of `script` on one node into `command` on another.
 * @returns the number of bytes transferred
 * @throws SshFailure of the side that failed first: the receiver if it closed the stream early, otherwise the sender
 */
export async function streamBetweenNodes(
  { from, script, to, command }: StreamEndpoints,
  { variables, signal, onBytes, checkPrompt, program = "ssh" }: StreamOptions = {},
): Promise<number> {
  refuseInDryRun(`stream from ${from.name} to ${to.name}`);
  await currentWriteGuard()?.check();
  if (signal?.aborted) throw new SshFailure("interrupted", `${from.name} was not contacted: interrupted`);
  const folder = await mkdtemp(join(tmpdir(), "gvfx-ssh-"));
  const started: ChildProcess[] = [];
  let graceTimer: NodeJS.Timeout | undefined;
  try {
    const knownHosts = join(folder, "known_hosts");
    await writeFile(knownHosts, `${from.name} ${from.hostKey}\n${to.name} ${to.hostKey}\n`, { mode: 0o600 });
    const options = variables ? { env: { ...variables } } : {};
    const sender = spawn(program, buildSshArguments(from, knownHosts), { stdio: ["pipe", "pipe", "pipe"], ...options });
    // The receiving command may exit before the stream ends, as tar does at an archive's end marker. Discard the rest
    // with cat, so that the sender can finish and report its own exit status.
    const receiver = spawn(
      program,
      buildSshArguments(to, knownHosts, wrapWithSudo(sh`( ${shellCode(command)} ) && cat >/dev/null`)),
      {
        stdio: ["pipe", "ignore", "pipe"],
        ...options,
      },
    );
    started.push(sender, receiver);
    let total = 0;
    const count = new Transform({
      transform(chunk: Buffer, _encoding, done) {
        total += chunk.length;
        onBytes?.(chunk.length);
        done(null, chunk);
      },
    });
    const [sent, received] = [waitForExit(from, sender, checkPrompt), waitForExit(to, receiver, checkPrompt)];
    sender.stdin.on("error", () => undefined).end(script);
    const piped = pipeline(sender.stdout, count, receiver.stdin, { signal }).then(
      () => undefined,
      (error: Error) => {
        // Stop the sender, which would otherwise block forever. Unless aborted, a broken pipe means that the receiver
        // failed, so give it time to print its error.
        sender.kill("SIGTERM");
        if (signal?.aborted) receiver.kill("SIGTERM");
        else graceTimer = setTimeout(() => receiver.kill("SIGTERM"), STDERR_GRACE_MS);
        return error;
      },
    );
    const [pipeError, sendError, receiveError] = await Promise.all([piped, sent, received]);
    if (signal?.aborted)
      throw new SshFailure("interrupted", `the stream from ${from.name} to ${to.name} was interrupted`);
    const failed =
      (pipeError ? [receiveError, sendError] : [sendError, receiveError]).find(
        (error) => error !== undefined && error.reason !== "interrupted",
      ) ??
      sendError ??
      receiveError;
    if (failed) throw failed;
    if (pipeError)
      throw new SshFailure("other", `the stream from ${from.name} to ${to.name} failed: ${pipeError.message}`);
    return total;
  } finally {
    clearTimeout(graceTimer);
    for (const child of started) child.kill("SIGTERM");
    await rm(folder, { recursive: true, force: true });
  }
}

/**
 * Waits for an ssh process to exit. Returns undefined on success, or its failure, whose reason is "interrupted" if this
 * process killed it.
 */
async function waitForExit(
  target: SshTarget,
  child: ChildProcess,
  prompt: SshApprovalPrompt | undefined,
): Promise<SshFailure | undefined> {
  let stderr = "";
  const check = new SshApprovalWatcher(target.name, () => child.kill("SIGTERM"), prompt);
  child.stderr!.setEncoding("utf8").on("data", (chunk: string) => {
    check.read(chunk);
    stderr = (stderr + chunk).slice(-MAX_ERROR_LENGTH);
  });
  try {
    const [status, killed] = (await once(child, "close")) as [number | null, string | null];
    if (status === 0) return undefined;
    if (check.failure && (killed || status === 255)) return new SshFailure("approval", check.failure);
    return killed === "SIGTERM"
      ? new SshFailure("interrupted", `${target.name} was stopped`)
      : classifySshFailure(target, status, stderr);
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    return new SshFailure(
      code === "ENOENT" ? "no-ssh" : "other",
      code === "ENOENT" ? "ssh is not installed on this machine" : message,
    );
  }
}
