/** Formats errors for the operator: what happened, why it matters, and how to fix it. */
import { relative, resolve } from "node:path";

const OWNERSHIP_FIX = 'use your own checkout, or take ownership: sudo chown -R "$(id -un)" .';
/** Suggested fixes for file system errors, by error code. */
const FIX_BY_ERROR_CODE: Readonly<Record<string, string>> = {
  EACCES: OWNERSHIP_FIX,
  EPERM: OWNERSHIP_FIX,
  EROFS: "use a writable checkout",
  ENOSPC: "free disk space (df -h .), then rerun the command",
};

/**
 * Returns an error's message without the stack trace, which would bury the suggested fix. Adds an explanation and a fix
 * to file system errors in the working directory.
 */
export function formatError(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  const { code = "", path } = error as NodeJS.ErrnoException;
  if (!Object.hasOwn(FIX_BY_ERROR_CODE, code) || path === undefined || relative("", resolve(path)).startsWith(".."))
    return error.message;
  return `${error.message}\ngvfx needs read and write access to the current directory, where it keeps stacks, journals and pages.\nFix: ${FIX_BY_ERROR_CODE[code]}`;
}
