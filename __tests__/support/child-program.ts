/** Runs the product's modules in real processes of their own. */
import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { buildSync } from "esbuild";

/** Bundles a program, whose imports are relative to the repository's root. @returns its path, in `folder` */
export function buildProgram(folder: string, contents: string): string {
  const outfile = join(folder, "program.cjs");
  buildSync({ stdin: { contents, resolveDir: join(__dirname, "../..") }, bundle: true, platform: "node", outfile });
  return outfile;
}

/** Runs a program whose files cannot grow beyond 1 KiB. As on a full disk, a write is cut short, and the next fails. */
export const runWithSmallFileLimit = (program: string, ...args: string[]): string =>
  execFileSync("bash", ["-c", 'ulimit -f 1; exec "$@"', "-", process.execPath, program, ...args], { encoding: "utf8" });
