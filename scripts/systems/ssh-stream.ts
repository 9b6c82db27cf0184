/** Streams what a script on one node writes into a program on another, through this machine and with flat memory. */
import { spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Transform } from "node:stream";
import { pipeline } from "node:stream/promises";
import { asRoot, sshArguments, SshFailure, sshFailure, type ScriptRun, type SshTarget } from "./ssh";
import { SshCheck, type CheckPrompt } from "./ssh-check";

/** Characters of stderr that are kept. */
const MAX_ERROR_LENGTH = 4_000;
/** How long a receiver that closed its input may still write to stderr. */
const STDERR_GRACE_MS = 5_000;

export interface StreamEnds {
  readonly from: SshTarget;
  /** Comes by standard input, so it may hold secrets; what it writes to standard output is streamed. */
  readonly script: string;
  readonly to: SshTarget;
  /** For `sh`; reads the stream from standard input. It is seen in the node's list of processes: no secret may be in it. */
  readonly command: string;
}

export interface StreamOptions extends Pick<ScriptRun, "variables" | "signal" | "checkPrompt"> {
  /** Bytes that went through since the last call. */
  readonly onBytes?: (count: number) => void;
  /** Program that stands for ssh. @default the system's ssh */
  readonly program?: string;
}

/**
 * @returns how many bytes went through
 * @throws SshFailure of the end that failed first: the receiving one when it closed the stream on the sender, else the sending one
 */
export async function streamBetween(
  { from, script, to, command }: StreamEnds,
  { variables, signal, onBytes, checkPrompt, program = "ssh" }: StreamOptions = {},
): Promise<number> {
  if (signal?.aborted) throw new SshFailure("interrupted", `${from.name} was not contacted: interrupted`);
  const folder = await mkdtemp(join(tmpdir(), "gvfx-ssh-"));
  const started: ChildProcess[] = [];
  let lastWords: NodeJS.Timeout | undefined;
  try {
    const knownHosts = join(folder, "known_hosts");
    await writeFile(knownHosts, `${from.name} ${from.hostKey}\n${to.name} ${to.hostKey}\n`, { mode: 0o600 });
    const options = variables ? { env: { ...variables } } : {};
    const sender = spawn(program, sshArguments(from, knownHosts), { stdio: ["pipe", "pipe", "pipe"], ...options });
    // tar exits at the archive's end marker. Reading on to EOF lets the sender finish, and report its own status.
    const receiver = spawn(program, sshArguments(to, knownHosts, asRoot(`( ${command} ) && cat >/dev/null`)), {
      stdio: ["pipe", "ignore", "pipe"],
      ...options,
    });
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
        // The end that is left would wait for the other one for ever. Only a receiver breaks the stream off: it has failed, and says why.
        sender.kill("SIGTERM");
        if (signal?.aborted) receiver.kill("SIGTERM");
        else lastWords = setTimeout(() => receiver.kill("SIGTERM"), STDERR_GRACE_MS);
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
    clearTimeout(lastWords);
    for (const child of started) child.kill("SIGTERM");
    await rm(folder, { recursive: true, force: true });
  }
}

/** Undefined on success; "interrupted" when this process killed the program. */
async function waitForExit(
  target: SshTarget,
  child: ChildProcess,
  prompt: CheckPrompt | undefined,
): Promise<SshFailure | undefined> {
  let stderr = "";
  const check = new SshCheck(target.name, () => child.kill("SIGTERM"), prompt);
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
      : sshFailure(target, status, stderr);
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    return new SshFailure(
      code === "ENOENT" ? "no-ssh" : "other",
      code === "ENOENT" ? "ssh is not installed on this machine" : message,
    );
  }
}
