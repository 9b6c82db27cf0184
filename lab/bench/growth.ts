/**
 * Synthesizes an app stack with 1, 10 and 100 copies of every job, and prints each synthesis time in milliseconds as
 * JSON.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { performance } from "node:perf_hooks";
import { App, TerraformStack } from "cdktf";
import { Guardrails } from "../../constructs/guardrails/guardrails";
import { JOB_BUILDERS } from "../../constructs/jobs/catalog";
import { NomadJob } from "../../constructs/nomad/job";
import { nomadProvider } from "../../constructs/nomad/provider";
import { parseImageLock } from "../../contracts/images";
import { production } from "../../environments/example";
import { parseEnvironment } from "../../environments/parse";
import lockFile from "../../images.lock.json";

const environment = parseEnvironment("production", production);
const images = parseImageLock(lockFile);

function measureSynthesisMs(factor: number): number {
  const outdir = mkdtempSync(join(tmpdir(), "gvfx-growth-"));
  try {
    const start = performance.now();
    const app = new App({ outdir, stackTraces: false });
    const stack = new TerraformStack(app, "growth");
    nomadProvider(stack, { environment, caPem: "none" });
    for (let copy = 0; copy < factor; copy++) {
      for (const build of Object.values(JOB_BUILDERS)) {
        const job = build(environment, images);
        // Give each duplicate a new Terraform name but the original job id, because the guardrails look up by job id
        // which variables a job may read.
        new NomadJob(stack, `${job.id}-${copy}`, { job, preventDestroy: true }).resource.overrideLogicalId(
          `${job.id}-${copy}`,
        );
      }
    }
    Guardrails.on(stack, { protect: true, pairsOverridden: false });
    app.synth();
    return performance.now() - start;
  } finally {
    rmSync(outdir, { recursive: true });
  }
}

measureSynthesisMs(1); // warm-up: the first run includes compilation
const fastestSynthesisMs = (factor: number) => Math.min(...Array.from({ length: 3 }, () => measureSynthesisMs(factor)));
console.log(
  JSON.stringify({
    jobs: Object.keys(JOB_BUILDERS).length,
    x1: fastestSynthesisMs(1),
    x10: fastestSynthesisMs(10),
    x100: fastestSynthesisMs(100),
  }),
);
