/** Helpers for the tests of an operator's environment: docs/guides/review.md#snapshot-tests. */
import type { ApiConstraint, ApiJob } from "./constructs/nomad/api";
import { UNPINNED_IMAGES } from "./contracts/images";
import { listJobs, synthesizeProject } from "./scripts/deploy/render/project-stacks";
import { toReadableStack } from "./scripts/deploy/render/readable-stack";
import type { TerraformJson } from "./scripts/systems/terraform/manifest";

/** The environment variables, besides PATH, that the app needs to start. */
const INHERITED_VARIABLES = ["HOME", "TMPDIR", "NODE_OPTIONS", "NODE_PATH", "GVFX_STACK_TRACES"];

export interface TestedGroup {
  readonly name: string;
  /** The number of replicas. Undefined for a job that runs on every eligible node. */
  readonly count: number | undefined;
  /** The constraints of the job, the group and its tasks, such as "node.class != witness". */
  readonly constraints: readonly string[];
}

export interface TestedJob {
  readonly groups: readonly TestedGroup[];
  /** The job as Terraform submits it to Nomad's API, with its programs. */
  readonly json: ApiJob;
}

export interface TestedEnvironment {
  /** Each stack's Terraform JSON by name, with its jobs as HCL, and a marker for each program and secret. */
  readonly stacks: Readonly<Record<string, Readonly<Record<string, unknown>>>>;
  /** The Nomad jobs of all stacks, by ID. */
  readonly jobs: Readonly<Record<string, TestedJob>>;
}

/**
 * Runs the app that cdktf.json names, in a temporary folder. It needs no network, credentials or Terraform. The result
 * does not depend on the image lock, the CA file or the key rotation state, which gvfx's commands change.
 * @param environment a name or a file, as in GVFX_ENV
 * @param variables environment variables for the app. It does not inherit yours, which may be secret
 * @throws Error if the app fails, for example at a guardrail
 */
export function synthesizeEnvironment(
  environment: string,
  variables: Readonly<Record<string, string>> = {},
): TestedEnvironment {
  const inherited = Object.fromEntries(INHERITED_VARIABLES.map((name) => [name, process.env[name]]));
  return inspectStacks(synthesizeProject(environment, UNPINNED_IMAGES, { ...inherited, ...variables }));
}

/**
 * Returns the same view of stacks that you synthesized yourself.
 * @param stacks the parsed cdk.tf.json of each stack, by name
 */
export function inspectStacks(stacks: Readonly<Record<string, object>>): TestedEnvironment {
  const all = stacks as Readonly<Record<string, TerraformJson>>;
  return {
    stacks: Object.fromEntries(
      Object.keys(all)
        .sort()
        .map((name) => [name, toReadableStack(all[name])]),
    ),
    jobs: Object.fromEntries(
      listJobs(Object.values(all)).map(({ name, job }) => [name, { groups: listGroups(job), json: job }]),
    ),
  };
}

function listGroups(job: ApiJob): TestedGroup[] {
  return job.TaskGroups.map((group) => ({
    name: group.Name,
    count: group.Count,
    constraints: [job, group, ...group.Tasks].flatMap(listConstraints),
  }));
}

function listConstraints(block: object): string[] {
  const { Constraints } = block as { readonly Constraints?: readonly Partial<ApiConstraint>[] };
  return (Constraints ?? []).map(({ LTarget, Operand = "=", RTarget }) =>
    [LTarget?.replace(/^\$\{(.*)\}$/, "$1"), Operand, RTarget].filter(Boolean).join(" "),
  );
}
