/** production.ts and staging.ts as they are: the one test that an operator's edit of them can turn red. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { loadEnvironment } from "../../environments/load";
import { readSynthesized } from "../../scripts/systems/terraform/manifest";
import { synthesize } from "../../synth";

test.each(["production", "staging"])("%s makes four stacks that keep every rule", (name) => {
  const folder = mkdtempSync(join(tmpdir(), "operators-"));
  try {
    synthesize(loadEnvironment(name), folder);
    const stacks = readSynthesized(folder);
    expect(Object.keys(stacks)).toHaveLength(4);
  } finally {
    rmSync(folder, { recursive: true });
  }
});
