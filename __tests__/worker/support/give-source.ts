/** Loads scripts/worker/handover.ts, either unchanged or with one planted defect. */
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { buildSync } from "esbuild";

type Give = typeof import("../../../scripts/worker/handover").handOverWorker;

const FOLDER = join(__dirname, "../../../scripts/worker");
const SOURCE = readFileSync(join(FOLDER, "handover.ts"), "utf8");

/** @param defect its text must occur exactly once in the source, so that an outdated defect is noticed */
export function loadGive(defect?: { readonly text: string; readonly by: string }): Give {
  if (defect && SOURCE.split(defect.text).length !== 2)
    throw new Error(
      `${JSON.stringify(defect.text)} is ${SOURCE.split(defect.text).length - 1} times in handover.ts, and must be there once: adapt the planted defect`,
    );
  const contents = defect ? SOURCE.replace(defect.text, () => defect.by) : SOURCE;
  const [{ text }] = buildSync({
    stdin: { contents, resolveDir: FOLDER, loader: "ts" },
    bundle: true,
    packages: "external",
    platform: "node",
    format: "cjs",
    write: false,
  }).outputFiles;
  const loaded = { exports: {} as { handOverWorker: Give } };
  new Function("module", "exports", "require", text)(loaded, loaded.exports, createRequire(__filename));
  return loaded.exports.handOverWorker;
}
