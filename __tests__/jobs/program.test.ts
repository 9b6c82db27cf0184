import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, relative } from "node:path";
import { readRuntimeProgram } from "../../constructs/jobs/program";

test("a script to be embedded in a job is refused if it contains {{, which Nomad would treat as template syntax", () => {
  const folder = mkdtempSync(join(tmpdir(), "gvfx-program-"));
  writeFileSync(join(folder, "nested.sh"), "echo {{}}\n");
  const file = relative("runtime", join(folder, "nested.sh"));
  expect(() => readRuntimeProgram(file)).toThrow(/nested\.sh contains two opening braces in a row.*Fix: /);
  rmSync(folder, { recursive: true });
});
