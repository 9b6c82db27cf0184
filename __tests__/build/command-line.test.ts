/** Interrupt handling shared by gvfx's commands. */
import { exitWithError } from "../../scripts/command/exit";
import { ExitError, CommandInterrupted } from "../../scripts/command/errors";
import { withInterruptSignal } from "../../scripts/command/interrupt";
import { runProcedure } from "../../scripts/procedure/runner";

const listeners = () => process.listenerCount("SIGINT") + process.listenerCount("SIGTERM");

test.each(["SIGINT", "SIGTERM"] as const)(
  "inside withInterruptSignal, %s triggers the abort signal once and does not terminate the process",
  async (signal) => {
    const before = listeners();
    const listener = jest.fn();
    const seen = await withInterruptSignal(async (requested) => {
      process.emit(signal);
      process.emit("SIGINT");
      return requested.aborted;
    }, listener);
    expect([seen, listener.mock.calls.length, listeners()]).toEqual([true, 1, before]);
  },
);

test("withInterruptSignal removes its SIGINT and SIGTERM listeners when the wrapped function throws", async () => {
  const before = listeners();
  await expect(withInterruptSignal(() => Promise.reject(new Error("by itself")))).rejects.toThrow("by itself");
  expect(listeners()).toBe(before);
});

test("on SIGTERM, a multi-step procedure finishes its current step, starts no other, and fails with a message on how to resume", async () => {
  const said: string[] = [];
  const done: number[] = [];
  const steps = [1, 2, 3].map((step) => ({
    title: `step ${step}`,
    async run() {
      if (step === 2) process.emit("SIGTERM");
      await Promise.resolve();
      done.push(step);
    },
  }));
  const work = runProcedure(
    { steps, interruptMessage: "the same command goes on" },
    { trapInterrupt: (line) => said.push(line) },
  );
  const left = await work.catch((error: unknown) => error);
  expect(left).toBeInstanceOf(CommandInterrupted);
  expect(String(left)).toContain("the same command goes on");
  expect([done, said.length]).toEqual([[1, 2], 1]);
});

test.each<[string, Error, number]>([
  ["an interrupt", new CommandInterrupted("interrupted"), 130],
  ["what a command could not do", new ExitError("not done", 2, undefined), 2],
  ["a failure", new Error("failed"), 1],
])("exitWithError prints the message and sets the matching exit code for %s", (_what, error, status) => {
  const print = jest.spyOn(process.stderr, "write").mockReturnValue(true);
  try {
    exitWithError(error);
    expect([process.exitCode, print.mock.calls]).toEqual([status, [[`${error.message}\n`]]]);
  } finally {
    process.exitCode = undefined;
    print.mockRestore();
  }
});
