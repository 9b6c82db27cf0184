/** Synthesized stacks as gvfx reads them from a manifest. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { STACK_IDS } from "../../../contracts/stacks";
import type { Environment } from "../../../environments/schema";
import { readSynthesizedStacks, type SynthesizedStack } from "../../../scripts/systems/terraform/manifest";
import { synthesize } from "../../../synth";

type Stacks = Record<string, SynthesizedStack>;

/** A double of the platform's stacks, without resources. */
export const EMPTY_STACKS: Stacks = Object.fromEntries(
  STACK_IDS.map((id) => [id, { dependencies: [], terraform: {} }]),
);

const synthesized = new WeakMap<Environment, Stacks>();

/** Synthesizes the platform's stacks, once for each environment. */
export function synthesizeWithManifest(environment: Environment): Stacks {
  const known = synthesized.get(environment);
  if (known) return known;
  const outdir = mkdtempSync(join(tmpdir(), "gvfx-manifest-"));
  try {
    synthesize(environment, outdir);
    const stacks = readSynthesizedStacks(outdir);
    synthesized.set(environment, stacks);
    return stacks;
  } finally {
    rmSync(outdir, { recursive: true, force: true });
  }
}
