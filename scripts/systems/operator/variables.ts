/** Terraform's credentials for planning or deploying a stack. */
import type { Environment } from "../../../environments/schema";
import { terraformToken } from "../terraform/token";
import { requireUsableConsulAddress, resolveNomadAddresses, resolveVaultAddress } from "./addresses";
import { localOutput } from "./local-state";

/** Environment variables to add to a child process; undefined unsets an inherited one. */
export type Variables = Readonly<Record<string, string | undefined>>;

/** For each stack, the foundation output that holds the Nomad token to deploy it with. */
const NOMAD_TOKENS: Readonly<Record<string, string>> = {
  "data-plane": "deployer-token",
  app: "deployer-token",
  cutover: "management-token",
};

/**
 * Base environment for Terraform. Unsets the Nomad connection variables used by other gvfx commands: they would
 * override the stack's provider settings, and NOMAD_CACERT conflicts with its CA ("ca_pem conflicts with ca_file").
 */
const OPERATOR: Variables = {
  CHECKPOINT_DISABLE: "1",
  TF_IN_AUTOMATION: "1",
  NOMAD_ADDR: undefined,
  NOMAD_CACERT: undefined,
  NOMAD_CAPATH: undefined,
  NOMAD_NAMESPACE: undefined,
};

/**
 * Returns Terraform's environment variables for a stack. Credentials are inherited from this process; without
 * NOMAD_TOKEN, the token comes from foundation's local state.
 */
export function operatorVariables(env: Environment, stack: string): Variables {
  // The providers would ignore or misapply these variables. Refusing them here stops a first deploy before any change.
  if (stack === "foundation" || stack === "cutover") requireUsableConsulAddress(env, process.env);
  if (stack === "foundation") resolveNomadAddresses(env, process.env);
  if (stack === "foundation" && env.vault) resolveVaultAddress(env.vault, process.env);
  return {
    ...OPERATOR,
    ...nomadToken(env, stack),
    ...(env.backend.kind === "hcp" ? terraformToken(env.backend.hostname, process.env) : {}),
  };
}

function nomadToken(env: Environment, stack: string): Variables {
  if (process.env.NOMAD_TOKEN || !(stack in NOMAD_TOKENS)) return {};
  const token = localOutput(env, "foundation", NOMAD_TOKENS[stack]);
  return token ? { NOMAD_TOKEN: token } : {};
}
