/** Locates a stack's state in an environment's backend, without loading cdktf. */
import type { Environment } from "../../environments/schema";

/**
 * Path to the project root from cdktf.out/stacks/<stack>, where cdktf runs Terraform. A relative path keeps the output
 * machine-independent.
 */
const PROJECT_ROOT_FROM_STACK = "../../..";

/** Returns the path of a stack's local state, as seen from the stack's folder. */
export function localStatePath(folder: string, stack: string): string {
  return `${folder.startsWith("/") ? folder : `${PROJECT_ROOT_FROM_STACK}/${folder}`}/${stack}.tfstate`;
}

interface BackendBlocks {
  readonly backend?: { readonly local?: { readonly path?: string } };
  readonly cloud?: { readonly organization?: string; readonly workspaces?: { readonly name?: string } };
}

/**
 * Returns whether a synthesized stack keeps its state in the environment's backend.
 * @param json the stack's cdk.tf.json
 */
export function usesEnvironmentBackend({ backend }: Environment, stack: string, json: object): boolean {
  const { terraform = {} } = json as { readonly terraform?: BackendBlocks };
  return backend.kind === "local"
    ? terraform.backend?.local?.path === localStatePath(backend.folder, stack)
    : terraform.cloud?.organization === backend.organization &&
        terraform.cloud.workspaces?.name === `${backend.workspacePrefix}-${stack}`;
}
