// Adds the exports of releases to released-exports.json: node __tests__/contracts/support/record-exports.mjs COMMIT...
import { execFileSync } from "node:child_process";
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { buildSync } from "esbuild";

const RECORD = new URL("../released-exports.json", import.meta.url);
const PUBLIC_PATHS = ["synth.ts", "stacks", "constructs", "contracts"];

/** @param {string} commit @returns {[module: string, names: string[]][]} */
function listExports(commit) {
  const folder = mkdtempSync(join(tmpdir(), "gvfx-exports-"));
  try {
    const input = execFileSync("git", ["archive", commit, ...PUBLIC_PATHS], { maxBuffer: 2 ** 28 });
    execFileSync("tar", ["-x", "-C", folder], { input });
    const entryPoints = readdirSync(folder, { recursive: true }).filter((path) => /(?<!\.d)\.ts$/.test(path));
    const options = { absWorkingDir: folder, outdir: "out", format: "esm", metafile: true, write: false };
    const { outputs } = buildSync({ entryPoints, ...options }).metafile;
    return Object.values(outputs).map(({ entryPoint, exports }) => [entryPoint.replace(/\.ts$/, ""), exports]);
  } finally {
    rmSync(folder, { recursive: true });
  }
}

const record = JSON.parse(readFileSync(RECORD, "utf8"));
for (const [module, names] of process.argv.slice(2).flatMap(listExports))
  if (names.length > 0) record[module] = [...new Set([...(record[module] ?? []), ...names])].sort();
const lines = Object.keys(record)
  .sort()
  .map((module) => `  "${module}": ${JSON.stringify(record[module]).replaceAll(",", ", ")}`);
writeFileSync(RECORD, `{\n${lines.join(",\n")}\n}\n`);
