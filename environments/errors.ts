/** An error as an operator reads it: what happened, why it matters, how to mend it. */
import { relative, resolve } from "node:path";

const TAKE_OVER = 'use your own checkout, or take ownership: sudo chown -R "$(id -un)" .';
/** How to mend what the system refused here, by its code. */
const REFUSED: Readonly<Record<string, string>> = {
  EACCES: TAKE_OVER,
  EPERM: TAKE_OVER,
  EROFS: "use a writable checkout",
  ENOSPC: "free disk space (df -h .), then rerun the command",
};

/** The message, which says how to mend it: a stack trace would hide that. What the system refused is put into words. */
export function formatError(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  const { code = "", path } = error as NodeJS.ErrnoException;
  if (!Object.hasOwn(REFUSED, code) || path === undefined || relative("", resolve(path)).startsWith(".."))
    return error.message;
  return `${error.message}\ngvfx needs read and write access to the current directory, where it keeps stacks, journals and pages.\nFix: ${REFUSED[code]}`;
}

/** @deprecated Use `formatError`. The main.ts of release 6530c7e imports this name. */
export const told: typeof formatError = formatError;
