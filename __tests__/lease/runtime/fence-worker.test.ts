/** The fence in the worker's process, with doubles of libc, the channel and the thread. The program tests use Bun. */
import { EventEmitter } from "node:events";
import fs from "node:fs";
import { register } from "node:module";
import threads from "node:worker_threads";
import { install, type Clock } from "@sinonjs/fake-timers";
import { armKillTimerFence, watchDeadlines } from "../../../runtime/worker-lease/fence-worker";
import { replace } from "../../support/replace-export";

const CHANNEL = 9_999;
const PROGRAM = "/local/worker-lease.mjs";

/** Replaces a function of node:fs for the channel's descriptor. */
function intercept(name: "fstatSync" | "readSync" | "writeSync", answer: (argument: never) => unknown): void {
  const original = fs[name] as (...args: unknown[]) => unknown;
  replace(fs, name, (fd: number, ...rest: never[]) => (fd === CHANNEL ? answer(rest[0]) : original(fd, ...rest)));
}

describe("the worker's main thread", () => {
  function arm(env: Record<string, string>, isSocket = () => true) {
    const started: { code: string; options: object; thread: EventEmitter & { unref: jest.Mock } }[] = [];
    replace(process, "env", env);
    intercept("fstatSync", () => ({ isSocket }));
    replace(threads, "Worker", function (code: string, options: object) {
      started.push({ code, options, thread: Object.assign(new EventEmitter(), { unref: jest.fn() }) });
      return started[0].thread;
    });
    return { started, armed: armKillTimerFence(PROGRAM, String(CHANNEL)) };
  }

  test.each([
    [{ BUN_OPTIONS: `--preload=${PROGRAM} --smol` }, { BUN_OPTIONS: "--smol" }],
    [{ BUN_OPTIONS: `--preload=${PROGRAM}` }, {}],
    [{}, {}],
  ])(
    "waits for the kill timer to be armed, and removes the timer's settings from the environment %j that children inherit",
    async (options, left) => {
      const { started, armed } = arm({ ...options, WORKER_LEASE_FENCE: "3" });
      const [{ thread, options: threadOptions }] = started;
      expect(await Promise.race([armed, new Promise((done) => setImmediate(done, "waiting"))])).toBe("waiting");
      thread.emit("message", "armed");
      await armed;
      expect([process.env, threadOptions, thread.unref.mock.calls.length]).toEqual([left, { eval: true }, 1]);
    },
  );

  test.each([
    ["error", "no timer"],
    ["exit", "has closed the channel"],
  ])(
    "does not run the worker's code if the kill timer's thread emits %s before the timer is armed",
    async (event, message) => {
      const { started, armed } = arm({});
      started[0].thread.emit(event, new Error("no timer"));
      await expect(armed).rejects.toThrow(message);
    },
  );

  test.each([
    ["is a file", () => false],
    ["is closed", () => fs.fstatSync(-1).isSocket()],
  ])("arms no kill timer if the file descriptor meant for the lease program's socket %s", async (_, isSocket) => {
    const { started, armed } = arm({ WORKER_LEASE_FENCE: "3" }, isSocket);
    expect([started, process.env]).toEqual([[], { WORKER_LEASE_FENCE: "3" }]);
    await armed;
  });
});

describe("the worker's thread that maintains the kill timer (fence)", () => {
  const toModule = (code: string): string => `data:text/javascript,${encodeURIComponent(code)}`;
  let clock: Clock;
  beforeAll(() => {
    const ffi = toModule("export const ptr = (view) => view, dlopen = (...args) => globalThis.dlopenDouble(...args);");
    const resolved = JSON.stringify({ url: ffi, shortCircuit: true });
    register(toModule(`export const resolve = (id, at, next) => (id === "bun:ffi" ? ${resolved} : next(id, at));`));
  });
  beforeEach(() => void (clock = install({ toFake: ["setTimeout"] })));
  afterEach(() => clock.uninstall());

  /** @param incoming What each read returns or throws. An empty text is the end of the channel. */
  function createLibc(incoming: (string | { code: string })[], { failing = "", timersIn = "libc.so.6" } = {}) {
    const [calls, confirmations]: string[][] = [[], []];
    const record = (name: string, ...args: unknown[]): number => (
      calls.push([name, ...args].join(" ")),
      name === failing ? -1 : 0
    );
    const symbols = {
      fcntl: (...args: number[]) => record("fcntl", ...args),
      poll: (request: DataView, count: bigint, timeoutMs: number) => {
        expect([request.getInt32(0, true), request.getInt16(4, true), count, timeoutMs]).toEqual([CHANNEL, 1, 1n, 0]);
        return Math.min(1, incoming.length);
      },
      timer_create: (clockId: number, event: DataView, timer: BigUint64Array) => {
        timer[0] = 77n;
        return record("timer_create", clockId, event.getInt32(8, true));
      },
      timer_settime: (timer: bigint, flags: number, time: BigInt64Array) => record("timer_settime", timer, flags, time),
    };
    replace(globalThis, "dlopenDouble", (library: string, wanted: object) => {
      if (library !== ("poll" in wanted ? "libc.so.6" : timersIn)) throw new Error("symbol not found");
      return { symbols };
    });
    intercept("readSync", (into: Buffer) => {
      const next = incoming.shift() ?? { code: "a blocking read" };
      if (typeof next !== "string") throw Object.assign(new Error(next.code), next);
      return into.write(next);
    });
    intercept("writeSync", (text: string) => confirmations.push(text));
    replace(threads, "parentPort", { postMessage: (text: string) => confirmations.push(text) });
    return { calls, confirmations };
  }

  test.each(["libc.so.6", "librt.so.1"])(
    "sets a kernel timer that sends SIGKILL at the deadline, as absolute time since boot, using the timer functions of %s",
    async (timersIn) => {
      const { calls } = createLibc(["12345\n"], { timersIn });
      await watchDeadlines(CHANNEL);
      expect(calls).toEqual([`fcntl ${CHANNEL} 2 1`, "timer_create 7 9", "timer_settime 77 1 0,0,12,345000000"]);
    },
  );

  test("sets the timer to the newest fully received deadline, and sends the armed confirmation only for the first deadline", async () => {
    const incoming: Parameters<typeof createLibc>[0] = ["10"];
    const { calls, confirmations } = createLibc(incoming);
    await watchDeadlines(CHANNEL);
    clock.tick(5);
    expect(confirmations).toEqual([]);
    incoming.push("00\n", { code: "EAGAIN" }, "2000\n3000\n4", { code: "EINTR" }, "000\n");
    clock.tick(5 + 4 * 250 - 1);
    expect(calls.slice(2).map((call) => call.split(" ")[3])).toEqual(["0,0,1,0", "0,0,3,0"]);
    clock.tick(1);
    expect([calls.at(-1), confirmations]).toEqual(["timer_settime 77 1 0,0,4,0", ["armed\n", "armed"]]);
  });

  test.each(["", { code: "ECONNRESET" }])(
    "stops reading deadlines when the socket to the lease program closes (read result %j), and leaves the timer set",
    async (end) => {
      const { calls } = createLibc(["1000\n", end]);
      await watchDeadlines(CHANNEL);
      clock.tick(250);
      expect([clock.countTimers(), calls.length]).toEqual([0, 3]);
    },
  );

  test.each(["fcntl", "timer_create", "timer_settime", "EBADF"])(
    "throws without confirming that the timer is armed when a system call fails (%s)",
    async (failing) => {
      const { confirmations } = createLibc([failing === "EBADF" ? { code: failing } : "1000\n"], { failing });
      await expect(watchDeadlines(CHANNEL)).rejects.toThrow(failing);
      expect(confirmations).toEqual([]);
    },
  );
});
