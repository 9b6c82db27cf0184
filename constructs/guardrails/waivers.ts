/** Waivers: the environment's exceptions to the guardrails, each for one rule and one job. */
import { TerraformStack } from "cdktf";
import type { Construct } from "constructs";
import { escapeTemplates } from "../../contracts/escaping";
import { JOBS } from "../../contracts/services";
import { WAIVER_RESOURCE_PREFIX } from "../../contracts/waivers";
import type { Waiver } from "../../environments/schema/patches";
import { TerraformData } from "../state/terraform-data";
import { RESOURCE_RULES } from "./resource-rules";
import { JOB_RULES } from "./rules";

const RULES = [...JOB_RULES, ...RESOURCE_RULES];

type Subject = Pick<Waiver, "rule" | "job">;

function isWaivable({ rule, job }: Subject): boolean {
  // Terraform would start a replacement of the worker's job without waiting for the old one to stop.
  if (rule === "protected" && job === JOBS.worker) return false;
  return RULES.some(({ id, waivable }) => id === rule && waivable);
}

const covers = ({ rule, job }: Subject, violation: string): boolean => violation.startsWith(`[${rule}] ${job}: `);

/** Returns a job's violations that no waiver covers. Those that one could cover end with the waiver to write. */
export function applyWaivers(job: string, violations: readonly string[], waivers: readonly Waiver[]): string[] {
  return violations.flatMap((violation) => {
    const rule = /^\[([\w-]+)\]/.exec(violation)![1];
    if (!isWaivable({ rule, job })) return [violation];
    if (waivers.some((waiver) => waiver.rule === rule && waiver.job === job)) return [];
    return [
      `${violation}; or add to the environment's waivers, with your reason: { rule: "${rule}", job: ${JSON.stringify(job)}, reason: "…" }`,
    ];
  });
}

/**
 * Returns an error for each waiver that is repeated, names no job or no waivable rule, or waives nothing.
 * @param violationsOf returns a job's violations before any waiver
 */
export function findWaiverErrors(
  waivers: readonly Waiver[],
  jobs: readonly string[],
  violationsOf: (job: string) => readonly string[],
): string[] {
  const describeError = (waiver: Waiver, index: number): string | undefined => {
    const { rule, job } = waiver;
    if (!RULES.some(({ id }) => id === rule)) {
      const ids = RULES.filter(({ waivable }) => waivable).map(({ id }) => id);
      return `there is no rule ${JSON.stringify(rule)}. Fix: use one of ${ids.join(", ")}`;
    }
    if (!isWaivable(waiver)) return `${rule} cannot be waived for ${job}. Fix: remove the waiver, and change the job`;
    if (!jobs.includes(job)) return `there is no job ${JSON.stringify(job)}. Fix: use one of ${jobs.join(", ")}`;
    if (waivers.findIndex((other) => other.rule === rule && other.job === job) < index)
      return `${rule} is already waived for ${job}. Fix: keep one waiver`;
    return violationsOf(job).some((violation) => covers(waiver, violation))
      ? undefined
      : `${job} does not break ${rule}, so the waiver would only hide a later mistake. Fix: remove it`;
  };
  return waivers.flatMap((waiver, index) => {
    const error = describeError(waiver, index);
    return error ? [`waivers[${index}]: ${error}`] : [];
  });
}

/**
 * Records a waiver as a resource in the stack of `scope`, and in no other, so that a plan shows when it is added,
 * changed or removed. The job's Meta is not used, because changing it restarts the job.
 */
export function recordWaiver(scope: Construct, { rule, job, reason }: Waiver): void {
  const id = `${WAIVER_RESOURCE_PREFIX}${rule}_${job}`.replace(/[^\w-]/g, "_");
  for (const { node } of scope.node.root.node.findAll().filter(TerraformStack.isStack)) node.tryRemoveChild(id);
  const input = { rule: escapeTemplates(rule), job: escapeTemplates(job), reason: escapeTemplates(reason) };
  new TerraformData(TerraformStack.of(scope), id, { input }).overrideLogicalId(id);
}
