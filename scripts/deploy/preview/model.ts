/** Builds the model of what would be deployed, from which both the terminal preview and the HTML page are rendered. */
import { declaredJobs } from "../../../constructs/jobs/declared";
import { serviceJobs } from "../../../constructs/jobs/service";
import { volumeBackupJobs } from "../../../constructs/jobs/volume-backup";
import type { ImageLock } from "../../../contracts/images";
import { JOB_KEYS } from "../../../contracts/services";
import { RESOURCE_RULES } from "../../../constructs/guardrails/guardrails";
import { JOB_RULES } from "../../../constructs/guardrails/rules";
import type { Environment } from "../../../environments/schema";
import { buildTailnetAccessModel, type TailnetAccessModel } from "./model/access";
import {
  deriveNetworkFlows,
  listNonJobNetworkEndpoints,
  type NetworkFlow,
  type NetworkFlowEndpoint,
} from "./model/flows";
import { buildImageModels, type ImageModel } from "./model/images";
import { buildJobModel, buildAllJobSpecs, type JobModel } from "./model/jobs";
import { buildNodeModels, type NodeModel } from "./model/nodes";
import { readBackPatch } from "./model/patched";
import { buildSecretPathModels, type SecretPathModel } from "./model/secrets";
import { buildStackModels, findStackOfJob, type StackModel } from "./model/stacks";
import type { SynthesizedStack } from "../../systems/terraform/manifest";
import { secretStoreName } from "../../systems/secret-store";
import { pluralize } from "../../command/format";

export interface PlatformModel {
  readonly environment: string;
  readonly stacks: readonly StackModel[];
  readonly nodes: readonly NodeModel[];
  readonly jobs: readonly JobModel[];
  /** The endpoints of the network flows in the topology diagram: jobs, people and external systems. */
  readonly parties: readonly NetworkFlowEndpoint[];
  readonly flows: readonly NetworkFlow[];
  readonly access: TailnetAccessModel;
  /** Display name of the secret store: "Vault" or "Nomad Variables". */
  readonly secretStore: string;
  readonly secrets: readonly SecretPathModel[];
  readonly images: readonly ImageModel[];
  /** True if the environment refuses to deploy an image without a digest. */
  readonly requireImageDigests: boolean;
  /** The guardrails, all of which passed unless they are waived: a violation fails synthesis before a preview is built. */
  readonly rules: readonly { readonly id: string; readonly rule: string }[];
  readonly waivers: NonNullable<Environment["waivers"]>;
  /** IDs of the jobs that the environment patches. */
  readonly patched: readonly string[];
}

/** Builds the preview's model of what would be deployed. @param stacks the synthesized stacks, by stack id */
export function buildPlatformModel(
  environment: Environment,
  lock: ImageLock,
  stacks: Readonly<Record<string, SynthesizedStack>>,
): PlatformModel {
  const specs = buildAllJobSpecs(environment, lock);
  const deployed = [
    ...SORTED_JOB_KEYS.map((key) => specs[key]),
    ...serviceJobs(environment, lock),
    ...volumeBackupJobs(environment, lock),
    ...declaredJobs(environment, lock),
  ].flatMap((spec) => {
    const stack = findStackOfJob(spec.id, stacks);
    return stack ? [{ spec: readBackPatch(spec), stack }] : [];
  });
  const ordered = deployed.map(({ spec }) => spec);
  const jobs = deployed.map(({ spec, stack }) => buildJobModel(environment, spec, stack));
  const jobParties = jobs.map((job): NetworkFlowEndpoint => ({
    id: job.id,
    kind: "job",
    label: job.id,
    detail: job.kind === "replicated" ? pluralize(job.count, "replica") : job.copies,
  }));
  return {
    environment: environment.name,
    stacks: buildStackModels(stacks),
    nodes: buildNodeModels(environment),
    jobs,
    parties: [...jobParties, ...listNonJobNetworkEndpoints(environment)],
    flows: deriveNetworkFlows(environment, ordered),
    access: buildTailnetAccessModel(environment),
    secretStore: secretStoreName(environment),
    secrets: buildSecretPathModels(environment),
    images: buildImageModels(environment, lock, ordered),
    requireImageDigests: environment.requireImageDigests,
    rules: [...JOB_RULES, ...RESOURCE_RULES].map(({ id, rule }) => ({ id, rule })),
    waivers: environment.waivers ?? [],
    patched: Object.keys(environment.patches ?? {}),
  };
}

/**
 * Display order of the jobs, from user-facing to storage, so that callers appear above callees. Unlisted jobs come
 * last.
 */
const JOB_DISPLAY_ORDER = [
  "gateway",
  "frontend",
  "api",
  "rlService",
  "worker",
  "guardian",
  "convex",
  "backup",
  "backupStream",
  "backupRehearsal",
  "postgres",
  "objectstore",
];
const SORTED_JOB_KEYS = [...JOB_KEYS].sort((a, b) => displayRank(a) - displayRank(b));

function displayRank(key: string): number {
  const index = JOB_DISPLAY_ORDER.indexOf(key);
  return index === -1 ? JOB_DISPLAY_ORDER.length : index;
}
