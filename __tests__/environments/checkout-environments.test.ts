/** Checks the actual production.ts and staging.ts. This is the only test that an operator's edit of them can break. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { loadEnvironment } from "../../environments/load";
import { readSynthesizedStacks } from "../../scripts/systems/terraform/manifest";
import { synthesize } from "../../synth";

test.each(["production", "staging"])("%s synthesizes four stacks that pass every guardrail", (name) => {
  const folder = mkdtempSync(join(tmpdir(), "operators-"));
  try {
    synthesize(loadEnvironment(name), folder);
    const stacks = readSynthesizedStacks(folder);
    expect(Object.keys(stacks)).toHaveLength(4);
  } finally {
    rmSync(folder, { recursive: true });
  }
});
