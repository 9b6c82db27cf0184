/** The CLI's way to store a file: whole or unchanged (contracts/atomic-file.ts), and never in a dry run. */
import { rmSync } from "node:fs";
import {
  createTemporaryFile,
  explainWriteError,
  moveIntoPlace,
  writeFileAtomically,
  type AtomicWriteOptions,
} from "../../contracts/atomic-file";
import { refuseInDryRun } from "../command/write-guard";

export function replaceFile(path: string, content: Uint8Array | string, options?: AtomicWriteOptions): void {
  refuseInDryRun(`write ${path}`);
  writeFileAtomically(path, content, options);
}

/**
 * Like {@link replaceFile}, for content that is streamed, or checked before it is kept.
 * @param write fills the temporary file that it is given. If it throws, `path` is unchanged
 */
export async function replaceFileWith(
  path: string,
  write: (temporary: string) => Promise<void>,
  options?: AtomicWriteOptions,
): Promise<void> {
  refuseInDryRun(`write ${path}`);
  const temporary = createTemporaryFile(path, options);
  try {
    await write(temporary);
    moveIntoPlace(temporary, path, options);
  } catch (error) {
    throw explainWriteError(error, path);
  } finally {
    rmSync(temporary, { force: true });
  }
}
