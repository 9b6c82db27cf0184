/** Verifies that a reviewed plan file was created from the stack's current configuration before it is deployed. */
import { readFileSync } from "node:fs";
import { text } from "node:stream/consumers";
import { fromBufferPromise } from "yauzl";
import { parseJson } from "../command/json";

/** Path of the root module's configuration inside a Terraform plan file, which is a zip archive. */
const PLAN_CONFIGURATION_ENTRY = "tfconfig/m-/cdk.tf.json";

/**
 * Checks that a saved plan was created from the current synthesized stack.
 * @param stackText the content of the stack's cdk.tf.json
 * @param gvfx the CLI invocation for this environment, for error messages
 * @throws Error if the file is not a plan, or is a plan of another stack, environment or revision
 */
export async function assertPlanMatchesStack(
  stack: string,
  stackText: string,
  file: string,
  gvfx: string,
): Promise<void> {
  const content = readFileSync(file);
  // With HCP Terraform, a saved plan contains only a run id. The configuration is in the workspace, so it cannot be
  // compared here.
  const { run_id: run } = (parseJson(content.toString("utf8")) ?? {}) as { readonly run_id?: unknown };
  if (typeof run === "string") return;
  const planned = await readPlanConfiguration(content).catch((error: Error) => {
    throw new Error(`${file} is not a Terraform plan (${error.message}).\nFix: ${gvfx} diff ${stack} --save plans`, {
      cause: error,
    });
  });
  if (planned !== stackText)
    throw new Error(
      `${file} does not match the current configuration of ${stack}: it was saved for another stack, environment or revision. ` +
        `Nothing was deployed.\nFix: ${gvfx} diff ${stack} --save plans, and review the new plan`,
    );
}

async function readPlanConfiguration(plan: Buffer): Promise<string | undefined> {
  const zip = await fromBufferPromise(plan);
  for await (const entry of zip.eachEntry())
    if (entry.fileName === PLAN_CONFIGURATION_ENTRY) return await text(await zip.openReadStreamPromise(entry));
  return undefined;
}
