/** Locates the platform's sources, and detects whether gvfx runs in a checkout or as an installed package. */
import { existsSync } from "node:fs";
import { dirname, join, relative, resolve } from "node:path";

/**
 * Defined only in the emergency bundle of `gvfx trading`, which must run even if the platform's sources are missing.
 */
declare const EMBEDDED_SOURCE_ROOT: string | undefined;

/**
 * Root directory of the platform's sources. Found by searching upward, because `__dirname` is dist/bundle in a bundle
 * and environments/ in tests.
 */
export const SOURCE_ROOT =
  typeof EMBEDDED_SOURCE_ROOT === "string" ? resolve(EMBEDDED_SOURCE_ROOT) : findSourceRoot(__dirname);

/** Whether the process started inside the checkout, as npm scripts do. */
export const RUNS_IN_SOURCE_CHECKOUT = relative(SOURCE_ROOT, process.cwd()).split("/")[0] !== "..";

function findSourceRoot(folder: string): string {
  if (existsSync(join(folder, "scripts", "gvfx.ts"))) return folder;
  if (folder === dirname(folder))
    throw new Error("cannot find the platform's sources: run gvfx from a complete checkout, or from its package");
  return findSourceRoot(dirname(folder));
}

/**
 * Throws if the working directory is a subdirectory of the checkout. State and journals are in the checkout's root;
 * from a subdirectory they would not be found, and everything would be recreated.
 */
export function rejectCheckoutSubdirectory(): void {
  const here = relative(SOURCE_ROOT, process.cwd());
  if (here !== "" && !here.startsWith(".."))
    throw new Error(
      `${here} is a subdirectory of the checkout\nState, journals and stacks are in its root and would not be found from here.\nFix: cd ${SOURCE_ROOT}`,
    );
}
