/** How an operator's interrupt is taken. */
import { closeSync } from "node:fs";
import { isatty } from "node:tty";
import { Interrupted } from "./errors";

const SIGNALS = ["SIGINT", "SIGTERM", "SIGHUP"] as const;

/**
 * Does work that Ctrl-C, SIGTERM and a closed terminal ask for an end, instead of ending the process: it stops where that is safe.
 * @param work is given the signal, and says itself what came of it
 * @param onInterrupt is called at the first of them, to say so or to end more than heeds the signal
 */
export async function withInterruptSignal<T>(
  work: (signal: AbortSignal) => Promise<T>,
  onInterrupt: () => void = () => undefined,
): Promise<T> {
  const stop = new AbortController();
  const interrupt = (): void => {
    if (stop.signal.aborted) return;
    stop.abort();
    onInterrupt();
  };
  // Not `once`: a library that restores the cursor ends the process when it finds itself alone with the signal.
  for (const signal of SIGNALS) process.on(signal, interrupt);
  try {
    return await work(stop.signal);
  } finally {
    for (const signal of SIGNALS) process.removeListener(signal, interrupt);
  }
}

/**
 * Does work in steps, each of which is brought to its end before an interrupt ends the whole.
 * @param say is told that an interrupt was heard
 * @param goOn says how the rest is done later, in what the checkpoint throws
 * @param work calls its checkpoint between two steps, which throws {@link Interrupted} once an interrupt was heard
 */
export function uninterrupted<T>(
  say: (line: string) => void,
  goOn: string,
  work: (checkpoint: () => void) => Promise<T>,
): Promise<T> {
  return withInterruptSignal(
    (signal) =>
      work(() => {
        if (signal.aborted) throw new Interrupted(`interrupted between two steps; ${goOn}`);
      }),
    () => say("interrupted: the step that is under way is brought to its end"),
  );
}

/** Treats a closed pipe (EPIPE, as after `head`) or terminal (EIO) as Ctrl-C, so that a failed write cannot skip the cleanup. */
export function tolerateClosedOutput(): void {
  for (const stream of [process.stdout, process.stderr])
    stream.on("error", (error: NodeJS.ErrnoException) => {
      if (error.code !== "EPIPE" && error.code !== "EIO") throw error;
      process.emit("SIGINT");
    });
  // At exit Node restores the terminal's settings, and aborts if the terminal was closed. It skips closed descriptors.
  const terminals = [0, 1, 2].filter((fd) => isatty(fd));
  process.once("exit", () => terminals.filter((fd) => !isatty(fd)).forEach((fd) => closeSync(fd)));
}
