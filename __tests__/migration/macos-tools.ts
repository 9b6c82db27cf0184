/** The shell and awk of macOS, for the tests of scripts that run on the legacy host. */
import { existsSync, mkdtempSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

/** A folder with links to those that are installed. A Mac needs none. */
export const MACOS_TOOLS = mkdtempSync(join(tmpdir(), "gvfx-macos-"));
export const MACOS_PATH = `${MACOS_TOOLS}:${process.env.PATH}`;

for (const [name, program] of Object.entries({ sh: "bash-3.2", bash: "bash-3.2", awk: "original-awk" })) {
  const found = MACOS_PATH.split(":")
    .map((folder) => join(folder, program))
    .find((file) => existsSync(file));
  if (found) symlinkSync(found, join(MACOS_TOOLS, name));
}
