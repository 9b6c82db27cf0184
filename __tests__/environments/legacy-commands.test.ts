/** The default commands for the legacy host, in a real shell with a double of bun. */
import { execFileSync } from "node:child_process";
import { existsSync, mkdirSync, mkdtempSync, readFileSync, realpathSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { LEGACY_PID_FILES, legacyCommands } from "../../environments/schema/legacy-commands";

test("startWorker starts the worker alone, with the app's settings, and only once", async () => {
  const folder = realpathSync(mkdtempSync(join(tmpdir(), "gvfx legacy ")));
  const read = (file: string): string =>
    existsSync(join(folder, file)) ? readFileSync(join(folder, file), "utf8") : "";
  mkdirSync(join(folder, "backend"));
  writeFileSync(join(folder, "backend", ".env"), "CONVEX_URL=http://convex\n");
  writeFileSync(join(folder, "bun"), '#!/bin/sh\necho "$CONVEX_URL $*"\nexec sleep 30\n', { mode: 0o755 });
  const start = (): string => {
    const env = { PATH: `${folder}:${process.env.PATH}` };
    execFileSync("sh", ["-c", legacyCommands(3000).startWorker], { cwd: folder, env, stdio: "ignore" });
    return read(LEGACY_PID_FILES.worker);
  };
  const pid = start();
  try {
    expect(start()).toBe(pid);
    for (let left = 200; left > 0 && read("backend-jobs.log") === ""; left--) await sleep(25);
    expect(read("backend-jobs.log")).toBe(`http://convex run ${folder}/backend/src/jobs/worker.ts\n`);
  } finally {
    if (Number(pid) > 0) process.kill(Number(pid));
    rmSync(folder, { recursive: true });
  }
});
