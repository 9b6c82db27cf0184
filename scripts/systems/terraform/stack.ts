/**
 * Runs `terraform init` (skipped while providers and backend are unchanged) and `terraform plan` (without the state
 * lock) in a synthesized stack's folder.
 */
import { createHash } from "node:crypto";
import { chmodSync, existsSync, readFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { allowInDryRun } from "../../command/write-guard";
import { replaceFile } from "../replace-file";
import type { RunResult } from "../run";
import { terraformBinary } from "./binary";

/** Runs Terraform in a stack's folder. @throws RunFailed when its status is not accepted */
export type TerraformRunner = (args: readonly string[], accept: readonly number[]) => Promise<RunResult>;

/**
 * Arguments of `terraform init`. "-upgrade" is needed because the lock file may hold an earlier release's provider
 * versions; the stack pins exact ones.
 */
export const INIT_ARGUMENTS = ["init", "-input=false", "-no-color", "-upgrade"] as const;
/**
 * Arguments of `terraform plan`. It takes no state lock, because a plan changes nothing and must not block a deploy.
 */
export const PLAN_ARGUMENTS = ["plan", "-detailed-exitcode", "-input=false", "-no-color", "-lock=false"] as const;

export interface ApplyOptions {
  /** Addresses of resources that are destroyed and recreated, as if they were tainted. @default none */
  readonly replace?: readonly string[];
  /** Addresses of the only resources to apply, along with their dependencies. @default all */
  readonly targets?: readonly string[];
}

/** Returns the `-replace` and `-target` arguments for a plan. */
export function buildReplaceAndTargetArguments({ replace = [], targets = [] }: ApplyOptions): string[] {
  return [...replace.map((address) => `-replace=${address}`), ...targets.map((address) => `-target=${address}`)];
}

/** Exit status of `terraform plan -detailed-exitcode` when there are changes. */
export const PLAN_HAS_CHANGES_STATUS = 2;

/**
 * Calls `init` if the executable, providers, modules or backend have changed since the last time. The executable matters because
 * OpenTofu locks different providers than Terraform.
 * @param folder the stack's folder
 */
export async function ensureInitialized(folder: string, init: () => Promise<unknown>): Promise<void> {
  const { terraform, module = {} } = JSON.parse(readFileSync(join(folder, "cdk.tf.json"), "utf8")) as {
    readonly terraform: unknown;
    readonly module?: Readonly<Record<string, { readonly source: unknown; readonly version?: unknown }>>;
  };
  const modules = Object.entries(module).map(([name, { source, version }]) => [name, source, version]);
  const wanted = createHash("sha256")
    .update(JSON.stringify([terraformBinary(), terraform, ...modules]))
    .digest("hex");
  const marker = initMarkerPath(folder);
  if (existsSync(marker) && readFileSync(marker, "utf8") === wanted) return;
  await init();
  allowInDryRun("cache", () => replaceFile(marker, wanted));
}

function initMarkerPath(folder: string): string {
  return join(folder, ".terraform", "initialized");
}

/**
 * Saves a stack's plan in a file that only its owner can read, because it may hold secrets. The file may be absent if
 * there are no changes.
 * @param options extra arguments for `terraform plan`
 * @returns the plan as printed by `terraform show -json`; undefined if there are no changes
 * @throws RunFailed when planning fails
 */
export async function savePlan(
  terraform: TerraformRunner,
  file: string,
  options: readonly string[] = [],
): Promise<unknown> {
  const path = resolve(file);
  // Create the file with mode 0600 before Terraform writes to it, so that it is never readable by others.
  allowInDryRun("temporary", () => replaceFile(path, "", { secret: true }));
  const { status } = await terraform([...PLAN_ARGUMENTS, ...options, `-out=${path}`], [0, PLAN_HAS_CHANGES_STATUS]);
  chmodSync(path, 0o600);
  if (status !== PLAN_HAS_CHANGES_STATUS) return undefined;
  return JSON.parse((await terraform(["show", "-json", path], [0])).output) as unknown;
}
