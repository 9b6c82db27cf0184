/** Plants defects in the lease program's source text, so that a test can show that it detects them. */
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { buildSync } from "esbuild";

export const SOURCE_FOLDER = join(__dirname, "../../../runtime/worker-lease");

export interface Replacement {
  /** Must occur exactly once. A space also matches a line break and its indentation. */
  readonly text: string;
  readonly by: string;
}

export interface Defect extends Replacement {
  /** File name in runtime/worker-lease. */
  readonly module: string;
}

/** Applies a replacement to `source`. Throws unless the text occurs exactly once, so a stale defect fails its test. */
export function replaceOnce(source: string, { text, by }: Replacement, sourceName: string): string {
  const parts = source.split(new RegExp(text.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&").replace(/\s+/g, "\\s+")));
  if (parts.length !== 2)
    throw new Error(
      `${JSON.stringify(text)} is ${parts.length - 1} times in ${sourceName}, and must be there once: adapt the planted defect`,
    );
  return parts.join(by);
}

/** Returns a bundle with the exports of the named lease modules, built from a temporary copy that has the defects. */
export function bundleModules(
  names: readonly string[],
  format: "cjs" | "esm",
  defects: readonly Defect[] = [],
): string {
  const root = mkdtempSync(join(tmpdir(), "gvfx-defect-"));
  const folder = join(root, "worker-lease");
  try {
    cpSync(SOURCE_FOLDER, folder, { recursive: true });
    cpSync(join(SOURCE_FOLDER, "../shared"), join(root, "shared"), { recursive: true });
    for (const defect of defects) {
      const file = join(folder, defect.module);
      writeFileSync(file, replaceOnce(readFileSync(file, "utf8"), defect, defect.module));
    }
    return buildSync({
      stdin: { contents: names.map((name) => `export * from "./${name}";`).join("\n"), resolveDir: folder },
      bundle: true,
      platform: "node",
      format,
      target: "node20",
      write: false,
    }).outputFiles[0].text;
  } finally {
    rmSync(root, { recursive: true });
  }
}

/** Loads the named lease modules into this process with one defect planted, and returns their exports. */
export function importWithDefect<Exports>(names: readonly string[], defect: Defect): Exports {
  const loaded = { exports: {} };
  new Function("module", "exports", "require", bundleModules(names, "cjs", [defect]))(loaded, loaded.exports, require);
  return loaded.exports as Exports;
}
