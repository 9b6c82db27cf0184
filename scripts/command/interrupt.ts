/** Handles interrupt signals and closed output streams. */
import { setMaxListeners } from "node:events";
import { closeSync } from "node:fs";
import { isatty } from "node:tty";

const SIGNALS = ["SIGINT", "SIGTERM", "SIGHUP"] as const;

/**
 * Makes Ctrl-C, SIGTERM and SIGHUP abort a signal instead of ending the process, so that `work` can stop at a safe
 * point.
 * @param onInterrupt called once, at the first interrupt
 */
export async function withInterruptSignal<T>(
  work: (signal: AbortSignal) => Promise<T>,
  onInterrupt: () => void = () => undefined,
): Promise<T> {
  const stop = new AbortController();
  // Disable Node's listener leak warning: every concurrent request and child process listens to this AbortSignal.
  setMaxListeners(0, stop.signal);
  const interrupt = (): void => {
    if (stop.signal.aborted) return;
    stop.abort();
    onInterrupt();
  };
  // Use `on`, not `once`: a library that restores the terminal cursor exits the process if no other listener is left.
  for (const signal of SIGNALS) process.on(signal, interrupt);
  try {
    return await work(stop.signal);
  } finally {
    for (const signal of SIGNALS) process.removeListener(signal, interrupt);
  }
}

/**
 * Treats a closed pipe (EPIPE, as after `head`) or terminal (EIO) as Ctrl-C, so that a failed write cannot skip the
 * cleanup.
 */
export function interruptOnClosedOutput(): void {
  for (const stream of [process.stdout, process.stderr])
    stream.on("error", (error: NodeJS.ErrnoException) => {
      if (error.code !== "EPIPE" && error.code !== "EIO") throw error;
      process.emit("SIGINT");
    });
  // At exit, Node restores the terminal's settings, and aborts if the terminal has hung up. Closing the terminal's file
  // descriptors first makes Node skip them.
  const terminals = [0, 1, 2].filter((fd) => isatty(fd));
  process.once("exit", () => terminals.filter((fd) => !isatty(fd)).forEach((fd) => closeSync(fd)));
}
