/** The static files of the dashboard, which Prometheus serves. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { SOURCE_ROOT } from "../../environments/source-root";
import { programText } from "../jobs/program";
import { BUNDLES, bundleFile, type BundleName } from "../jobs/runtime-bundle.cjs";

/** The dashboard's own files: the bundle behind each name on the node. */
const DASHBOARD_BUNDLES: Readonly<Record<string, BundleName>> = {
  "index.html": "dashboard-page",
  "screen.css": "dashboard-style",
  "screen.mjs": "dashboard",
};

/** Returns the paths of uPlot's files, by their names on the node. */
export function chartLibraryFiles(): Readonly<Record<string, string>> {
  const library = join(require.resolve("uplot"), "..");
  return {
    "uPlot.iife.min.js": join(library, "uPlot.iife.min.js"),
    "uPlot.min.css": join(library, "uPlot.min.css"),
    // The license requires its text beside every copy.
    "LICENSE.uPlot": join(library, "../LICENSE"),
  };
}

/** Returns the contents of the page, its program and the chart library, by their names on the node. */
export function dashboardFiles(): Readonly<Record<string, string>> {
  const library = Object.entries(chartLibraryFiles()).map(([name, path]) => [name, readFileSync(path, "utf8")]);
  const own = Object.entries(DASHBOARD_BUNDLES).map(([name, bundle]) => [name, programText(BUNDLES[bundle].output)]);
  return Object.fromEntries([...own, ...library]);
}

/** Returns the paths of the files in {@link dashboardFiles}. Requires a writable runtime/ folder. */
export function screenSources(): Readonly<Record<string, string>> {
  const own = Object.entries(DASHBOARD_BUNDLES).map(([name, bundle]) => [name, bundleFile(SOURCE_ROOT, bundle)]);
  return { ...Object.fromEntries(own), ...chartLibraryFiles() };
}
