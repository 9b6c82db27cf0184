/** Prepares an operator's shell for cdktf and for the Nomad, Consul and Vault CLIs. */
import { existsSync } from "node:fs";
import { resolve } from "node:path";
import { quoted } from "../../../contracts/shell";
import type { Environment } from "../../../environments/schema";
import type { ProcessEnvVariables } from "../../command/io";
import { nomadCaVariables } from "../client-variables";
import { terraformBinary } from "../terraform/binary";

/** Holds a copy of the NOMAD_TOKEN that these exports set, to distinguish it from one that the operator chose. */
const DEFAULT_TOKEN_VARIABLE = "GVFX_DEFAULT_NOMAD_TOKEN";

/** Returns the shell's exports. They contain no secret: the shell itself reads the reader token from the state. */
export function formatOperatorShellExports(env: Environment, variables: ProcessEnvVariables): string {
  const { nomad, consul, vault } = env;
  const exports = Object.entries({
    NOMAD_ADDR: nomad.address,
    NOMAD_NAMESPACE: nomad.namespace,
    ...(existsSync(nomad.caFile) && nomadCaVariables(resolve(nomad.caFile))),
    CONSUL_HTTP_ADDR: consul.address,
    VAULT_ADDR: vault && (vault.operatorAddress ?? vault.address),
    VAULT_NAMESPACE: vault?.namespace,
  }).flatMap(([name, value]) => (value === undefined ? [] : [`export ${name}=${quoted(value)}`]));
  return [...exports, ...formatReaderTokenExports(env, variables)].join("\n");
}

/** A plan in HCP Terraform has its workspace's token, so only a local state needs one in the shell. */
function formatReaderTokenExports({ backend }: Environment, variables: ProcessEnvVariables): string[] {
  if (variables.NOMAD_TOKEN || backend.kind !== "local") return [];
  const state = resolve(backend.folder, "foundation.tfstate");
  if (!existsSync(state)) return [];
  return [
    `export NOMAD_TOKEN="$(${quoted(terraformBinary(variables))} output -state=${quoted(state)} -raw reader-token)"`,
    `export ${DEFAULT_TOKEN_VARIABLE}="$NOMAD_TOKEN"`,
  ];
}

/** Unsets the reader token that the exports set, so that each gvfx command still selects the token that it needs. */
export function unsetDefaultNomadToken(variables: NodeJS.ProcessEnv): void {
  if (variables.NOMAD_TOKEN === variables[DEFAULT_TOKEN_VARIABLE]) delete variables.NOMAD_TOKEN;
}
