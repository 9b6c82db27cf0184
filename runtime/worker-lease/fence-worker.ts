/**
 * The fence's part in the worker's process. Bun loads it before the worker's own
 * code, which waits until the timer runs. A thread of its own reads the deadlines:
 * a renewal must reach the timer even while the worker is busy computing.
 */
import { fstatSync, readSync, writeSync } from "node:fs";
import { parentPort, Worker } from "node:worker_threads";
import { ARMED_MESSAGE, FENCE_VARIABLE, bunPreloadOption } from "./fence";

/** Names under which the C library is found: glibc's, which musl takes for its own as well; before glibc 2.34 timers were beside it. */
const [LIBC, LIBRT] = ["libc.so.6", "librt.so.1"];
/** Linux, <time.h>: counts suspends, and nobody can set it. */
const CLOCK_BOOTTIME = 7;
const TIMER_ABSTIME = 1;
const SIGKILL = 9;
/** Linux, <poll.h>. */
const POLLIN = 1;
/** Linux, <fcntl.h>: what the worker starts does not get the descriptor. */
const [F_SETFD, FD_CLOEXEC] = [2, 1];
/** Between two looks for a new deadline, in milliseconds: a fraction of the second between two renewals. A thread that waited in the kernel instead would hold up the worker's end. */
const POLL_INTERVAL_MS = 250;
/** Until there is the first one, for which the worker waits. */
const FIRST_POLL_INTERVAL_MS = 5;
/** Bytes of struct sigevent and, in it, where the signal's number is; SIGEV_SIGNAL is 0. */
const [SIGEVENT_SIZE, SIGEV_SIGNO] = [64, 8];
/** Room for more deadlines than ever wait. */
const READ_BUFFER_BYTES = 64 * 1024;

type FfiDeclarations<Name extends string> = Record<Name, { args: string[]; returns: string }>;
/** C functions loaded through FFI. Each function that the fence uses returns an `int`. */
type FfiFunctions<Name extends string> = Record<Name, (...args: (number | bigint | null)[]) => number>;

/** The part of the `bun:ffi` module that the fence uses. */
interface BunFfi {
  dlopen<Name extends string>(library: string, symbols: FfiDeclarations<Name>): { symbols: FfiFunctions<Name> };
  ptr(view: ArrayBufferView): number;
}

/**
 * In the worker's first thread: ends once the fence is armed.
 * @param descriptor value of the variable
 */
export async function armFence(program: string, descriptor: string) {
  const fd = Number(descriptor);
  // Some versions of Bun give the variable to programs that the worker starts, too. They need no fence: the lease program kills them.
  // A worker without the socket would be ended, since its fence never reports that it is armed.
  if (!isSocket(fd)) return;
  delete process.env[FENCE_VARIABLE];
  const options = (process.env.BUN_OPTIONS ?? "").replace(bunPreloadOption(program), "").trim();
  if (options) process.env.BUN_OPTIONS = options;
  else delete process.env.BUN_OPTIONS;
  // The thread's code is given here: the worker's own threads load this file, too, and must not read the deadlines.
  const thread = new Worker(`import(${JSON.stringify(program)}).then(({ watchDeadlines }) => watchDeadlines(${fd}))`, {
    eval: true,
  });
  await new Promise((armed, failed) => {
    thread
      .once("message", armed)
      .once("error", failed)
      .once("exit", () => failed(new Error("the lease program has closed the fence's channel")));
  });
  // The worker ends when it has nothing left to do, as without a fence.
  thread.unref();
}

/** In the fence's thread: goes on for as long as the lease program lives. */
export async function watchDeadlines(fd: number) {
  // By a name that no bundler follows: only Bun has it.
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
  /** struct itimerspec: no interval, then seconds and nanoseconds. */
  const timerSpec = new BigInt64Array(4);
  const setTimer = (ms: number) => {
    timerSpec[2] = BigInt(Math.floor(ms / 1000));
    timerSpec[3] = BigInt(ms % 1000) * 1_000_000n;
    if (timer_settime(timer[0], TIMER_ABSTIME, ptr(timerSpec), null) !== 0)
      throw new Error(`the kernel cannot set a timer to ${ms} ms since boot (timer_settime)`);
  };

  /** struct pollfd */
  const pollFd = new DataView(new ArrayBuffer(8));
  pollFd.setInt32(0, fd, true);
  pollFd.setInt16(4, POLLIN, true);
  const bytes = Buffer.alloc(READ_BUFFER_BYTES);
  let rest = "";
  let armed = false;
  const pollDeadlines = () => {
    const length = poll(ptr(pollFd), 1n, 0) > 0 ? readAvailable(fd, bytes) : undefined;
    // The lease program is gone: the kernel ends the worker with it, and at the last deadline at the latest.
    if (length === 0) return;
    const lines = length === undefined ? [] : (rest + bytes.toString("latin1", 0, length)).split("\n");
    if (length !== undefined) rest = lines.pop() ?? "";
    // Earlier lines are older deadlines.
    const last = lines.at(-1);
    if (last !== undefined) {
      setTimer(Number(last));
      if (!armed) {
        armed = true;
        writeSync(fd, `${ARMED_MESSAGE}\n`);
        parentPort?.postMessage(ARMED_MESSAGE);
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

/** @returns undefined when there is nothing yet */
function readAvailable(fd: number, into: Buffer): number | undefined {
  try {
    return readSync(fd, into);
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === "EAGAIN" || code === "EINTR") return undefined;
    // As if it were closed.
    if (code === "ECONNRESET") return 0;
    throw error;
  }
}
