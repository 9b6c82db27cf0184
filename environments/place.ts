/** Where the platform's sources are, and whether one works in them: a checkout, or a package that a folder of one's own has installed. */
import { existsSync } from "node:fs";
import { dirname, join, relative } from "node:path";

/** Root of the sources. A bundle runs as if it lay in their dist/bundle, tests run from here. */
export const SOURCES = sourcesAbove(__dirname);

/** Whether the process began in the checkout itself; npm scripts do. */
export const IN_CHECKOUT = relative(SOURCES, process.cwd()).split("/")[0] !== "..";

function sourcesAbove(folder: string): string {
  if (existsSync(join(folder, "scripts", "gvfx.ts"))) return folder;
  if (folder === dirname(folder))
    throw new Error("cannot find the platform's sources: run gvfx from a complete checkout, or from its package");
  return sourcesAbove(dirname(folder));
}

/** States and journals are in the checkout's root: from a folder inside it, none would be found, and all be made anew. */
export function mustBeRoot(): void {
  const here = relative(SOURCES, process.cwd());
  if (here !== "" && !here.startsWith(".."))
    throw new Error(
      `${here} is a subdirectory of the checkout\nState, journals and stacks are in its root and would not be found from here.\nFix: cd ${SOURCES}`,
    );
}
