/** A saved plan that an operator reviewed. It is deployed only if it was made from the stack as it is now. */
import { readFileSync } from "node:fs";
import { text } from "node:stream/consumers";
import { fromBufferPromise } from "yauzl";
import { parseJson } from "../command/json";

/** Terraform keeps the configuration that it planned in the plan, the root module's files in this folder. */
const CONFIGURATION = "tfconfig/m-/cdk.tf.json";

/**
 * @param stackText text of the synthesized stack
 * @param gvfx how it is typed for this environment
 * @throws Error when the file is no plan, or is one of another stack, environment or revision
 */
export async function mustBePlanOf(stack: string, stackText: string, file: string, gvfx: string): Promise<void> {
  const content = readFileSync(file);
  // In HCP Terraform a saved plan only names a run, and the run's workspace knows its configuration.
  const { run_id: run } = (parseJson(content.toString("utf8")) ?? {}) as { readonly run_id?: unknown };
  if (typeof run === "string") return;
  const planned = await configurationIn(content).catch((error: Error) => {
    throw new Error(`${file} is not a Terraform plan (${error.message}).\nFix: ${gvfx} diff ${stack} --save plans`, {
      cause: error,
    });
  });
  if (planned !== stackText)
    throw new Error(
      `${file} is not a plan of ${stack} as it is now, but of another stack, environment or revision. ` +
        `Nothing was deployed.\nFix: ${gvfx} diff ${stack} --save plans, and review the new plan`,
    );
}

async function configurationIn(plan: Buffer): Promise<string | undefined> {
  const zip = await fromBufferPromise(plan);
  for await (const entry of zip.eachEntry())
    if (entry.fileName === CONFIGURATION) return await text(await zip.openReadStreamPromise(entry));
  return undefined;
}
