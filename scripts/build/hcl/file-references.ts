/** The programs and assets that job files read with file(). */
import { readFileSync, writeFileSync } from "node:fs";
import { join, relative } from "node:path";
import { BUNDLES, loadBundle, type BundleName } from "../../../constructs/jobs/runtime-bundle.cjs";
import { chartLibraryFiles } from "../../../constructs/metrics/dashboard-files";
import { SOURCE_ROOT } from "../../../environments/source-root";
import type { FileReferences } from "./job";
import { quote } from "./syntax";

/** Nomad resolves a path from its working directory, not from the job file. */
const fileCall = (path: string): string => `file(${quote(relative(process.cwd(), path))})`;

/** @param out receives the bundles if the platform's own folder is read-only */
export function collectFileReferences(out: string): FileReferences {
  const references = new Map(Object.values(chartLibraryFiles()).map(referenceAsset));
  for (const name of Object.keys(BUNDLES) as BundleName[]) {
    const { text, file } = loadBundle(SOURCE_ROOT, name);
    const path = file ?? join(out, BUNDLES[name].output);
    if (!file) writeFileSync(path, text);
    references.set(text, fileCall(path));
  }
  return references;
}

/** The metrics job escapes template delimiters in an asset, and ends it with one newline. */
function referenceAsset(path: string): [text: string, expression: string] {
  const source = readFileSync(path, "utf8");
  const trimmed = `${source.trim()}\n`;
  const escaped = '{{ "{{" }}';
  let expression = fileCall(path);
  if (trimmed !== source) expression = `format("%s\\n", trimspace(${expression}))`;
  if (source.includes("{{")) expression = `replace(${expression}, "{{", ${quote(escaped)})`;
  return [trimmed.replaceAll("{{", escaped), expression];
}
