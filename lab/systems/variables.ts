/** Environment variables that give Terraform's providers access to a lab. */
import { mkdirSync } from "node:fs";
import { resolve } from "node:path";
import type { Environment } from "../../environments/schema";
import { allowInDryRun } from "../../scripts/command/write-guard";
import { readDockerContextVariables } from "./docker-context";
import { replaceFile } from "../../scripts/systems/replace-file";
import { readHeadscaleApiKey, readLabEndpointsAndCredentials } from "./credentials";
import { chooseNomadTokenForLocalState } from "../../scripts/systems/terraform/nomad-role";
import { readStackOutputs } from "../../scripts/systems/terraform/state-outputs";

/** Provider cache shared by all stacks, used unless a mirror is configured. */
const PLUGIN_CACHE = ".gvfx/terraform-plugins";

/**
 * Returns Terraform's environment variables for a lab stack, unsetting inherited ones that may refer to another
 * cluster.
 */
export function buildLabTerraformEnv(env: Environment, stack: string): Record<string, string | undefined> {
  return {
    ...terraformVariables(),
    ...(stack === "lab" && readDockerContextVariables()),
    ...readLabProviderCredentials(env, stack),
  };
}

function terraformVariables(): Record<string, string | undefined> {
  mkdirSync(PLUGIN_CACHE, { recursive: true });
  return {
    CHECKPOINT_DISABLE: "1",
    TF_IN_AUTOMATION: "1",
    ...(process.env.TF_CLI_CONFIG_FILE || process.env.TF_PLUGIN_CACHE_DIR
      ? {}
      : { TF_PLUGIN_CACHE_DIR: resolve(PLUGIN_CACHE) }),
    // Unset inherited Consul, Nomad and Vault variables, which may refer to another cluster.
    ...Object.fromEntries(
      Object.keys(process.env)
        .filter((name) => /^(CONSUL|NOMAD|VAULT)_/.test(name))
        .map((name) => [name, undefined]),
    ),
  };
}

/** Returns the credentials for a stack's providers, in the same variables that an operator would set. */
export function readLabProviderCredentials(env: Environment, stack: string): Record<string, string> {
  if (stack === "lab") return {};
  const { consul, vault, nomad } = readLabEndpointsAndCredentials(env);
  const caFile = writeCaCertificateFile("lab", consul.caPem);
  const existing = {
    CONSUL_HTTP_TOKEN: consul.token,
    CONSUL_CACERT: caFile,
    ...(vault && { VAULT_TOKEN: vault.token, VAULT_CACERT: caFile }),
  };
  if (stack === "foundation")
    return { ...existing, ...(env.tailnet.enabled ? { TAILSCALE_API_KEY: readHeadscaleApiKey() } : {}) };
  const output = nomad && chooseNomadTokenForLocalState(env, stack);
  if (!output) return existing;
  return { ...existing, NOMAD_TOKEN: String(readStackOutputs(env, "foundation")?.[output]?.value) };
}

/** Writes a CA certificate for programs that require a file, and returns its path. */
export function writeCaCertificateFile(name: string, pem: string): string {
  const file = resolve(".gvfx/lab/ca", `${name}.pem`);
  allowInDryRun("cache", () => replaceFile(file, pem));
  return file;
}
