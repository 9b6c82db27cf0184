/** Variables with which Terraform logs in to a lab's machines. */
import { mkdirSync } from "node:fs";
import { resolve } from "node:path";
import type { Environment } from "../../../environments/schema";
import { replaceFile } from "../replace-file";
import { controlServerKey, labAccess, stackOutputs } from "./credentials";

/** One copy of each provider for all five stacks, where no mirror is configured. */
const PLUGIN_CACHE = ".gvfx/terraform-plugins";

/** Variables for Terraform in a stack of the lab, without those that this shell has for another cluster. */
export function labVariables(env: Environment, stack: string): Record<string, string | undefined> {
  return { ...terraformVariables(), ...credentials(env, stack) };
}

function terraformVariables(): Record<string, string | undefined> {
  mkdirSync(PLUGIN_CACHE, { recursive: true });
  return {
    CHECKPOINT_DISABLE: "1",
    TF_IN_AUTOMATION: "1",
    ...(process.env.TF_CLI_CONFIG_FILE || process.env.TF_PLUGIN_CACHE_DIR
      ? {}
      : { TF_PLUGIN_CACHE_DIR: resolve(PLUGIN_CACHE) }),
    // The shell may have set these for another cluster.
    ...Object.fromEntries(
      Object.keys(process.env)
        .filter((name) => /^(CONSUL|NOMAD|VAULT)_/.test(name))
        .map((name) => [name, undefined]),
    ),
  };
}

/** What the providers of a stack log in with: the same variables that an operator sets. */
export function credentials(env: Environment, stack: string): Record<string, string> {
  if (stack === "lab") return {};
  const { consul, vault, nomad } = labAccess(env);
  const caFile = writeCa("lab", consul.caPem);
  const existing = {
    CONSUL_HTTP_TOKEN: consul.token,
    CONSUL_CACERT: caFile,
    ...(vault && { VAULT_TOKEN: vault.token, VAULT_CACERT: caFile }),
  };
  if (stack === "foundation")
    return { ...existing, ...(env.tailnet.enabled ? { TAILSCALE_API_KEY: controlServerKey() } : {}) };
  if (!nomad) return existing;
  // As in production: cutover writes ACL objects, the two before it do with the deployer's rights.
  const deployer = stackOutputs(env, "foundation")?.["deployer-token"]?.value;
  return { ...existing, NOMAD_TOKEN: stack === "cutover" ? nomad.token : String(deployer) };
}

/** A PEM file for programs that take no text; its path. */
export function writeCa(name: string, pem: string): string {
  const file = resolve(".gvfx/lab/ca", `${name}.pem`);
  replaceFile(file, pem);
  return file;
}
