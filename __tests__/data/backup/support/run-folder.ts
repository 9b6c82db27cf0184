/** A temporary allocation folder for one backup run, in which tests run the job's scripts as Nomad would. */
import { spawnSync } from "node:child_process";
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";

export class RunFolder {
  readonly root = mkdtempSync(join(tmpdir(), "gvfx-backup-"));
  readonly data = join(this.root, "alloc/data");
  readonly steps = join(this.data, "steps");

  constructor() {
    mkdirSync(this.data, { recursive: true });
  }

  /** Runs one of the backup job's scripts with the environment variables of its task. */
  runScript(shell: "bash" | "sh", text: string, env: Readonly<Record<string, string>>) {
    const { status, stdout, stderr } = spawnSync(shell, ["-c", text], {
      env: {
        PATH: process.env.PATH ?? "",
        STEP_SECONDS: "60",
        NOMAD_ALLOC_ID: "b4d6",
        NOMAD_ALLOC_DIR: join(this.root, "alloc"),
        HOME: this.root,
        ...env,
      },
      encoding: "utf8",
    });
    return { status, stdout, stderr };
  }

  /** Returns the content of a step file, or undefined if no task has written it. */
  readStep(name: string): string | undefined {
    const file = join(this.steps, name);
    return existsSync(file) ? readFileSync(file, "utf8") : undefined;
  }

  write(path: string, text: string | Buffer): string {
    const file = join(this.data, path);
    mkdirSync(dirname(file), { recursive: true });
    writeFileSync(file, text);
    return file;
  }

  remove(): void {
    rmSync(this.root, { recursive: true, force: true });
  }
}
