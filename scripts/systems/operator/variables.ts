/** Terraform's credentials for planning or deploying a stack. */
import { outputFolder } from "../../../environments/output";
import type { Environment } from "../../../environments/schema";
import { readStackConfiguration } from "../terraform/manifest";
import { chooseNomadTokenForLocalState } from "../terraform/nomad-role";
import { buildHcpTokenVariables } from "../terraform/token";
import { requireUsableConsulAddress, resolveNomadAddresses, resolveVaultAddress } from "./addresses";
import { readLocalStackOutput } from "./local-state";
import { isOwnStack } from "../../../environments/sandbox";

/** Environment variables to add to a child process; undefined unsets an inherited one. */
type ChildProcessEnvOverrides = Readonly<Record<string, string | undefined>>;

const BASE_TERRAFORM_VARIABLES: ChildProcessEnvOverrides = { CHECKPOINT_DISABLE: "1", TF_IN_AUTOMATION: "1" };

/**
 * Unsets the Nomad connection variables used by other gvfx commands: they would override the platform's provider
 * settings, and NOMAD_CACERT conflicts with its CA ("ca_pem conflicts with ca_file").
 */
const WITHOUT_NOMAD_CONNECTION: ChildProcessEnvOverrides = {
  NOMAD_ADDR: undefined,
  NOMAD_CACERT: undefined,
  NOMAD_CAPATH: undefined,
};

/**
 * Returns Terraform's environment variables for a stack. Credentials are inherited from this process; without
 * NOMAD_TOKEN, Nomad's token comes from the foundation stack's local state.
 */
export function buildOperatorTerraformEnv(env: Environment, stack: string): ChildProcessEnvOverrides {
  // Reject CONSUL_, NOMAD_ and VAULT_ variables that the providers would ignore or misapply, before a first deploy
  // changes anything.
  if (stack === "foundation" || stack === "cutover") requireUsableConsulAddress(env, process.env);
  if (stack === "foundation") resolveNomadAddresses(env, process.env);
  if (stack === "foundation" && env.vault) resolveVaultAddress(env.vault, process.env);
  return {
    ...BASE_TERRAFORM_VARIABLES,
    ...(isOwnStack(stack) && !hasProviderCa(env, stack) ? {} : WITHOUT_NOMAD_CONNECTION),
    ...nomadToken(env, stack),
    ...(env.backend.kind === "hcp" ? buildHcpTokenVariables(env.backend.hostname, process.env) : {}),
  };
}

/** Returns whether a stack gives its Nomad provider a CA. A provider without one may rely on the shell's variables. */
function hasProviderCa(env: Environment, stack: string): boolean {
  const providers = [readStackConfiguration(outputFolder(env.name), stack)?.provider?.nomad ?? []].flat();
  return providers.some((provider) => Object.hasOwn(provider, "ca_pem"));
}

function nomadToken(env: Environment, stack: string): ChildProcessEnvOverrides {
  const output = process.env.NOMAD_TOKEN ? undefined : chooseNomadTokenForLocalState(env, stack);
  const token = output && readLocalStackOutput(env, "foundation", output);
  return token ? { NOMAD_TOKEN: token } : {};
}
