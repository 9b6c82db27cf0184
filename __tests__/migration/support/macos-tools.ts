/** The shell and awk of macOS, for the tests of scripts that run on the legacy host. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdtempSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";

/** A folder with links to those that are installed. A Mac needs none. */
export const MACOS_TOOLS = mkdtempSync(join(tmpdir(), "gvfx-macos-"));
export const MACOS_PATH = `${MACOS_TOOLS}:${process.env.PATH}`;

for (const [name, program] of Object.entries({ sh: "bash-3.2", bash: "bash-3.2", awk: "original-awk" })) {
  const found = MACOS_PATH.split(":")
    .map((folder) => join(folder, program))
    .find((file) => existsSync(file));
  if (found) symlinkSync(found, join(MACOS_TOOLS, name));
}

/**
 * Runs a script as sshd does, in a session without a terminal. Otherwise the interactive login shell that it may start
 * would take the terminal, and suspend the tests.
 * @returns the lines of its output that are not empty
 */
export async function runLegacyScript(
  script: string,
  env: NodeJS.ProcessEnv = { ...process.env, PATH: MACOS_PATH },
  cwd?: string,
) {
  const sh = spawn("sh", ["-s"], { cwd, env, detached: true });
  sh.stdin.on("error", () => undefined).end(script);
  const [stdout, stderr, [status]] = await Promise.all([text(sh.stdout), text(sh.stderr), once(sh, "close")]);
  if (status !== 0) throw Object.assign(new Error(stderr.trim().split("\n").at(-1) || `status ${status}`), { status });
  return stdout.split("\n").filter(Boolean);
}
