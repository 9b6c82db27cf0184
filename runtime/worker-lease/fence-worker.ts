/**
 * The part of the fence (see fence.ts) that runs in the worker's process. Bun preloads it, and the worker's code starts
 * only once the kill timer is set. A separate thread reads the deadlines, so that a renewal reaches the timer even
 * while the worker's main thread is busy.
 */
import { fstatSync, readSync, writeSync } from "node:fs";
import { parentPort, Worker } from "node:worker_threads";
import { FENCE_ARMED_MESSAGE, KILL_TIMER_FENCE_FD_ENV_VARIABLE, bunPreloadOption } from "./fence";

/** glibc's library names; musl also accepts the first. Before glibc 2.34, the timer functions were in librt. */
const [LIBC, LIBRT] = ["libc.so.6", "librt.so.1"];
/** From Linux's <time.h>: a clock that counts suspends and cannot be set. */
const CLOCK_BOOTTIME = 7;
const TIMER_ABSTIME = 1;
const SIGKILL = 9;
/** poll() event flag for "data is available to read", from Linux's <poll.h>. */
const POLLIN = 1;
/** From Linux's <fcntl.h>. Close-on-exec keeps the worker's children from inheriting the descriptor. */
const [F_SETFD, FD_CLOEXEC] = [2, 1];
/**
 * Interval between checks for a new deadline, a fraction of the 1 s between renewals. The thread polls, because a
 * blocking read would delay the worker's exit.
 */
const POLL_INTERVAL_MS = 250;
/** Shorter polling interval until the first deadline arrives, because the worker's start waits for it. */
const FIRST_POLL_INTERVAL_MS = 5;
/** Size of struct sigevent in bytes, and the offset of its signal number. SIGEV_SIGNAL is 0, so it need not be set. */
const [SIGEVENT_SIZE, SIGEV_SIGNO] = [64, 8];
/** Size of the buffer for reading kill deadlines from the lease program. Large enough for all queued deadlines. */
const READ_BUFFER_BYTES = 64 * 1024;

type FfiDeclarations<Name extends string> = Record<Name, { args: string[]; returns: string }>;
/** C functions loaded through FFI. Each function that the kill timer uses returns an `int`. */
type FfiFunctions<Name extends string> = Record<Name, (...args: (number | bigint | null)[]) => number>;

/** The part of the `bun:ffi` module that the kill timer uses. */
interface BunFfi {
  dlopen<Name extends string>(library: string, symbols: FfiDeclarations<Name>): { symbols: FfiFunctions<Name> };
  ptr(view: ArrayBufferView): number;
}

/**
 * Starts the fence's thread from the worker's main thread, and resolves once the kill timer is set.
 * @param program path of the lease program's bundle
 * @param descriptor number of the deadline channel's file descriptor, from KILL_TIMER_FENCE_FD_ENV_VARIABLE
 */
export async function armKillTimerFence(program: string, descriptor: string) {
  const fd = Number(descriptor);
  // Do not set the kill timer in a process that lacks the socket for deadlines. Such a process is normally a child of
  // the worker that inherited KILL_TIMER_FENCE_FD_ENV_VARIABLE (in some Bun versions), and the lease program kills it anyway. If the
  // worker itself lacks the socket, it never confirms its kill timer, so the lease program kills it.
  if (!isSocket(fd)) return;
  delete process.env[KILL_TIMER_FENCE_FD_ENV_VARIABLE];
  const options = (process.env.BUN_OPTIONS ?? "").replace(bunPreloadOption(program), "").trim();
  if (options) process.env.BUN_OPTIONS = options;
  else delete process.env.BUN_OPTIONS;
  // Start the fence's thread with inline code that calls `watchDeadlines`. Loading this file must not call it, because
  // the worker's own threads also load the file.
  const thread = new Worker(`import(${JSON.stringify(program)}).then(({ watchDeadlines }) => watchDeadlines(${fd}))`, {
    eval: true,
  });
  await new Promise((armed, failed) => {
    thread
      .once("message", armed)
      .once("error", failed)
      .once("exit", () =>
        failed(new Error("the lease program has closed the channel that sets the worker's kill timer")),
      );
  });
  // The thread that updates the kill timer must not keep an otherwise finished worker alive.
  thread.unref();
}

/**
 * Runs in the fence's thread: sets a kernel SIGKILL timer to each deadline from `fd`, until the lease program exits.
 */
export async function watchDeadlines(fd: number) {
  // The module name is a variable so that bundlers do not try to resolve it. Only Bun has this module.
  const name = "bun:ffi";
  const { dlopen, ptr }: BunFfi = await import(name);
  const timers = {
    timer_create: { args: ["i32", "ptr", "ptr"], returns: "i32" },
    timer_settime: { args: ["u64", "i32", "ptr", "ptr"], returns: "i32" },
  };
  const { poll, fcntl } = dlopen(LIBC, {
    poll: { args: ["ptr", "u64", "i32"], returns: "i32" },
    fcntl: { args: ["i32", "i32", "i32"], returns: "i32" },
  }).symbols;
  const { timer_create, timer_settime } = loadTimerFunctions(dlopen, timers);

  if (fcntl(fd, F_SETFD, FD_CLOEXEC) !== 0) throw new Error(`descriptor ${fd} cannot be set to close on exec (fcntl)`);
  const event = new DataView(new ArrayBuffer(SIGEVENT_SIZE));
  event.setInt32(SIGEV_SIGNO, SIGKILL, true);
  const timer = new BigUint64Array(1);
  if (timer_create(CLOCK_BOOTTIME, ptr(event), ptr(timer)) !== 0)
    throw new Error("the kernel cannot create a timer (timer_create): check the limit on pending signals, ulimit -i");
  /** struct itimerspec: a zero interval, followed by the expiry's seconds and nanoseconds. */
  const timerSpec = new BigInt64Array(4);
  const setTimer = (ms: number) => {
    timerSpec[2] = BigInt(Math.floor(ms / 1000));
    timerSpec[3] = BigInt(ms % 1000) * 1_000_000n;
    if (timer_settime(timer[0], TIMER_ABSTIME, ptr(timerSpec), null) !== 0)
      throw new Error(`the kernel cannot set a timer to ${ms} ms since boot (timer_settime)`);
  };

  /** The `struct pollfd` argument with which poll() checks for a new deadline. */
  const pollFd = new DataView(new ArrayBuffer(8));
  pollFd.setInt32(0, fd, true);
  pollFd.setInt16(4, POLLIN, true);
  const bytes = Buffer.alloc(READ_BUFFER_BYTES);
  let rest = "";
  let armed = false;
  const pollDeadlines = () => {
    const length = poll(ptr(pollFd), 1n, 0) > 0 ? readAvailable(fd, bytes) : undefined;
    // EOF: the lease program has exited. The kernel then kills the worker too, at the latest when the kill timer
    // expires.
    if (length === 0) return;
    const lines = length === undefined ? [] : (rest + bytes.toString("latin1", 0, length)).split("\n");
    if (length !== undefined) rest = lines.pop() ?? "";
    // Only the last line matters, because it supersedes the earlier deadlines.
    const last = lines.at(-1);
    if (last !== undefined) {
      setTimer(Number(last));
      if (!armed) {
        armed = true;
        writeSync(fd, `${FENCE_ARMED_MESSAGE}\n`);
        parentPort?.postMessage(FENCE_ARMED_MESSAGE);
      }
    }
    setTimeout(pollDeadlines, armed ? POLL_INTERVAL_MS : FIRST_POLL_INTERVAL_MS);
  };
  pollDeadlines();
}

function loadTimerFunctions<Name extends string>(
  dlopen: BunFfi["dlopen"],
  symbols: FfiDeclarations<Name>,
): FfiFunctions<Name> {
  try {
    return dlopen(LIBC, symbols).symbols;
  } catch {
    return dlopen(LIBRT, symbols).symbols;
  }
}

function isSocket(fd: number) {
  try {
    return fstatSync(fd).isSocket();
  } catch {
    return false;
  }
}

/** Reads from `fd`, and returns the byte count: 0 at EOF, or undefined if no data is available yet. */
function readAvailable(fd: number, into: Buffer): number | undefined {
  try {
    return readSync(fd, into);
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === "EAGAIN" || code === "EINTR") return undefined;
    // Treat a reset connection as EOF.
    if (code === "ECONNRESET") return 0;
    throw error;
  }
}
