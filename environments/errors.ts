/** An error as an operator reads it: what happened, why it matters, how to mend it. */
import { relative, resolve } from "node:path";

const TAKE_OVER = 'work in a copy of your own, or make it yours: sudo chown -R "$(id -un)" .';
/** How to mend what the system refused here, by its code. */
const REFUSED: Readonly<Record<string, string>> = {
  EACCES: TAKE_OVER,
  EPERM: TAKE_OVER,
  EROFS: "work in a copy that can be written",
  ENOSPC: "make room (df -h .), and repeat the command",
};

/** The message, which says how to mend it: a stack trace would hide that. What the system refused is put into words. */
export function formatError(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  const { code = "", path } = error as NodeJS.ErrnoException;
  if (!Object.hasOwn(REFUSED, code) || path === undefined || relative("", resolve(path)).startsWith(".."))
    return error.message;
  return `${error.message}\nStacks, journals and pages are in the folder where gvfx runs, which must be yours to read and write.\nFix: ${REFUSED[code]}`;
}
