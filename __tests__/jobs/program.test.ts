import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, relative } from "node:path";
import { programText } from "../../constructs/jobs/program";

test("a delimiter of Nomad's templates in a program is refused", () => {
  const folder = mkdtempSync(join(tmpdir(), "gvfx-program-"));
  writeFileSync(join(folder, "nested.sh"), "echo {{}}\n");
  const file = relative("runtime", join(folder, "nested.sh"));
  expect(() => programText(file)).toThrow(/nested\.sh contains two opening braces in a row.*Fix: /);
  rmSync(folder, { recursive: true });
});
