/**
 * Keeps Terraform on the right local state when the stacks are synthesized to another folder, as with
 * `cdktf --output build/cdktf`. State paths are relative to cdktf.out/stacks/<stack>, so that they are the same on
 * every machine, and would resolve to an empty state from anywhere else (hashicorp/terraform-cdk#1723). An override
 * file supplies the absolute paths.
 */
import { readFileSync, realpathSync, rmSync } from "node:fs";
import { isAbsolute, join, resolve } from "node:path";
import { writeFileAtomically } from "../../contracts/atomic-file";
import { outputFolder } from "../../environments/output";
import type { Environment } from "../../environments/schema";
import { isStateEmpty } from "./missing-state";
import { STACK_FILES } from "./stack-guard";

interface StateReferences {
  readonly data?: {
    readonly terraform_remote_state?: Record<string, { readonly backend: string; readonly config: { path: string } }>;
  };
  readonly terraform: { readonly backend?: { readonly local?: { readonly path: string } } };
}

/** Writes state_override.tf.json into a stack's folder, or removes it if the relative state paths already work. */
export function writeStatePathOverride(env: Environment, folder: string): void {
  const file = join(folder, STACK_FILES.statePaths);
  const override = buildStatePathOverride(env, folder);
  if (override) writeFileAtomically(file, JSON.stringify(override, null, 2));
  else rmSync(file, { force: true });
}

function buildStatePathOverride({ name, backend }: Environment, folder: string): object | undefined {
  if (backend.kind !== "local" || isAbsolute(backend.folder)) return undefined;
  const root = resolve(realpathSync(folder), "../../..");
  const isDeployedFrom = (project: string): boolean =>
    !isStateEmpty(join(project, backend.folder, "foundation.tfstate"));
  // Keep the relative state paths if the default output folder is used, or if they are the only paths that lead to an
  // existing state.
  if (root === realpathSync(".") || (isDeployedFrom(root) && !isDeployedFrom("."))) return undefined;
  const anchor = ({ path }: { path: string }) => ({ path: resolve(outputFolder(name), "stacks", "stack", path) });
  const { terraform, data } = JSON.parse(readFileSync(join(folder, "cdk.tf.json"), "utf8")) as StateReferences;
  // A stack of the operator's may have, or read, another kind of backend.
  const remoteStates = Object.entries(data?.terraform_remote_state ?? {})
    .filter(([, state]) => state.backend === "local" && !state.config.path.includes("${"))
    .map(([id, { config }]) => [id, { backend: "local", config: anchor(config) }]);
  const local = terraform.backend?.local;
  return {
    ...(local && { terraform: { backend: { local: anchor(local) } } }),
    ...(remoteStates.length > 0 && { data: { terraform_remote_state: Object.fromEntries(remoteStates) } }),
  };
}
