/**
 * Extracts provider schemas with `terraform providers schema -json`, and trims them to the types that the project uses.
 */
import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { providerAddress, BindingsError, schemaFileName, sha256 } from "./providers.mjs";

/** Returns the files of bindings/schemas: one schema per provider, and SOURCE.json, which records their origin. */
export function extractSchemas(providers, env) {
  const { full, terraformVersion } = readFromTerraform(providers, env);
  refuseUnknownTypes(providers, full);

  const files = new Map();
  const source = {};
  for (const provider of providers) {
    const all = full.provider_schemas[providerAddress(provider)];
    const text = toSortedJson({
      format_version: full.format_version,
      // cdktf writes the provider version into every binding, and writes "undefined" if this field is missing.
      provider_versions: { [providerAddress(provider)]: provider.version },
      provider_schemas: { [providerAddress(provider)]: trimSchema(provider, all) },
    });
    files.set(schemaFileName(provider), text);
    source[provider.name] = {
      address: providerAddress(provider),
      version: provider.version,
      obtained: `terraform ${terraformVersion} providers schema -json, by scripts/build/bindings.mjs --schemas`,
      kept: {
        resources: `${provider.resources.length} of ${Object.keys(all.resource_schemas).length}`,
        dataSources: `${provider.dataSources.length} of ${Object.keys(all.data_source_schemas).length}`,
      },
      sha256: sha256(text),
    };
  }
  return files.set("SOURCE.json", toSortedJson(source));
}

function trimSchema({ resources, dataSources }, all) {
  const pick = (schemas, types) => Object.fromEntries(types.map((type) => [type, schemas[type]]));
  return {
    provider: all.provider,
    resource_schemas: pick(all.resource_schemas, resources),
    data_source_schemas: pick(all.data_source_schemas, dataSources),
  };
}

function refuseUnknownTypes(providers, full) {
  const unknown = providers.flatMap((provider) => {
    const { resource_schemas, data_source_schemas } = full.provider_schemas[providerAddress(provider)];
    const named = `${provider.source} ${provider.version}`;
    const absent = (kind, wanted, known) =>
      wanted.filter((type) => !(type in known)).map((type) => `${named} has no ${kind} ${type}`);
    return [
      ...absent("resource", provider.resources, resource_schemas),
      ...absent("data source", provider.dataSources, data_source_schemas),
    ];
  });
  if (unknown.length === 0) return;
  throw new BindingsError(
    unknown.join("\n  "),
    "the provider at the pinned version does not have these types, so no binding can be made.",
    "correct the names or the version in bindings/providers.json.",
  );
}

function readFromTerraform(providers, env) {
  const dir = mkdtempSync(`${tmpdir()}/bindings-`);
  try {
    const required = Object.fromEntries(providers.map(({ name, source, version }) => [name, { source, version }]));
    writeFileSync(`${dir}/main.tf.json`, JSON.stringify({ terraform: { required_providers: required } }));
    runTerraform(dir, env, "init", "-input=false", "-no-color");
    return {
      full: JSON.parse(runTerraform(dir, env, "providers", "schema", "-json")),
      terraformVersion: JSON.parse(runTerraform(dir, env, "version", "-json")).terraform_version,
    };
  } finally {
    rmSync(dir, { recursive: true, force: true });
  }
}

function runTerraform(cwd, env, ...args) {
  // A provider's full schema exceeds spawnSync's default buffer of 1 MiB.
  const { error, status, stdout, stderr } = spawnSync("terraform", args, {
    cwd,
    env,
    encoding: "utf8",
    maxBuffer: 2 ** 28,
  });
  if (error?.code === "ENOENT")
    throw new BindingsError(
      "terraform is not on PATH.",
      "--schemas runs terraform to extract the schemas from the real providers.",
      "install Terraform 1.11 or newer; to work from the committed schemas leave --schemas out.",
    );
  if (error) throw error;
  if (status !== 0)
    throw new BindingsError(
      `terraform ${args.join(" ")} failed:\n${stderr.trim()}`,
      "the provider schemas cannot be extracted without this command.",
      "check that the registry is reachable, or name a provider mirror in the file that TF_CLI_CONFIG_FILE points to.",
    );
  return stdout;
}

/** Serializes with sorted keys, so that a new extraction differs only where the provider changed. */
function toSortedJson(value) {
  const sorted = (_key, item) =>
    item && typeof item === "object" && !Array.isArray(item)
      ? Object.fromEntries(Object.entries(item).sort(([a], [b]) => (a < b ? -1 : 1)))
      : item;
  return `${JSON.stringify(value, sorted, 2)}\n`;
}
