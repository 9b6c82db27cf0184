/** An append-only JSON Lines file. Each append is flushed to disk before it returns. */
import { closeSync, existsSync, fsyncSync, ftruncateSync, mkdirSync, openSync, readFileSync, writeSync } from "node:fs";
import { dirname } from "node:path";
import { parseJson } from "../command/json";

export class JsonLinesFile<Entry> {
  private readonly cachedEntries: Entry[];
  /** Byte offset of an incomplete last line, or undefined if there is none. */
  private incompleteLineOffset: number | undefined;

  /**
   * Loads the file's existing entries.
   * @param read converts a line's JSON value to an entry. It returns undefined to skip the line, or throws if the
   * journal is unusable without it
   */
  constructor(
    readonly path: string,
    read: (value: unknown, line: number) => Entry | undefined,
  ) {
    mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
    const text = existsSync(path) ? readFileSync(path, "utf8") : "";
    // Ignore a last line without a newline. It is from an append that was interrupted, for example by a power loss, so
    // no caller has acted on it.
    const completeLines = text.slice(0, text.lastIndexOf("\n") + 1);
    if (completeLines.length < text.length) this.incompleteLineOffset = Buffer.byteLength(completeLines);
    this.cachedEntries = completeLines
      .split("\n")
      .filter(Boolean)
      .flatMap((line, index) => read(parseJson(line), index + 1) ?? []);
  }

  entries(): readonly Entry[] {
    return this.cachedEntries;
  }

  /** Appends an entry, and returns once it is flushed to disk. */
  append(entry: Entry): void {
    // Truncate an incomplete line here rather than on load: a reader holds no lock, and must not change the file.
    if (this.incompleteLineOffset !== undefined)
      this.writeAndSync("r+", (file) => ftruncateSync(file, this.incompleteLineOffset));
    this.incompleteLineOffset = undefined;
    this.writeAndSync("a", (file) => writeSync(file, `${JSON.stringify(entry)}\n`));
    this.cachedEntries.push(entry);
  }

  private writeAndSync(flags: string, write: (file: number) => void): void {
    const file = openSync(this.path, flags, 0o600);
    try {
      write(file);
      fsyncSync(file);
    } finally {
      closeSync(file);
    }
  }
}
