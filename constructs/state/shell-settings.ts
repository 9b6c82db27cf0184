/**
 * Decides which of the shell's variables may reach Terraform. gvfx removes the others. cdktf's CLI passes everything on,
 * so its synth refuses those that would change the state, the arguments or a provider's target.
 */
import { ProblemError } from "../../contracts/problem";
import type { Environment } from "../../environments/schema";

type Variables = Readonly<Record<string, string | undefined>>;

/**
 * Terraform's variables that are inherited: credentials, where providers come from, and TF_FORCE_LOCAL_BACKEND, with
 * which the pull request's workflow plans an HCP Terraform workspace's state on its own runner.
 */
const INHERITED =
  /^TF_(TOKEN_.+|CLI_CONFIG_FILE|PLUGIN_CACHE_.+|REGISTRY_.+|PROVIDER_DOWNLOAD_RETRY|APPEND_USER_AGENT|FORCE_LOCAL_BACKEND)$/;

/** Providers' variables that select another server or tenant where a stack leaves the argument unset. */
const PROVIDER_TARGETS: readonly string[] = [
  "CONSUL_NAMESPACE",
  "CONSUL_PARTITION",
  "NOMAD_NAMESPACE",
  "NOMAD_REGION",
  "TAILSCALE_BASE_URL",
  "TERRAFORM_VAULT_NAMESPACE_IMPORT",
  "VAULT_AGENT_ADDR",
  "VAULT_NAMESPACE",
  "VAULT_SET_NAMESPACE_FROM_TOKEN",
];

/** Returns the overrides of the shell's variables for a run of Terraform. An undefined value unsets a variable. */
export function overrideShellSettings({ backend }: Environment, variables: Variables): Variables {
  const removed = Object.keys(variables).filter(
    (name) => (/^(TF|TOFU)_/.test(name) && !INHERITED.test(name)) || PROVIDER_TARGETS.includes(name),
  );
  return {
    ...Object.fromEntries(removed.map((name) => [name, undefined])),
    // The variable takes precedence over `terraform workspace select`. A `cloud` block names its own workspace.
    ...(backend.kind === "local" && { TF_WORKSPACE: "default" }),
  };
}

/** Matches an argument in TF_CLI_ARGS that affects neither the state nor what is planned. */
const HARMLESS_ARGUMENT =
  /^--?(no-color|compact-warnings|upgrade|input=false|(parallelism|lock-timeout|plugin-dir)=\S+)$/;

/** Returns whether a variable would make cdktf's Terraform use another state, other arguments or another target. */
function isHarmful({ backend, nomad, vault, tailnet }: Environment, name: string, value: string): boolean {
  if (/^TF_CLI_ARGS(_|$)/.test(name)) return !value.split(/\s+/).every((word) => HARMLESS_ARGUMENT.test(word));
  switch (name) {
    case "TF_WORKSPACE":
      return backend.kind !== "local" || value !== "default";
    case "TF_DATA_DIR":
      return value !== ".terraform";
    case "TF_ENCRYPTION":
    case "TF_REATTACH_PROVIDERS":
      return true;
    case "CONSUL_NAMESPACE":
    case "CONSUL_PARTITION":
      return value !== "default";
    case "NOMAD_NAMESPACE":
      return value !== nomad.namespace && value !== "default";
    case "TAILSCALE_BASE_URL":
      return tailnet.enabled && !tailnet.controlServer;
    case "VAULT_AGENT_ADDR":
      return Boolean(vault);
    case "VAULT_NAMESPACE":
      return Boolean(vault) && !vault?.namespace;
    default:
      return false;
  }
}

/** @throws ProblemError that names every variable with which cdktf's CLI must not run Terraform */
export function requireHarmlessShellSettings(env: Environment, variables: Variables): void {
  const names = Object.entries(variables)
    .filter(([name, value]) => value?.trim() && isHarmful(env, name, value.trim()))
    .map(([name]) => name)
    .sort();
  if (names.length === 0) return;
  throw new ProblemError(
    "terraform-variables",
    { names },
    `cdktf would pass ${names.join(", ")} on to Terraform, which could then use another state, other arguments or another target than "${env.name}" has.\n` +
      `Nothing was done.\nFix: unset ${names.join(" ")}`,
  );
}
