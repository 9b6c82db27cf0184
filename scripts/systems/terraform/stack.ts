/** Terraform in a synthesized stack's folder, for every caller: initialized once for the stack's providers and state, and planned without a lock. */
import { createHash } from "node:crypto";
import { chmodSync, existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import type { RunResult } from "../run";
import { terraformBinary } from "./binary";

/** Runs Terraform in a stack's folder. @throws RunFailed when its status is not accepted */
export type RunTerraform = (args: readonly string[], accept: readonly number[]) => Promise<RunResult>;

/** "-upgrade": the stack names each provider's exact version, and the folder may still lock that of an earlier release. */
export const INIT = ["init", "-input=false", "-no-color", "-upgrade"] as const;
/** "-lock=false": a plan changes nothing, and must not block a deploy. */
export const PLAN = ["plan", "-detailed-exitcode", "-input=false", "-no-color", "-lock=false"] as const;
export const APPLY = ["apply", "-auto-approve", "-input=false", "-no-color"] as const;

export interface ApplyOptions {
  /** Addresses of resources that are destroyed and recreated, as if they were tainted. @default none */
  readonly replace?: readonly string[];
  /** Addresses of the only resources to deploy, with what they need. @default all */
  readonly targets?: readonly string[];
}

/** Arguments of an apply for what was chosen. */
export function applyArguments({ replace = [], targets = [] }: ApplyOptions): string[] {
  return [...replace.map((address) => `-replace=${address}`), ...targets.map((address) => `-target=${address}`)];
}

/** Status of a plan that would change something. */
export const CHANGES = 2;

/** Initializes where the program, the providers or the state differ from before: OpenTofu locks other providers than Terraform. @param folder of the stack */
export async function ensureInitialized(folder: string, init: () => Promise<unknown>): Promise<void> {
  const { terraform } = JSON.parse(readFileSync(join(folder, "cdk.tf.json"), "utf8")) as { terraform: unknown };
  const wanted = createHash("sha256")
    .update(JSON.stringify([terraformBinary(), terraform]))
    .digest("hex");
  const marker = markerIn(folder);
  if (existsSync(marker) && readFileSync(marker, "utf8") === wanted) return;
  await init();
  mkdirSync(dirname(marker), { recursive: true });
  writeFileSync(marker, wanted);
}

function markerIn(folder: string): string {
  return join(folder, ".terraform", "initialized");
}

/**
 * Saves a stack's plan in a file that only its user may read: it can hold secrets. Without a change there may be no file.
 * @param options of `terraform plan`
 * @returns as `terraform show -json` has it; undefined when an apply would do nothing
 * @throws RunFailed when there is no plan
 */
export async function savePlan(
  terraform: RunTerraform,
  file: string,
  options: readonly string[] = [],
): Promise<unknown> {
  const path = resolve(file);
  mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
  rmSync(path, { force: true });
  // Made before Terraform writes into it: other users may never read it.
  writeFileSync(path, "", { mode: 0o600 });
  const { status } = await terraform([...PLAN, ...options, `-out=${path}`], [0, CHANGES]);
  chmodSync(path, 0o600);
  if (status !== CHANGES) return undefined;
  return JSON.parse((await terraform(["show", "-json", path], [0])).output) as unknown;
}
