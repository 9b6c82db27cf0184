/** The HCP Terraform workspaces, settings and variables that an environment needs. Has no side effects. */
import { usesEnvironmentBackend } from "../../../constructs/state/state-location";
import type { Environment } from "../../../environments/schema";
import {
  listDirectDependencies,
  orderStacks,
  type SynthesizedStack,
  type TerraformJson,
} from "../../systems/terraform/manifest";
import { chooseNomadToken } from "../../systems/terraform/nomad-role";
import { isOwnStack } from "../../../environments/sandbox";

export type HcpBackend = Extract<Environment["backend"], { kind: "hcp" }>;

/** Settings of every workspace: an operator confirms each run, and an agent on the tailnet executes it. */
export const WORKSPACE_SETTINGS = {
  "execution-mode": "agent",
  "auto-apply": false,
  "auto-apply-run-trigger": false,
  "global-remote-state": false,
  "queue-all-runs": false,
  "file-triggers-enabled": false,
  "speculative-enabled": true,
  "terraform-version": "~> 1.11.0",
} as const;

export interface DesiredWorkspaceVariable {
  readonly key: string;
  readonly purpose: string;
  /** Environment variables that may supply the value, in order of precedence. Only the first replaces a value. */
  readonly from: readonly string[];
}

export interface DesiredWorkspace {
  readonly stack: string;
  readonly name: string;
  /** Names of the workspaces that may read this workspace's state. */
  readonly readers: readonly string[];
  /** Names of the workspaces whose apply triggers a run of this workspace. */
  readonly triggeredBy: readonly string[];
  readonly variables: readonly DesiredWorkspaceVariable[];
}

/**
 * Returns the desired workspaces, in the stacks' deploy order. A stack of main.ts with a backend of its own gets none.
 *
 * - A workspace shares its state only with the stacks that refer to one of its values.
 * - An apply queues a run of the stacks that depend on it, which then waits for confirmation. The cutover stack has no
 *   trigger, so only an operator starts its runs.
 */
export function desiredWorkspaces(
  env: Environment,
  { workspacePrefix }: Pick<HcpBackend, "workspacePrefix">,
  stacks: Readonly<Record<string, SynthesizedStack>>,
): DesiredWorkspace[] {
  const nameOf = (stack: string): string => `${workspacePrefix}-${stack}`;
  const ids = orderStacks(stacks).filter(
    (stack) => !isOwnStack(stack) || usesEnvironmentBackend(env, stack, stacks[stack].terraform),
  );
  return ids.map((stack) => ({
    stack,
    name: nameOf(stack),
    readers: ids.filter((other) => readsWorkspace(stacks[other].terraform, nameOf(stack))).map(nameOf),
    triggeredBy: (stack === "cutover" ? [] : listDirectDependencies(stacks, stack))
      .filter((source) => ids.includes(source))
      .map(nameOf),
    variables: desiredVariables(env, stack, stacks[stack].terraform),
  }));
}

function readsWorkspace({ data }: TerraformJson, workspace: string): boolean {
  return Object.values(data?.terraform_remote_state ?? {}).some(
    ({ config }) =>
      (config as { readonly workspaces?: { readonly name?: string } } | undefined)?.workspaces?.name === workspace,
  );
}

/**
 * Lists the credentials that a stack's providers read from environment variables in an HCP Terraform run. Each
 * workspace gets only its own, so the app stack runs without foundation's privileges.
 */
function desiredVariables(env: Environment, stack: string, terraform: TerraformJson): DesiredWorkspaceVariable[] {
  const one = (key: string, purpose: string): DesiredWorkspaceVariable => ({
    key,
    purpose,
    from: [`HCP_${stack.toUpperCase().replace(/\W/g, "_")}_${key}`, ...(key === "NOMAD_TOKEN" ? [] : [key])],
  });
  const consul = env.consul.aclsEnabled
    ? [one("CONSUL_HTTP_TOKEN", stack === "foundation" ? "writes ACL objects" : "writes the switches and ACL objects")]
    : [];
  switch (stack) {
    case "foundation":
      return [
        ...(env.vultr.enabled ? [one("VULTR_API_KEY", "creates the witness")] : []),
        ...(env.tailnet.enabled
          ? [
              one("TAILSCALE_OAUTH_CLIENT_ID", "writes the tailnet policy"),
              one("TAILSCALE_OAUTH_CLIENT_SECRET", "writes the tailnet policy"),
            ]
          : []),
        ...(env.vault ? [one("VAULT_TOKEN", "writes mounts, roles and policies")] : []),
        ...consul,
      ];
    case "cutover":
      return [one("NOMAD_TOKEN", "foundation's management-token: cutover writes ACL objects"), ...consul];
    default: {
      const token = chooseNomadToken(env, stack, terraform);
      const why = token === "management-token" ? `: ${stack} has Nomad resources other than jobs and variables` : "";
      return token ? [one("NOMAD_TOKEN", `foundation's ${token}${why}`)] : [];
    }
  }
}
