/** Starts the lab once for all end-to-end tests, and saves the command's output for the tests that read it. */
import { mkdirSync, writeFileSync } from "node:fs";
import { findCarriedRate } from "./sustainable-rate";
import { canHaveTailnet, findMissing, gvfxLab, UP_OUTPUT } from "./lab-fixture";
import { printDiagnostics } from "./lab-diagnostics.cjs";

export default async function setUp(): Promise<void> {
  const missing = findMissing();
  // Test files run in separate processes, which inherit this variable.
  process.env.GVFX_E2E_MISSING = missing ?? "";
  if (missing !== undefined) {
    process.stderr.write(`not run: the lab and every test in it (${missing})\n`);
    return;
  }
  if (!canHaveTailnet()) {
    process.env.GVFX_E2E_LAB = "lab-without-tailnet";
    process.stderr.write("the lab has a container network for its tailnet: headscale's image is not to be had\n");
  }
  try {
    const { output } = await gvfxLab("up", "--timings");
    mkdirSync(".gvfx/lab", { recursive: true });
    writeFileSync(UP_OUTPUT, output);
    process.stderr.write(`${output}\n`);
    await findCarriedRate("http://127.0.0.1:18787");
  } catch (error) {
    // Neither reporters nor the teardown run after this.
    printDiagnostics("the lab did not come up");
    if (!process.env.GVFX_E2E_KEEP)
      await gvfxLab("down").catch((left: Error) => process.stderr.write(`${left.message}\n`));
    throw error;
  }
}
