/** Template syntax for reading secrets from Vault, or from Nomad Variables in an environment without Vault. */
import { vaultRole } from "../../contracts/identity";
import {
  DECLARED_SECRETS_FOLDER,
  isOptionalAppSecret,
  type Secret,
  buildSecretCatalog,
  getSecretVariablePath,
} from "../../contracts/secrets";
import type { JobName } from "../../contracts/services";
import type { Environment } from "../../environments/schema";
import type { TaskSpec } from "../nomad/spec";

/**
 * The template expressions of one secret store. Both stores yield plain strings, so the same functions can quote them.
 */
export interface SecretSyntax {
  /** The store's name, for messages. */
  readonly store: string;
  /** Path of the file into which a task's secret environment variables are rendered. */
  readonly envFile: string;
  /** Returns the template action that opens a block in which the fields of `path` are readable. */
  open(path: string): string;
  /** Wraps `body` in a block in which the fields of `path` are readable. */
  block(path: string, body: string): string;
  /** Returns the expression for a required field. Rendering fails if the field is absent. */
  required(field: string): string;
  /** Returns the expression for an optional field, which is empty if the field is absent. */
  optional(field: string): string;
}

/** Returns the template syntax of the environment's secret store. */
export function secretSyntax(env: Pick<Environment, "vault" | "app" | "services">): SecretSyntax {
  const catalog = buildSecretCatalog(env);
  return env.vault ? vaultSyntax(env.vault.kvMount, catalog) : variableSyntax(catalog);
}

/**
 * Returns the template syntax for Vault.
 * @param mount path of the KV version 2 mount
 */
export function vaultSyntax(mount: string, catalog: readonly Secret[] = []): SecretSyntax {
  const open = (path: string): string => `{{ with secret "${mount}/data/${path}" }}`;
  return {
    store: "Vault",
    envFile: "secrets/vault.env",
    open,
    block(path, body) {
      const block = `${open(path)}${body}{{ end }}`;
      const optional = catalog.find((secret) => secret.path === path && isOptionalAppSecret(secret));
      if (!optional) return block;
      // `secret` blocks forever on a missing path, whereas `secrets` lists a missing folder as empty.
      return `{{ if secrets "${mount}/metadata/${DECLARED_SECRETS_FOLDER}" | contains "${optional.field}" }}${block}{{ end }}`;
    },
    required: (field) => `.Data.data.${field}`,
    optional: (field) => `index .Data.data "${field}"`,
  };
}

const variableSyntax = (catalog: readonly Secret[]): SecretSyntax => ({
  store: "Nomad Variables",
  envFile: "secrets/secrets.env",
  open: (path) => `{{ with nomadVar "${getSecretVariablePath(path)}" }}`,
  block(path, body) {
    const block = `${this.open(path)}${body}{{ end }}`;
    // If all secrets in a Nomad variable are optional, the variable may not exist, because Nomad stores no empty ones.
    // Check with nomadVarExists first, because nomadVar would block forever.
    const mayBeAbsent = !catalog.some((secret) => secret.path === path && secret.required);
    return mayBeAbsent ? `{{ if nomadVarExists "${getSecretVariablePath(path)}" }}${block}{{ end }}` : block;
  },
  // Use .Value, because a Nomad variable's item is a struct: it is always true in an `if`, and toJSON would quote it
  // with Go's escapes instead of JSON's.
  required: (field) => `.${field}.Value`,
  optional: (field) => `(index . "${field}").Value`,
});

/**
 * Returns the Vault role with which a task reads its job's secrets. Nomad Variables need no role, because they use the
 * task's default identity.
 */
export function buildTaskVaultSettings(
  env: Pick<Environment, "vault" | "nomad">,
  job: JobName,
): Pick<TaskSpec, "vaultRole"> {
  return env.vault ? { vaultRole: vaultRole(env.nomad.namespace, job) } : {};
}
