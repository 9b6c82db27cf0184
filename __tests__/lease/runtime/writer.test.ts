/** The log writer's buffer, with a double of the reader that accepts a given number of bytes at a time. */
import fs from "node:fs";
import { NonBlockingWriter } from "../../../runtime/worker-lease/non-blocking-writer";
import { replace } from "../../support/replace-export";

const DESCRIPTOR = 9_999;
const KIB = "x".repeat(1_023);

beforeEach(() => void jest.useFakeTimers());
afterEach(() => jest.useRealTimers());

function createWriter(kind: "socket" | "other") {
  const reader = { text: "", accepts: Infinity, error: "EAGAIN", attempts: 0 };
  const accept = (_: number, bytes: Buffer): number => {
    reader.attempts += 1;
    if (reader.accepts === 0) throw Object.assign(new Error(reader.error), { code: reader.error });
    reader.text += bytes.subarray(0, reader.accepts);
    return Math.min(bytes.length, reader.accepts);
  };
  replace(fs, "fstatSync", () => ({ isFIFO: () => false, isSocket: () => kind === "socket" }));
  replace(fs, "writeSync", kind === "other" && accept);
  replace(fs, "write", (fd: number, bytes: Buffer, done: (error: unknown, size?: number) => void) =>
    setTimeout(() => {
      let size;
      try {
        size = accept(fd, bytes);
      } catch (error) {
        return done(error);
      }
      done(null, size);
    }, 1),
  );
  return { reader, output: new NonBlockingWriter(DESCRIPTOR) };
}

describe.each(["socket", "other"] as const)(
  "the non-blocking log writer on a file descriptor of the kind %s",
  (kind) => {
    test("delivers whole lines in order when each write accepts only a few bytes", () => {
      const { reader, output } = createWriter(kind);
      reader.accepts = 4;
      for (const line of ["first line", "second"]) output.writeLine(line);
      expect(output.hasBlockedWrite).toBe(kind === "socket");
      jest.advanceTimersByTime(10);
      expect([reader.text, output.pending, output.hasBlockedWrite]).toEqual(["first line\nsecond\n", [], false]);
    });

    test("retries after 50 ms when the descriptor is full (EAGAIN), and does not block the process's exit meanwhile", () => {
      const { reader, output } = createWriter(kind);
      reader.accepts = 0;
      output.writeLine("line");
      jest.advanceTimersByTime(49);
      expect([reader.attempts, output.hasBlockedWrite]).toEqual([1, false]);
      reader.accepts = Infinity;
      jest.advanceTimersByTime(5);
      expect(reader.text).toBe("line\n");
    });

    test.each(["written", "discarded"])(
      "has its full 256 KiB buffer available again after earlier lines were %s",
      (earlier) => {
        const { reader, output } = createWriter(kind);
        if (earlier === "discarded") Object.assign(reader, { accepts: 0, error: "EPIPE" });
        for (let count = 0; count < 3; count++) output.writeLine(KIB);
        jest.advanceTimersByTime(10);
        const dropped = earlier === "discarded" ? 3 : 0;
        expect([output.pending.length, output.dropped]).toEqual([0, dropped]);
        Object.assign(reader, { accepts: 0, error: "EAGAIN" });
        for (let line = 0; line < 258; line++) output.writeLine(String(line).padEnd(KIB.length));
        expect([output.pending.length, output.dropped]).toEqual([256, dropped + 2]);
        expect(output.pending.slice(0, 2).map((line) => String(line).trim())).toEqual(["0", "3"]);
      },
    );

    test("keeps the oldest and the newest pending line when its buffer overflows, however long they are", () => {
      const { reader, output } = createWriter(kind);
      reader.accepts = 0;
      for (const letter of "abc") output.writeLine(letter.repeat(300_000));
      expect(output.pending.map((line) => line.toString("utf8", 0, 1))).toEqual(["a", "c"]);
    });
  },
);
