/** Terraform's credentials for planning or deploying a stack. */
import type { Environment } from "../../../environments/schema";
import { buildHcpTokenVariables } from "../terraform/token";
import { requireUsableConsulAddress, resolveNomadAddresses, resolveVaultAddress } from "./addresses";
import { readLocalStackOutput } from "./local-state";

/** Environment variables to add to a child process; undefined unsets an inherited one. */
type ChildProcessEnvOverrides = Readonly<Record<string, string | undefined>>;

/** For each stack, the foundation output that holds the Nomad token to deploy it with. */
const DEPLOY_TOKEN_OUTPUTS: Readonly<Record<string, string>> = {
  "data-plane": "deployer-token",
  app: "deployer-token",
  cutover: "management-token",
};

/**
 * Base environment for Terraform. Unsets the Nomad connection variables used by other gvfx commands: they would
 * override the stack's provider settings, and NOMAD_CACERT conflicts with its CA ("ca_pem conflicts with ca_file").
 */
const BASE_TERRAFORM_VARIABLES: ChildProcessEnvOverrides = {
  CHECKPOINT_DISABLE: "1",
  TF_IN_AUTOMATION: "1",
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
    ...nomadToken(env, stack),
    ...(env.backend.kind === "hcp" ? buildHcpTokenVariables(env.backend.hostname, process.env) : {}),
  };
}

function nomadToken(env: Environment, stack: string): ChildProcessEnvOverrides {
  if (process.env.NOMAD_TOKEN || !(stack in DEPLOY_TOKEN_OUTPUTS)) return {};
  const token = readLocalStackOutput(env, "foundation", DEPLOY_TOKEN_OUTPUTS[stack]);
  return token ? { NOMAD_TOKEN: token } : {};
}
