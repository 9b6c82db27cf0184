/**
 * Bundles `gvfx trading` and the environment's configuration into one file, which runs without the checkout's sources
 * and packages.
 */
import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { existsSync, readFileSync, rmSync } from "node:fs";
import { join, relative, resolve } from "node:path";
import { shellScriptSources } from "../../../constructs/shell-script";
import { moveIntoPlace } from "../../../contracts/atomic-file";
import { compileSources } from "../../../environments/compile.cjs";
import { isEnvironmentFilePath } from "../../../environments/from-file";
import { getGvfxEnvValue } from "../../../environments/load";
import type { Environment } from "../../../environments/schema";
import { SOURCE_ROOT } from "../../../environments/source-root";
import { errorMessage } from "../../command/format";
import { replaceFile } from "../../systems/replace-file";

export const standaloneTradingCliPath = ({ name }: Environment): string => join(".gvfx", name, "trading.cjs");

/**
 * Saves the standalone copy of `gvfx trading`. Call it only when the environment file matches what is deployed. A
 * failure keeps the previous copy, and warns.
 * @param sources hash of the running source code. Without one, as in a test, nothing is saved
 */
export function saveStandaloneTradingCli(
  env: Environment,
  warn: (text: string) => void,
  sources: string | undefined = process.env.GVFX_BUNDLE,
): void {
  if (sources === undefined) return;
  const file = standaloneTradingCliPath(env);
  const given = getGvfxEnvValue(env.name);
  const selector = isEnvironmentFilePath(given) ? resolve(given) : given;
  const inputs = createHash("sha256")
    .update(JSON.stringify([sources, env]))
    .digest("hex");
  // fallbacks.mjs reads this header line to find the saved command for the selected environment.
  const header = `// ${JSON.stringify(selector)} ${inputs}\n`;
  const candidate = `${file}.${process.pid}.cjs`;
  try {
    if (existsSync(file) && readFileSync(file, "utf8").startsWith(header)) return;
    replaceFile(candidate, header + compileTradingCommand(env, selector), { secret: true });
    execFileSync(process.execPath, [candidate, "--help"], { stdio: "ignore" });
    moveIntoPlace(candidate, file, { secret: true });
  } catch (error) {
    if (existsSync(candidate)) rmSync(candidate);
    warn(
      `Warning: ${file} was not updated (${errorMessage(error).split("\n")[0]}). ` +
        `This standalone copy of gvfx trading lets you halt trading when the checkout is broken.\n` +
        "Fix: correct that error, then save the copy again by running: gvfx trading status",
    );
  }
}

function compileTradingCommand(environment: Environment, selector: string): string {
  const { outputFiles } = compileSources({
    entryPoints: ["scripts/trading/emergency/saved-main.ts"],
    absWorkingDir: SOURCE_ROOT,
    external: ["esbuild"],
    define: {
      SAVED: JSON.stringify({ environment, selector, at: new Date().toISOString() }),
      EMBEDDED_SHELL_SCRIPTS: JSON.stringify(shellScriptSources),
      EMBEDDED_SOURCE_ROOT: JSON.stringify(relative("", SOURCE_ROOT)),
    },
    // The environment's paths are relative to the folder that holds .gvfx.
    banner: { js: '"use strict"; process.chdir(require("node:path").resolve(process.argv[1], "../../.."));' },
  });
  return outputFiles[0].text;
}
