/** Lets a first deploy resume after the creation of a protected job failed or was interrupted. */
import { z } from "zod";
import type { SynthesizedStack } from "../../systems/terraform/manifest";
import type { StackId, Terraform } from "../../systems/terraform/terraform";

const stateSchema = z.object({
  values: z
    .object({
      root_module: z.object({
        resources: z.array(z.object({ address: z.string(), tainted: z.boolean().optional() })).default([]),
      }),
    })
    .optional(),
});

/**
 * Runs `terraform untaint` on the jobs with prevent_destroy whose creation failed. Terraform would have to replace such
 * a job but may not, so every plan would fail. Keeping the job is safe: Nomad keeps restarting it, and the first
 * deploy's final health check verifies it.
 * @returns the addresses that were tainted
 */
export async function untaintProtectedJobs(
  terraform: Pick<Terraform, "runReadOnly" | "untaint">,
  stack: StackId,
  synthesized: SynthesizedStack,
): Promise<string[]> {
  const guarded = Object.entries(synthesized.terraform.resource?.nomad_job ?? {}).flatMap(([name, { lifecycle }]) =>
    lifecycle?.prevent_destroy ? [`nomad_job.${name}`] : [],
  );
  if (guarded.length === 0) return [];
  const { values } = stateSchema.parse(JSON.parse((await terraform.runReadOnly(stack, ["show", "-json"])).output));
  const addresses = (values?.root_module.resources ?? []).flatMap(({ address, tainted }) =>
    tainted && guarded.includes(address) ? [address] : [],
  );
  for (const address of addresses) await terraform.untaint(stack, address);
  return addresses;
}
