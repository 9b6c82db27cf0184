/** Nomad templates that render secrets and Nomad variables into a task's environment, using its workload identity. */
import { createHash } from "node:crypto";
import { parseSecretEntry } from "../../contracts/declared-services";
import type { EnvSpec } from "../../contracts/env";
import { type Secret, requireJobSecret, buildSecretCatalog } from "../../contracts/secrets";
import type { JobName } from "../../contracts/services";
import type { Environment } from "../../environments/schema";
import type { TemplateSpec } from "../nomad/spec";
import { stableJson } from "../nomad/render";
import { secretSyntax, vaultSyntax, type SecretSyntax } from "./secret-syntax";

/**
 * Returns a template that renders secrets as environment variables. An optional field that is absent from the store is
 * omitted, because the app rejects empty values.
 * @param store the environment, whose `vault` setting selects the secret store, or the path of a Vault mount
 * @param fields each `NAME`, or `VARIABLE:NAME`
 */
export function secretEnvTemplate(
  store: Pick<Environment, "vault" | "app" | "services"> | string,
  job: JobName,
  fields: readonly string[],
  destination?: string,
): TemplateSpec {
  const syntax = typeof store === "string" ? vaultSyntax(store) : secretSyntax(store);
  const catalog = buildSecretCatalog(typeof store === "string" ? {} : store);
  const byPath = new Map<string, string[]>();
  for (const { variable, field } of [...fields].sort().map(parseSecretEntry)) {
    const secret = requireJobSecret(job, field, catalog);
    byPath.set(secret.path, [...(byPath.get(secret.path) ?? []), envLine(syntax, variable, secret)]);
  }
  const blocks = [...byPath].map(([path, lines]) => syntax.block(path, `\n${lines.join("\n")}\n`));
  return { data: `${blocks.join("\n")}\n`, destination: destination ?? syntax.envFile, asEnv: true, perms: "0600" };
}

function envLine(syntax: SecretSyntax, variable: string, { field, required }: Secret): string {
  // A missing required field must fail the render (ErrMissingKey), so that the app does not start without it.
  if (required) return `${variable}={{ ${syntax.required(field)} | toJSON }}`;
  return `{{ if ${syntax.optional(field)} }}${variable}={{ ${syntax.optional(field)} | toJSON }}{{ end }}`;
}

/** Returns a template that renders the items of Nomad variables as environment variables. */
export function variableEnvTemplate(env: EnvSpec, destination = "local/variables.env"): TemplateSpec {
  const byPath = new Map<string, string[]>();
  for (const [key, source] of Object.entries(env).sort(([a], [b]) => (a < b ? -1 : 1))) {
    if (source.from === "variable") byPath.set(source.path, [...(byPath.get(source.path) ?? []), key]);
  }
  const blocks = [...byPath].map(
    ([path, keys]) =>
      `{{ with nomadVar "${path}" }}\n${keys.map((key) => `${key}={{ .${key}.Value | toJSON }}`).join("\n")}\n{{ end }}`,
  );
  return { data: `${blocks.join("\n")}\n`, destination, asEnv: true };
}

/** Returns the environment variables that have literal values. */
export function literalEnv(env: EnvSpec): Record<string, string> {
  return Object.fromEntries(
    Object.entries(env).flatMap(([key, source]) => (source.from === "value" ? [[key, source.value]] : [])),
  );
}

/** Returns the names of the environment variables that come from the secret store. */
export function secretFields(env: EnvSpec): string[] {
  return Object.entries(env).flatMap(([key, source]) => (source.from === "secret" ? [key] : []));
}

/**
 * Returns a hash of the values that a job reads from Nomad variables. It goes into the job's meta, so a catalog or
 * tuning change alters the job and rolls out with a canary. The first 16 hex digits of SHA-256 are enough to
 * distinguish revisions.
 */
export function variablesHash(env: EnvSpec): string {
  const read = Object.fromEntries(Object.entries(env).filter(([, source]) => source.from === "variable"));
  return createHash("sha256").update(stableJson(read)).digest("hex").slice(0, 16);
}
