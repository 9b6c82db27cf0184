/**
 * Replaces a file atomically: a concurrent reader sees the old or the new content, and a killed writer leaves the old.
 */
import { mkdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";

interface ReplaceOptions {
  /** Only the owner may read the file, and any folder that is created for it. */
  readonly secret?: boolean;
}

export function replaceFile(path: string, content: Uint8Array | string, { secret }: ReplaceOptions = {}): void {
  const temporary = `${path}.${process.pid}.tmp`;
  mkdirSync(dirname(path), { recursive: true, mode: secret ? 0o700 : 0o777 });
  // Remove any temporary file left by a killed process with this PID, because its permissions may be wrong.
  rmSync(temporary, { force: true });
  try {
    writeFileSync(temporary, content, { mode: secret ? 0o600 : 0o666, flag: "wx", flush: true });
    renameSync(temporary, path);
  } finally {
    rmSync(temporary, { force: true });
  }
}
