/** How a task reads secrets: from Vault, or from Nomad Variables in an environment without Vault. */
import { vaultRole } from "../../contracts/identity";
import { SECRETS, secretVariable } from "../../contracts/secrets";
import type { JobName } from "../../contracts/services";
import type { Environment } from "../../environments/schema";
import type { TaskSpec } from "../nomad/spec";

/** The template expressions of one secret store. Both yield plain strings, so the same functions quote them. */
export interface SecretSyntax {
  /** The store's name, for messages. */
  readonly store: string;
  /** Where a task's secret environment variables are rendered. */
  readonly envFile: string;
  /** The action that opens the block in which the fields of `path` are readable. */
  open(path: string): string;
  /** Renders `body` inside that block. */
  block(path: string, body: string): string;
  /** A field's value. The render fails when the field is absent. */
  required(field: string): string;
  /** A field's value, empty when the field is absent. */
  optional(field: string): string;
}

export function secretSyntax({ vault }: Pick<Environment, "vault">): SecretSyntax {
  return vault ? vaultSyntax(vault.kvMount) : VARIABLE_SYNTAX;
}

/** @param mount path of the KV version 2 mount */
export function vaultSyntax(mount: string): SecretSyntax {
  const open = (path: string): string => `{{ with secret "${mount}/data/${path}" }}`;
  return {
    store: "Vault",
    envFile: "secrets/vault.env",
    open,
    block: (path, body) => `${open(path)}${body}{{ end }}`,
    required: (field) => `.Data.data.${field}`,
    optional: (field) => `index .Data.data "${field}"`,
  };
}

const VARIABLE_SYNTAX: SecretSyntax = {
  store: "Nomad Variables",
  envFile: "secrets/secrets.env",
  open: (path) => `{{ with nomadVar "${secretVariable(path)}" }}`,
  block(path, body) {
    const block = `${this.open(path)}${body}{{ end }}`;
    // nomadVar waits until the variable exists, and a variable cannot be empty: one with only optional fields may be absent.
    const mayBeAbsent = !SECRETS.some((secret) => secret.path === path && secret.required);
    return mayBeAbsent ? `{{ if nomadVarExists "${secretVariable(path)}" }}${block}{{ end }}` : block;
  },
  // An item is a struct: it is never false in an `if`, and toJSON would quote it with Go's escapes instead of JSON's.
  required: (field) => `.${field}.Value`,
  optional: (field) => `(index . "${field}").Value`,
};

/** What a task needs to read its job's secrets: a role in Vault. Nomad Variables take the task's default identity. */
export function secretAccess(env: Pick<Environment, "vault" | "nomad">, job: JobName): Pick<TaskSpec, "vaultRole"> {
  return env.vault ? { vaultRole: vaultRole(env.nomad.namespace, job) } : {};
}
