/** The static files of the dashboard, which Prometheus serves. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { programText } from "../jobs/program";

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
  return {
    "index.html": programText("dashboard.html"),
    "screen.css": programText("dashboard.css"),
    "screen.mjs": programText("dashboard.mjs"),
    ...Object.fromEntries(library),
  };
}
