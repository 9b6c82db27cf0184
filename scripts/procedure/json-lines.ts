/** An append-only JSON Lines file. An entry is on disk when its append returns, and absent if its append throws. */
import {
  closeSync,
  existsSync,
  fstatSync,
  fsyncSync,
  ftruncateSync,
  mkdirSync,
  openSync,
  readFileSync,
  readSync,
  writeFileSync,
} from "node:fs";
import { dirname } from "node:path";
import { explainWriteError, flushToDisk } from "../../contracts/atomic-file";
import { parseJson } from "../command/json";
import { refuseInDryRun } from "../command/write-guard";

const NEWLINE = 0x0a;

export class JsonLinesFile<Entry> {
  private readonly cachedEntries: Entry[];

  /**
   * Loads the file's existing entries.
   * @param read converts a line's JSON value to an entry. It returns undefined to skip the line, or throws if the
   * journal is unusable without it. `followsLostEntry` is set if the line starts with a torn entry
   */
  constructor(
    readonly path: string,
    read: (value: unknown, line: number, followsLostEntry: boolean) => Entry | undefined,
  ) {
    mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
    const text = existsSync(path) ? readFileSync(path, "utf8") : "";
    // Ignore a last line without a newline. It is from an append that was interrupted, for example by a power loss, so
    // no caller has acted on it.
    this.cachedEntries = text
      .split("\n")
      .slice(0, -1)
      .flatMap((line, index) => {
        if (line.trim() === "") return [];
        const { values, isTorn = false } = parseLine(line);
        return values.flatMap((value) => read(value, index + 1, isTorn) ?? []);
      });
  }

  entries(): readonly Entry[] {
    return this.cachedEntries;
  }

  append(entry: Entry): void {
    appendJsonLine(this.path, entry);
    this.cachedEntries.push(entry);
  }
}

/** Appends a line to a file that only its owner may read. The caller must exclude other writers. */
export function appendJsonLine(path: string, value: unknown): void {
  refuseInDryRun(`append to ${path}`);
  const file = openSync(path, "a+", 0o600);
  try {
    const size = truncateIncompleteLine(file);
    try {
      // Unlike writeSync, this continues after a short write, and so gets the error that caused it.
      writeFileSync(file, `${JSON.stringify(value)}\n`);
      fsyncSync(file);
      if (size === 0) flushToDisk(dirname(path));
    } catch (error) {
      ftruncateSync(file, size);
      throw explainWriteError(error, path);
    }
  } finally {
    closeSync(file);
  }
}

/** Runs before an append rather than on load: a reader holds no lock, and must not change the file. @returns the size */
function truncateIncompleteLine(file: number): number {
  const { size } = fstatSync(file);
  const last = Buffer.alloc(1);
  if (size === 0 || (readSync(file, last, 0, 1, size - 1) === 1 && last[0] === NEWLINE)) return size;
  const complete = readFileSync(file).lastIndexOf(NEWLINE) + 1;
  ftruncateSync(file, complete);
  return complete;
}

/**
 * Returns a line's whole entries, or `[undefined]` if it has none. Up to 1.3.0 a short write went unnoticed, so a line
 * may hold the start of one entry, followed by the whole next one.
 */
function parseLine(line: string): { readonly values: readonly unknown[]; readonly isTorn?: boolean } {
  const whole = parseJson(line);
  if (whole !== undefined || !line.startsWith("{")) return { values: [whole] };
  for (const { index } of line.matchAll(/\{"/g)) {
    const last = parseJson(line.slice(index));
    if (last === undefined) continue;
    const first = parseJson(line.slice(0, index));
    return first === undefined ? { values: [last], isTorn: true } : { values: [first, last] };
  }
  return { values: [undefined] };
}
