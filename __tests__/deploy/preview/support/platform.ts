/** Preview models, built from a real synth in a temporary folder. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { UNPINNED_IMAGES } from "../../../../contracts/images";
import { parseEnvironment } from "../../../../environments/parse";
import { production } from "../../../../environments/example";
import type { EnvironmentInput } from "../../../../environments/schema";
import { buildPlatformModel, type PlatformModel } from "../../../../scripts/deploy/preview/model";
import { readSynthesizedStacks } from "../../../../scripts/systems/terraform/manifest";
import { synthesize } from "../../../../synth";

export function modelOf(input: EnvironmentInput): PlatformModel {
  const environment = parseEnvironment(input.name, input);
  const outdir = mkdtempSync(join(tmpdir(), "gvfx-preview-"));
  try {
    // The operator's lock file must change no test, so name one that does not exist.
    synthesize({ ...environment, images: { ...environment.images, lockFile: join(outdir, "none.json") } }, outdir);
    return buildPlatformModel(environment, UNPINNED_IMAGES, readSynthesizedStacks(outdir));
  } finally {
    rmSync(outdir, { recursive: true });
  }
}

type Tailnet = Extract<EnvironmentInput["tailnet"], { enabled: true }>;
export const TAILNET = production.tailnet as Tailnet;

/** Names as long as the schema admits. */
export const LONG_NAMES: EnvironmentInput = {
  ...production,
  nodes: [
    { ...production.nodes[0], name: `${"a".repeat(61)}-1` },
    { ...production.nodes[1], name: `${"b".repeat(61)}-2` },
  ],
  witness: { ...production.witness, name: "w".repeat(63) },
  dataPlane: { ...production.dataPlane, node: `${"b".repeat(61)}-2` },
  replicas: { api: 3, frontend: 1, rlService: 4 },
  tailnet: { ...TAILNET, userGroup: `group:${"users-".repeat(12)}`, exitNodeTag: `tag:exit-${"far-".repeat(12)}away` },
};
