/** Lists the files of the operator's app, without running it. */
import { lstatSync, readdirSync, readFileSync } from "node:fs";
import { dirname, join, relative, resolve } from "node:path";
import { RUNS_IN_SOURCE_CHECKOUT } from "../../../environments/source-root";

const SCRIPT = /\.[cm]?[jt]sx?$/;
const IMPORT_ENDINGS = ["", ".ts", ".tsx", ".js", ".json", "/index.ts", "/index.js"];
/** Matches a string literal that may be a path. */
const LITERAL = /(?<=["'`])[^"'`\s\0]{1,200}(?=["'`])/g;
/** Matches what is outside the project, installed, generated or a state. */
const FOREIGN = /(^|\/)(\.\.|node_modules|\.git|\.gvfx|\.terraform|cdktf\.out[^/]*|[^/]*\.tfstate[^/]*)(\/|$)/;
/** Matches the platform's own sources in a clone. */
const PLATFORM =
  /^(index\.ts|synth\.ts|__tests__|bindings|constructs|contracts|deploy|dist|docs|environments|images|lab|migration|runtime|scripts|stacks)(\/|$)/;

/**
 * Returns cdktf.json, main.ts, and the files and folders that they name, directly or through one another: imports, job
 * files, assets and modules. A computed path is found only if a string literal names its folder.
 * @returns paths relative to the working directory
 */
export function listProjectFiles(): string[] {
  const seen = new Set([""]);
  const files: string[] = [];
  const add = (path: string): void => {
    if (seen.has(path) || FOREIGN.test(path) || (RUNS_IN_SOURCE_CHECKOUT && PLATFORM.test(path))) return;
    seen.add(path);
    const kind = findKind(path);
    if (kind === "folder") for (const name of readdirSync(path)) add(join(path, name));
    if (kind !== "file") return;
    files.push(path);
    for (const name of listNamedPaths(path))
      for (const base of [dirname(path), "."])
        for (const ending of IMPORT_ENDINGS) add(relative("", resolve(base, name + ending)));
  };
  for (const path of ["cdktf.json", "main.ts"]) add(path);
  return files.sort();
}

function findKind(path: string): "file" | "folder" | undefined {
  try {
    const stat = lstatSync(path);
    return stat.isFile() ? "file" : stat.isDirectory() ? "folder" : undefined;
  } catch {
    // Most literals are no paths.
    return undefined;
  }
}

function listNamedPaths(file: string): readonly string[] {
  // In cdktf.json, the app's script is one word of a command.
  if (file === "cdktf.json") return readFileSync(file, "utf8").match(/[^"'\s]*[./][^"'\s]+/g) ?? [];
  return SCRIPT.test(file) ? (readFileSync(file, "utf8").match(LITERAL) ?? []) : [];
}
