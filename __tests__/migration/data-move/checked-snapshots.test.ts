import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createCachingSnapshotValidator } from "../../../migration/data-move/adapters/snapshot-validator";
import type { SnapshotProblem } from "../../../migration/snapshot/types";

test("snapshot validation is cached for a valid unchanged file, and repeated for a file that has changed or has problems", async () => {
  const folder = mkdtempSync(join(tmpdir(), "checked-"));
  try {
    const file = join(folder, "a.zip");
    let [polls, problems]: [number, SnapshotProblem[]] = [0, []];
    const check = createCachingSnapshotValidator({}, async (path) => ({
      path,
      bytes: ++polls,
      sha256: "",
      tables: [],
      files: undefined,
      problems,
    }));
    writeFileSync(file, "one");
    expect((await check(file)).bytes).toBe(1);
    expect((await check(file)).bytes).toBe(1);
    writeFileSync(file, "other");
    problems = [{ place: "p", what: "w", fix: "f" }];
    expect([(await check(file)).bytes, (await check(file)).bytes]).toEqual([2, 3]);
    await expect(check(join(folder, "none"))).rejects.toThrow(/ENOENT/);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
});
