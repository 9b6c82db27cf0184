/** The static files of the metrics page, which Prometheus serves. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { readRuntimeProgram } from "../jobs/program";
import { BUNDLES, type BundleName } from "../jobs/runtime-bundle.cjs";

/** Maps the metrics page's HTML, CSS and script file names to the bundles that provide their content. */
const DASHBOARD_BUNDLES: Readonly<Record<string, BundleName>> = {
  "index.html": "dashboard-page",
  "screen.css": "dashboard-style",
  "screen.mjs": "dashboard",
};

/** Returns the local paths of the uPlot chart library's files, keyed by the file names under which they are served. */
export function chartLibraryFiles(): Readonly<Record<string, string>> {
  const library = join(require.resolve("uplot"), "..");
  return {
    "uPlot.iife.min.js": join(library, "uPlot.iife.min.js"),
    "uPlot.min.css": join(library, "uPlot.min.css"),
    // uPlot's license requires its text to be distributed with the library.
    "LICENSE.uPlot": join(library, "../LICENSE"),
  };
}

/**
 * Returns the contents of the metrics page's HTML, CSS, script and chart library, keyed by the file names under which they
 * are served.
 */
export function dashboardFiles(): Readonly<Record<string, string>> {
  const chartFiles = Object.entries(chartLibraryFiles()).map(([name, path]) => [name, readFileSync(path, "utf8")]);
  const bundles = Object.entries(DASHBOARD_BUNDLES).map(([name, bundle]) => [
    name,
    readRuntimeProgram(BUNDLES[bundle].output),
  ]);
  return Object.fromEntries([...bundles, ...chartFiles]);
}
