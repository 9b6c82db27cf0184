/** Scratch copies of the app's backend, as it is or with small edits. The checkout itself is only read. */
import { execFileSync } from "node:child_process";
import { cpSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";

export const APP_SOURCE = process.env.GVFX_APP_SOURCE?.trim();

/** Replaces text in every source file of the backend. */
export type Edit = readonly [search: string | RegExp, replacement: string];

/** The files that the worker needs. They include no `.env` file, which Bun would load and which may name real hosts. */
const PATHS = [
  ...["package.json", "bun.lock", "tsconfig.base.json", "packages", "frontend/package.json"],
  ...["backend/package.json", "backend/tsconfig.json", "backend/src"],
];

export class AppCopy {
  private readonly root = mkdtempSync(join(tmpdir(), "gvfx-app-"));
  readonly backend = join(this.root, "backend");

  /** Copies the app, and installs its dependencies as images/backend/Dockerfile does. */
  constructor(edits: readonly Edit[] = []) {
    try {
      for (const path of PATHS)
        cpSync(join(APP_SOURCE!, path), join(this.root, path), {
          recursive: true,
          filter: (source) => basename(source) !== "node_modules",
        });
      for (const edit of edits) this.apply(edit);
      const options = ["--frozen-lockfile", "--production", "--ignore-scripts", "--linker", "hoisted"];
      const workspaces = ["--filter", "tv-goldviewfx-backend", "--filter", "./packages/**"];
      execFileSync("bun", ["install", ...options, ...workspaces], { cwd: this.root, stdio: "pipe", env: process.env });
    } catch (error) {
      this.remove();
      throw error;
    }
  }

  private apply([search, replacement]: Edit): void {
    const sources = join(this.backend, "src");
    let isFound = false;
    for (const name of readdirSync(sources, { recursive: true, encoding: "utf8" })) {
      if (!name.endsWith(".ts")) continue;
      const text = readFileSync(join(sources, name), "utf8");
      const edited = text.replaceAll(search, replacement);
      if (edited === text) continue;
      writeFileSync(join(sources, name), edited);
      isFound = true;
    }
    if (!isFound)
      throw new Error(`the app does not contain ${search}, so the copy would be unchanged. Fix: update this edit`);
  }

  remove(): void {
    rmSync(this.root, { recursive: true, force: true });
  }
}
