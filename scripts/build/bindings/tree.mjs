/** Reads, compares and updates a folder, represented as a map from relative path to file content. */
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join, relative, sep } from "node:path";

/** Reads all files below `dir`, sorted by path so that the output does not depend on the file system. */
export function readTree(dir) {
  if (!existsSync(dir)) return new Map();
  const files = readdirSync(dir, { recursive: true, withFileTypes: true }).filter((entry) => entry.isFile());
  const paths = files.map((entry) => join(entry.parentPath ?? entry.path, entry.name)).sort();
  return new Map(paths.map((path) => [relative(dir, path).split(sep).join("/"), readFileSync(path, "utf8")]));
}

/** Lists the files in `dir` that are missing, changed or stale compared with `files`. */
export function diffTree(dir, files) {
  const present = readTree(dir);
  const paths = [...new Set([...files.keys(), ...present.keys()])].sort();
  return paths
    .filter((path) => files.get(path) !== present.get(path))
    .map((path) => ({ path: `${dir}/${path}`, state: classifyDifference(path, files, present) }));
}

function classifyDifference(path, files, present) {
  if (!present.has(path)) return "missing";
  return files.has(path) ? "changed" : "stale";
}

/** Writes and deletes files until `dir` contains exactly `files`. Returns the changes made. */
export function syncTree(dir, files) {
  const changes = diffTree(dir, files);
  for (const { path, state } of changes) {
    if (state === "stale") {
      rmSync(path);
      if (readdirSync(dirname(path)).length === 0) rmSync(dirname(path), { recursive: true });
      continue;
    }
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, files.get(path.slice(dir.length + 1)));
  }
  return changes;
}
