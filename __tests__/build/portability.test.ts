/** The quick tests run on the operator's Mac too: no /proc, no /dev/shm, no GNU tools. */
import { spawnSync } from "node:child_process";
import { readFileSync, readdirSync } from "node:fs";
import { join, relative, resolve } from "node:path";
import { listCliSources } from "../support/cli-sources";

const ROOT = resolve(__dirname, "../..");
const READS_LINUX_PATH = /\b(readFile|readdir|readlink|open|stat|mkdtemp)(Sync)?\(\s*["`]\/(proc|sys|dev\/shm)\b/;

/** Files that may use Linux-only paths: each has a fallback on other systems, or measures Linux itself. */
const ALLOWED = [
  "__tests__/lease/runtime/clock.test.ts",
  "lab/bench/lease.mjs",
  "lab/drills/tick-reader.ts",
  // Uses `ps` on other systems.
  "scripts/procedure/process-identity.ts",
  // Checks first that /proc exists.
  "scripts/systems/legacy/worker-guard.ts",
];

const filesIn = (folder: string): string[] =>
  readdirSync(join(ROOT, folder), { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => relative(ROOT, join(entry.parentPath, entry.name)));

test("neither the CLI nor a unit test reads /proc, /sys or /dev/shm, which macOS lacks, except for the allowlisted files", () => {
  const quick = filesIn("__tests__").filter((file) => /(?<!\.programs|\.e2e)\.test\.ts$/.test(file));
  const readers = [...quick, ...listCliSources()].filter((file) =>
    READS_LINUX_PATH.test(readFileSync(join(ROOT, file), "utf8")),
  );
  expect(readers.sort()).toEqual(ALLOWED);
});

test.each(["timeout 1 true", "stat -c %a .", "date +%s%N", "find . -prune -printf x"])(
  "inside a unit test, the GNU-only command %s fails with a message that macOS does not have it",
  (command) => {
    const { status, stderr } = spawnSync("sh", ["-c", command], { encoding: "utf8" });
    expect([status, stderr]).toEqual([127, expect.stringContaining("macOS does not have this")]);
  },
);

test("inside a unit test, the guard against GNU-only commands lets find run with portable options", () => {
  expect(spawnSync("sh", ["-c", "find . -prune"], { encoding: "utf8" }).stdout).toBe(".\n");
});
