/** Append-only JSON lines, each on the disk before the caller continues. */
import { closeSync, existsSync, fsyncSync, ftruncateSync, mkdirSync, openSync, readFileSync, writeSync } from "node:fs";
import { dirname } from "node:path";
import { parseJson } from "../command/json";

export class JsonLinesFile<Entry> {
  private readonly known: Entry[];
  /** Bytes of whole lines, when a torn one follows. */
  private torn: number | undefined;

  /** @param read reads a line's value. It throws where the journal is of no use without that line, and returns undefined to leave a line out */
  constructor(
    readonly path: string,
    read: (value: unknown, line: number) => Entry | undefined,
  ) {
    mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
    const text = existsSync(path) ? readFileSync(path, "utf8") : "";
    // A line without its end was being written when the power went: nothing relied on it yet.
    const whole = text.slice(0, text.lastIndexOf("\n") + 1);
    if (whole.length < text.length) this.torn = Buffer.byteLength(whole);
    this.known = whole
      .split("\n")
      .filter(Boolean)
      .flatMap((line, index) => read(parseJson(line), index + 1) ?? []);
  }

  entries(): readonly Entry[] {
    return this.known;
  }

  /** Returns when it is on the disk. */
  append(entry: Entry): void {
    // Only now: a reader has no lock, and must change nothing.
    if (this.torn !== undefined) this.onDisk("r+", (file) => ftruncateSync(file, this.torn));
    this.torn = undefined;
    this.onDisk("a", (file) => writeSync(file, `${JSON.stringify(entry)}\n`));
    this.known.push(entry);
  }

  private onDisk(flags: string, write: (file: number) => void): void {
    const file = openSync(this.path, flags, 0o600);
    try {
      write(file);
      fsyncSync(file);
    } finally {
      closeSync(file);
    }
  }
}
