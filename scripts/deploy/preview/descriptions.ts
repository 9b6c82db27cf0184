/** Text shared by the terminal preview and the HTML page. */
import type { PlatformModel } from "./model";
import { type StackModel, type CrossStackReference } from "./model/stacks";
import { NON_BREAKING_SPACE } from "./text/table";
import { pluralize } from "../../command/format";

/** Joins items as an English list: "a", "a and b", "a, b and c". */
export function joinWithAnd(items: readonly string[]): string {
  return items.length < 2 ? items.join("") : `${items.slice(0, -1).join(", ")} and ${items.at(-1)}`;
}

interface OverviewLine {
  readonly about: string;
  readonly text: string;
  /** True if the line is highlighted, because it needs action before a deploy. */
  readonly attention: boolean;
}

/** Returns the overview: stacks, jobs, guardrails, any waivers and patches, secrets and images. */
export function buildOverviewLines(model: PlatformModel): OverviewLine[] {
  const resources = model.stacks.reduce((sum, stack) => sum + stack.resources, 0);
  const apps = model.nodes.filter((node) => node.role === "app").map((node) => node.name);
  const witnesses = model.nodes.filter((node) => node.role === "witness").map((node) => node.name);
  const secrets = model.secrets.flatMap((path) => path.fields);
  const prompted = secrets.filter(({ origin, required }) => required && origin === "operator").length;
  const unpinned = model.images.filter((image) => image.digest === null);
  return [
    {
      about: "stacks",
      text: `${pluralize(resources, "resource")} in ${pluralize(model.stacks.length, "stack")}: ${model.stacks.map((stack) => stack.id).join(" → ")}`,
      attention: false,
    },
    {
      about: "jobs",
      text:
        `${pluralize(model.jobs.length, "job")} on ${joinWithAnd(apps)}; ` +
        `${joinWithAnd(witnesses)} only votes (${pluralize(model.nodes.length, "voter")}, ` +
        `quorum ${Math.floor(model.nodes.length / 2) + 1})`,
      attention: false,
    },
    {
      about: "rules",
      text: `${pluralize(model.rules.length, "guardrail")} passed for ${pluralize(model.jobs.length, "job")}${model.waivers.length > 0 ? ", except as waived" : ""}`,
      attention: false,
    },
    ...model.waivers.map(({ rule, job, reason }) => ({
      about: "waived",
      text: `${rule} for ${job}: ${reason}`,
      attention: false,
    })),
    ...(model.patched.length > 0 ? [{ about: "patched", text: joinWithAnd(model.patched), attention: false }] : []),
    {
      about: "secrets",
      text:
        `${secrets.filter((secret) => secret.required).length} of ${pluralize(secrets.length, "secret")} are ` +
        `required, in ${model.secretStore}; ` +
        `${prompted ? `you supply ${prompted} of them` : "all of them are generated"}`,
      attention: false,
    },
    {
      about: "images",
      text: imagesText(unpinned, model.images.length, model.requireImageDigests),
      attention: unpinned.length > 0 && model.requireImageDigests,
    },
  ];
}

function imagesText(unpinned: PlatformModel["images"], all: number, required: boolean): string {
  if (unpinned.length === 0) return `all ${all} are pinned by digest`;
  const which = `${unpinned.length} of ${all} have no digest yet`;
  if (!required) return `${which}; this environment deploys them unpinned`;
  // The first deploy can pin only an image with a known tag, and the app's images have none until they are pushed.
  const unbuilt = unpinned.filter(({ tag }) => tag === null).length;
  if (unbuilt === 0) return `${which}: the first deploy pins them`;
  const rest = unbuilt < unpinned.length ? ", and the first deploy pins the rest" : "";
  return `${which}: push the app's ${unbuilt}${rest}`;
}

interface MergedCrossStackReference extends CrossStackReference {
  /** Ids of the stacks that read this output of another stack in the same way. */
  readonly to: readonly string[];
}

/** Lists the cross-stack references, merging identical ones from different stacks. */
export function mergeCrossStackReferences(model: PlatformModel): MergedCrossStackReference[] {
  const lines = new Map<string, MergedCrossStackReference>();
  for (const stack of model.stacks) {
    for (const crossing of stack.reads) {
      const key = JSON.stringify(crossing);
      lines.set(key, { ...crossing, to: [...(lines.get(key)?.to ?? []), stack.id] });
    }
  }
  return [...lines.values()];
}

/** Formats a construct's resource types with their counts, such as "nomad_acl_policy, 3 vault_policy". */
export function formatResourceTypes(types: readonly { readonly type: string; readonly count: number }[]): string {
  return types.map(({ type, count }) => (count === 1 ? type : `${count}${NON_BREAKING_SPACE}${type}`)).join(", ");
}

/**
 * Health check and update settings that all service jobs share, so that the preview states them once. A field is empty
 * if the jobs differ.
 */
interface SharedJobSettings {
  readonly checkedEvery: string;
  readonly updateLimit: string;
  /** A sentence that states the health check and update settings common to all service jobs. Empty if none are. */
  readonly sentence: string;
}

export function findSharedJobSettings({ jobs }: PlatformModel): SharedJobSettings {
  const serving = jobs.filter((job) => job.updateLimit);
  const checkedEvery = sharedValueOrEmpty(serving.map((job) => job.checkedEvery));
  const updateLimit = sharedValueOrEmpty(serving.map((job) => job.updateLimit));
  const parts = [
    ...(checkedEvery ? [`health is checked every ${checkedEvery}`] : []),
    ...(updateLimit ? [`a new version must be ${updateLimit}`] : []),
  ];
  return { checkedEvery, updateLimit, sentence: parts.length ? `For every service, ${parts.join("; ")}.` : "" };
}

function sharedValueOrEmpty(values: readonly string[]): string {
  return new Set(values).size === 1 ? values[0] : "";
}

export function summarizeStack({ resources, kept, lookups, after }: StackModel): string {
  return [
    pluralize(resources, "resource"),
    ...(kept ? [`${kept} protected from destruction`] : []),
    ...(lookups ? [pluralize(lookups, "lookup")] : []),
    after.length ? `after ${joinWithAnd(after)}` : "first",
  ].join(", ");
}
