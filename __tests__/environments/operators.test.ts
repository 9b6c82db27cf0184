/** Checks the actual production.ts and staging.ts. This is the only test that an operator's edit of them can break. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { findPlaceholders } from "../../environments/placeholders";
import { readEnvironmentFile } from "../../environments/from-file";
import { loadEnvironment } from "../../environments/load";
import type { EnvironmentFile } from "../../environments/schema";
import { environmentDigest, isShippedExample } from "../../environments/shipped";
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

test("production.ts is recognized as the shipped example, unless its machines were filled in", () => {
  const production = readEnvironmentFile(resolve("environments/production.ts")) as EnvironmentFile;
  const filledIn = !findPlaceholders(production).some(({ path }) => path.startsWith("nodes"));
  const fix = `after a change of the shipped example, put ${environmentDigest(production)} into environments/shipped.ts`;
  expect({ shipped: isShippedExample("production", production), fix }).toEqual({ shipped: !filledIn, fix });
});
