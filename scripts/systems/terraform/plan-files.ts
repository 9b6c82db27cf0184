/** Manages the temporary plan files. */
import { mkdirSync, mkdtempSync, readdirSync, rmSync, statSync } from "node:fs";
import { join } from "node:path";
import type { Environment } from "../../../environments/schema";

/** Returns the path of a stack's plan file in `folder`. */
export function planFilePath(folder: string, stack: string): string {
  return join(folder, `${stack}.tfplan`);
}

/** Age at which a plan folder counts as abandoned: one day, which is longer than any deploy. */
const ABANDONED_AFTER_MS = 86_400_000;

/**
 * Calls `use` with a temporary folder for plan files, and then deletes it, because plans can contain secrets.
 * Concurrent runs get separate folders.
 */
export async function withTemporaryPlanFolder<T>(
  { name }: Pick<Environment, "name">,
  use: (folder: string) => Promise<T>,
): Promise<T> {
  const all = join(".gvfx", "plans", name);
  mkdirSync(all, { recursive: true, mode: 0o700 });
  // Delete the folders that killed runs left behind.
  for (const left of readdirSync(all))
    if (Date.now() - (statSync(join(all, left), { throwIfNoEntry: false })?.mtimeMs ?? Infinity) > ABANDONED_AFTER_MS)
      rmSync(join(all, left), { recursive: true, force: true });
  const folder = mkdtempSync(join(all, "run-"));
  try {
    return await use(folder);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}
