/** Builds the HCL `file()` expressions with which job files load bundled programs and metrics page assets. */
import { readFileSync } from "node:fs";
import { join, relative } from "node:path";
import { BUNDLES, loadBundle, type BundleName } from "../../../../constructs/jobs/runtime-bundle.cjs";
import { chartLibraryFiles } from "../../../../constructs/metrics/dashboard-files";
import { SOURCE_ROOT } from "../../../../environments/source-root";
import { replaceFile } from "../../../systems/replace-file";
import type { FileReference, FileReferencesByTemplateText } from "./job";
import { quoteHclString } from "./syntax";

/**
 * Returns an HCL `file()` call. The path is relative to the working directory, because Nomad resolves it from there and
 * not from the job file.
 */
function referenceFile(file: string): FileReference {
  const path = relative(process.cwd(), file);
  return { path, expression: `file(${quoteHclString(path)})` };
}

/**
 * Maps the text of each bundled program and metrics page asset to the HCL expression that loads it.
 * @param out the folder to write the bundles to if the platform's own folder is read-only
 */
export function collectFileReferences(out: string): FileReferencesByTemplateText {
  const references = new Map(Object.values(chartLibraryFiles()).map(referenceAsset));
  for (const name of Object.keys(BUNDLES) as BundleName[]) {
    const { text, file } = loadBundle(SOURCE_ROOT, name);
    const path = file ?? join(out, BUNDLES[name].output);
    if (!file) replaceFile(path, text);
    references.set(text, referenceFile(path));
  }
  return references;
}

/**
 * Returns an asset's text as the metrics job embeds it (template delimiters escaped, one trailing newline), and the HCL
 * expression that produces the same text from the file.
 */
function referenceAsset(path: string): [text: string, reference: FileReference] {
  const source = readFileSync(path, "utf8");
  const trimmed = `${source.trim()}\n`;
  const escaped = '{{ "{{" }}';
  const reference = referenceFile(path);
  let { expression } = reference;
  if (trimmed !== source) expression = `format("%s\\n", trimspace(${expression}))`;
  if (source.includes("{{")) expression = `replace(${expression}, "{{", ${quoteHclString(escaped)})`;
  return [trimmed.replaceAll("{{", escaped), { ...reference, expression }];
}
