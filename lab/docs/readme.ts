/**
 * Updates the headline figures in README.md from docs/reference/measured.md. The rest of the README is not generated.
 */
import { readFileSync } from "node:fs";
import { replaceTablesBetweenMarkers } from "./worker";

export const README_PAGE_PATH = "README.md";
const MEASUREMENTS = "docs/reference/measured.md";

export function renderReadmePage(): string {
  const figures = renderHeadlineFigures(readFileSync(MEASUREMENTS, "utf8"));
  return replaceTablesBetweenMarkers(readFileSync(README_PAGE_PATH, "utf8"), { figures }, README_PAGE_PATH);
}

/**
 * Renders the README's headline figures: each table row of measured.md that has a bold label, linked to its section.
 */
export function renderHeadlineFigures(measurements: string): string {
  const rows = measurements.split(/^## /m).flatMap((section) => {
    const anchor = section.split(/\r?\n/)[0].toLowerCase().replaceAll(" ", "-");
    return [...section.matchAll(/^\| \*\*(.+?)\*\* \| (.+?) \|/gm)].map(
      ([, label, value]) => `| [${label}](${MEASUREMENTS}#${anchor}) | ${value} |`,
    );
  });
  return ["| figure | measured |", "|---|---|", ...rows].join("\n");
}
