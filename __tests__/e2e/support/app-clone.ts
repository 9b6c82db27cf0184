/** A clone of the app's checkout in GVFX_APP_SOURCE, in which tests commit changes to release. */
import { execFileSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { readAppCheckoutSettings, type AppCheckoutSettings } from "../../../lab/commands/app-source";

export function findMissingAppImages(): string | undefined {
  const source = readAppCheckoutSettings(process.env);
  return source && !source.only ? undefined : "GVFX_APP_SOURCE does not give all three images";
}

export class AppClone {
  readonly folder = mkdtempSync(join(tmpdir(), "gvfx-app-"));

  constructor(private readonly source: AppCheckoutSettings) {
    this.git("clone", "--quiet", source.checkout, ".");
  }

  git(...args: string[]): string {
    const author = ["-c", "user.name=test", "-c", "user.email=test@example.com"];
    return execFileSync("git", ["-C", this.folder, ...author, ...args], { encoding: "utf8" }).trim();
  }

  edit(file: string, from: string, to: string): void {
    const text = readFileSync(join(this.folder, file), "utf8");
    expect(text).toContain(from);
    writeFileSync(join(this.folder, file), text.replace(from, to));
  }

  commit(subject: string): void {
    this.git("add", "--all");
    this.git("commit", "--quiet", "--message", subject);
  }

  /** Commits a backend whose /health also answers `edited: true`. */
  changeOneLine(): void {
    this.edit("backend/src/api/routes/health.ts", 'status: "ok"', 'status: "ok", edited: true');
    this.commit("Change one line");
  }

  releaseCommand(): string {
    const { caFile } = this.source;
    return `release --yes --source ${this.folder} --build-arg TORCH=cpu FONTS=system${caFile ? ` --ca-file ${caFile}` : ""}`;
  }

  remove(): void {
    rmSync(this.folder, { recursive: true, force: true });
  }
}
