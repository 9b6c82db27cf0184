/** Reads the provider list in bindings/providers.json, and verifies the committed schemas against it. */
import { createHash } from "node:crypto";
import { existsSync, readFileSync } from "node:fs";

/** An error for the operator: what is wrong, why it matters, how to fix it. */
export class BindingsError extends Error {
  constructor(what, why, how) {
    super(`${what}\n  why: ${why}\n  fix: ${how}`);
    this.name = "BindingsError";
  }
}

export const schemaDir = (bindings) => `${bindings}/schemas`;
/** Returns the file name under which cdktf's schema cache stores a provider. */
export const schemaFileName = ({ name, version }) => `${name}@${version}.json`;
/** Returns a provider's key in the output of `terraform providers schema -json`. */
export const providerAddress = ({ source }) => `registry.terraform.io/${source}`;
export const sha256 = (text) => createHash("sha256").update(text).digest("hex");

/** Reads providers.json: each provider's version, and the resources and data sources that the project uses. */
export function readProviders(bindings) {
  const wanted = JSON.parse(readFileSync(`${bindings}/providers.json`, "utf8"));
  return Object.entries(wanted).map(([name, provider]) => ({ name, ...provider }));
}

/** Throws if a schema is missing, was edited by hand, or contains other types than providers.json lists. */
export function verifySchemas(bindings, providers) {
  const dir = schemaDir(bindings);
  const source = existsSync(`${dir}/SOURCE.json`) ? JSON.parse(readFileSync(`${dir}/SOURCE.json`, "utf8")) : {};
  const problems = providers.flatMap((provider) => {
    const file = schemaFileName(provider);
    if (!existsSync(`${dir}/${file}`)) return [`schemas/${file} is missing`];
    const text = readFileSync(`${dir}/${file}`, "utf8");
    if (sha256(text) !== source[provider.name]?.sha256)
      return [`schemas/${file} is not the file that SOURCE.json records`];
    const schema = JSON.parse(text).provider_schemas[providerAddress(provider)] ?? {};
    return [
      ...differingTypes(file, "resource", provider.resources, schema.resource_schemas),
      ...differingTypes(file, "data source", provider.dataSources, schema.data_source_schemas),
    ];
  });
  if (problems.length === 0) return;
  throw new BindingsError(
    problems.join("\n  "),
    "the bindings are generated from these schemas, which must match the real Terraform providers.",
    'run "node scripts/build/bindings.mjs --schemas" with terraform on PATH and commit bindings/.',
  );
}

function differingTypes(file, kind, wanted, schemas = {}) {
  const missing = wanted.filter((type) => !(type in schemas)).map((type) => `schemas/${file} lacks ${kind} ${type}`);
  const extra = Object.keys(schemas).filter((type) => !wanted.includes(type));
  return [
    ...missing,
    ...extra.map((type) => `schemas/${file} has ${kind} ${type}, which providers.json does not want`),
  ];
}
