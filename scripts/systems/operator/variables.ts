/** Terraform's credentials for planning or deploying a stack. */
import type { Environment } from "../../../environments/schema";
import { terraformToken } from "../terraform/token";
import { requireUsableConsulAddress, resolveNomadAddresses, resolveVaultAddress } from "./addresses";
import { localOutput } from "./local-state";

/** What a process is given besides its own variables; undefined removes one. */
export type Variables = Readonly<Record<string, string | undefined>>;

/** Outputs of foundation that hold the Nomad token that a stack is deployed with. */
const NOMAD_TOKENS: Readonly<Record<string, string>> = {
  "data-plane": "deployer-token",
  app: "deployer-token",
  cutover: "management-token",
};

/**
 * A stack says where its cluster is. The same by a variable, which gvfx's other commands are given, would be taken
 * instead, and NOMAD_CACERT is refused beside the stack's own CA ("ca_pem conflicts with ca_file").
 */
const OPERATOR: Variables = {
  CHECKPOINT_DISABLE: "1",
  TF_IN_AUTOMATION: "1",
  NOMAD_ADDR: undefined,
  NOMAD_CACERT: undefined,
  NOMAD_CAPATH: undefined,
  NOMAD_NAMESPACE: undefined,
};

/** An operator's credentials are those of this process; a Nomad token that is not among them is foundation's, where its state is available. */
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
