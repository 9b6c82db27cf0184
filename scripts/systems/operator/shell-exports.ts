/** Prepares an operator's shell for cdktf and for the Nomad, Consul and Vault CLIs. */
import { existsSync } from "node:fs";
import { resolve } from "node:path";
import { quoteShellWord } from "../../../contracts/shell";
import type { Environment } from "../../../environments/schema";
import type { ProcessEnvVariables } from "../../command/io";
import { buildNomadCaEnvVariables } from "../client-variables";
import { terraformBinary } from "../terraform/binary";

/** Variable with a copy of the NOMAD_TOKEN that gvfx exported, to tell that token from one set by the operator. */
const DEFAULT_TOKEN_VARIABLE = "GVFX_DEFAULT_NOMAD_TOKEN";

/** Returns `export` commands without secrets: the shell fetches Nomad's read-only token with `terraform output`. */
export function formatOperatorShellExports(env: Environment, variables: ProcessEnvVariables): string {
  const { nomad, consul, vault } = env;
  const exports = Object.entries({
    NOMAD_ADDR: nomad.address,
    NOMAD_NAMESPACE: nomad.namespace,
    ...(existsSync(nomad.caFile) && buildNomadCaEnvVariables(resolve(nomad.caFile))),
    CONSUL_HTTP_ADDR: consul.address,
    VAULT_ADDR: vault && (vault.operatorAddress ?? vault.address),
    VAULT_NAMESPACE: vault?.namespace,
  }).flatMap(([name, value]) => (value === undefined ? [] : [`export ${name}=${quoteShellWord(value)}`]));
  return [...exports, ...formatReaderTokenExports(env, variables)].join("\n");
}

/**
 * Returns shell commands that export Nomad's read-only token. Returns none with HCP Terraform, whose workspaces have
 * their own Nomad token.
 */
function formatReaderTokenExports({ backend }: Environment, variables: ProcessEnvVariables): string[] {
  if (variables.NOMAD_TOKEN || backend.kind !== "local") return [];
  const state = resolve(backend.folder, "foundation.tfstate");
  if (!existsSync(state)) return [];
  return [
    `export NOMAD_TOKEN="$(${quoteShellWord(terraformBinary(variables))} output -state=${quoteShellWord(state)} -raw reader-token)"`,
    `export ${DEFAULT_TOKEN_VARIABLE}="$NOMAD_TOKEN"`,
  ];
}

/** Unsets NOMAD_TOKEN if it is the read-only token that gvfx exported, so that each command selects its own token. */
export function unsetExportedNomadReaderToken(variables: NodeJS.ProcessEnv): void {
  if (variables.NOMAD_TOKEN === variables[DEFAULT_TOKEN_VARIABLE]) delete variables.NOMAD_TOKEN;
}
