/** Lists the source files of the CLI, for the tests that search all of them. */
import { readdirSync } from "node:fs";

const LAB_FOLDERS = [
  "add-on",
  "bench",
  "commands",
  "conformance",
  "dataset",
  "docs",
  "drills",
  "screenshot",
  "systems",
];

/** Returns the sorted paths, relative to the project's root. */
export function listCliSources(): string[] {
  return ["scripts", "migration", ...LAB_FOLDERS.map((name) => `lab/${name}`)]
    .flatMap((folder) => readdirSync(folder, { recursive: true, encoding: "utf8" }).map((file) => `${folder}/${file}`))
    .filter((file) => /\.\w+$/.test(file))
    .sort();
}
