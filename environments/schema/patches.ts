/**
 * Schemas of the `patches` and `waivers` sections: docs/guides/extend.md. Synth checks them against the jobs and the
 * rules, so that a mistake in them cannot block a command that needs no stack, such as a halt.
 */
import * as z from "zod";
import { nonEmpty, withExample } from "./fields";

const PATCH_EXAMPLE = { task: { Config: { shm_size: 1_073_741_824 } } };

const patchSchema = withExample(z.record(z.string(), z.unknown()), PATCH_EXAMPLE);
/** Changes to a job in Nomad's API form: constructs/nomad/patch.ts. */
export type JobPatch = Readonly<z.output<typeof patchSchema>>;

export const patchesSchema = withExample(z.record(z.string(), patchSchema), { "gvfx-rl-service": PATCH_EXAMPLE });

const waiverSchema = z.strictObject({
  /** ID of the guardrail, as its error and docs/reference/guardrails.md show it. */
  rule: nonEmpty("known-fields"),
  /** ID of the job. */
  job: nonEmpty("gvfx-rl-service"),
  /** Why the job may break the rule. */
  reason: withExample(
    z.string().regex(/^(?=.*[\p{L}\p{N}])\P{Cc}+$/u, "must say, in one line, why the job may break the rule"),
    "trains on the GPU",
  ),
});
export type Waiver = Readonly<z.output<typeof waiverSchema>>;

export const waiversSchema = z.array(waiverSchema);
