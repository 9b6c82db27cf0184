/**
 * Generates TypeScript bindings from the committed schemas, with the generator that the pinned cdktf-cli uses for
 * `cdktf get`.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { BindingsError, schemaDir } from "./providers.mjs";
import { readTree } from "./tree.mjs";

/** Returns the files of bindings/<provider> for each provider: one folder with an index.ts per resource. */
export async function generateBindings(bindings, providers) {
  const { ConstructsMaker, TerraformProviderConstraint } = loadGenerator();
  const out = mkdtempSync(`${tmpdir()}/bindings-`);
  try {
    const maker = new ConstructsMaker({ codeMakerOutput: out, targetLanguage: "typescript" }, schemaDir(bindings));
    await maker.generate(providers.map((provider) => new TerraformProviderConstraint(provider)));
    return new Map(providers.map(({ name }) => [name, resourceFiles(`${out}/providers/${name}`)]));
  } finally {
    rmSync(out, { recursive: true, force: true });
  }
}

/**
 * Reads the generated <resource>/index.ts files, and omits the barrel files and the READMEs, which contain only a link.
 */
function resourceFiles(dir) {
  const kept = [...readTree(dir)].filter(([path]) => /^[^/]+\/index\.ts$/.test(path));
  return new Map(kept.map(([path, text]) => [path, markOverrides(text)]));
}

/**
 * Adds the `override` modifiers that cdktf omits. Our tsconfig (noImplicitOverride) requires them in every imported
 * file.
 */
function markOverrides(text) {
  const marked = text.replace(INHERITED_MEMBER, "protected override ");
  // Only a provider inherits `alias`. In a resource, `alias` would be an ordinary attribute.
  return text.includes("extends cdktf.TerraformProvider ")
    ? marked.replace(INHERITED_ALIAS, "public override ")
    : marked;
}
const INHERITED_MEMBER =
  /\bprotected (?=synthesize(Hcl)?Attributes\(|(terraformResource|terraformAttribute|wrapsSet): )/g;
const INHERITED_ALIAS = /\bpublic (?=[gs]et alias\()/g;

/**
 * Loads the provider generator through cdktf-cli's dependency chain, to get the pinned version wherever npm installed
 * it.
 */
function loadGenerator() {
  // The generator library runs `terraform version` on load, only for a log line. Generation does not need Terraform, so
  // a broken Terraform CLI configuration must not print warnings here.
  const cliConfig = process.env.TF_CLI_CONFIG_FILE;
  delete process.env.TF_CLI_CONFIG_FILE;
  try {
    return createRequire(import.meta.url)("@cdktf/provider-generator");
  } catch (error) {
    if (error.code !== "MODULE_NOT_FOUND") throw error;
    throw new BindingsError(
      `cdktf-cli's generator is not installed (${error.message.split("\n")[0]}).`,
      "the generator is needed to turn provider schemas into TypeScript bindings.",
      'run "npm ci" (with development dependencies).',
    );
  } finally {
    if (cliConfig !== undefined) process.env.TF_CLI_CONFIG_FILE = cliConfig;
  }
}
