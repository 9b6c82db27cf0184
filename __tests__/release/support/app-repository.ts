/** A real Git repository that stands in for the app's. Its commit ids are the same in every run. */
import { execFileSync } from "node:child_process";
import { mkdirSync, mkdtempSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";

const IDENTITY = { NAME: "test", EMAIL: "test@example.com", DATE: "2026-01-01T00:00:00Z" };
export const GIT_VARIABLES = {
  PATH: process.env.PATH,
  GIT_CONFIG_GLOBAL: "/dev/null",
  GIT_CONFIG_NOSYSTEM: "1",
  ...Object.fromEntries(
    Object.entries(IDENTITY).flatMap(([key, value]) =>
      ["AUTHOR", "COMMITTER"].map((role) => [`GIT_${role}_${key}`, value]),
    ),
  ),
};

export class AppRepository {
  readonly folder = mkdtempSync(join(tmpdir(), "gvfx app-"));

  constructor() {
    this.git("init", "--quiet");
  }

  git(...args: string[]): string {
    return execFileSync("git", ["-C", this.folder, ...args], { encoding: "utf8", env: GIT_VARIABLES }).trim();
  }

  write(files: Record<string, string>): void {
    for (const [name, text] of Object.entries(files)) {
      mkdirSync(dirname(join(this.folder, name)), { recursive: true });
      writeFileSync(join(this.folder, name), text);
    }
  }

  commit(subject: string, files: Record<string, string> = { "convex/data.ts": subject }): string {
    this.write(files);
    this.git("add", "--all");
    this.git("commit", "--quiet", "--message", subject);
    return this.git("rev-parse", "HEAD");
  }
}
