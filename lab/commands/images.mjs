#!/usr/bin/env node
// Builds the lab's own Docker images: the node, restic, Prometheus and the test doubles. Usage: `node
// lab/commands/images.mjs [name...]`. Without names, it builds all of them.
import { spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import { cpSync, existsSync, mkdirSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { dirname, join, relative, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { build } from "esbuild";
import { bundleFile } from "../../constructs/jobs/runtime-bundle.cjs";

const root = resolve(dirname(fileURLToPath(import.meta.url)), "../..");
const sources = Object.fromEntries(
  ["lab", "lab/doubles"]
    .flatMap((folder) => readdirSync(join(root, folder)).map((name) => [name, join(root, folder, name)]))
    .filter(([, source]) => existsSync(join(source, "Dockerfile"))),
);

/** Names of the lab's own images, `gvfx-lab/<name>:lab`. */
const LAB_IMAGES = Object.keys(sources);

/** Assembles an image's build context in .gvfx/lab/build/<name>, and returns that folder. */
async function prepareBuildContext(name) {
  const source = sources[name];
  if (!source) throw new Error(`"${name}" is not an image of the lab; choose from ${LAB_IMAGES.join(", ")}`);
  const context = join(root, ".gvfx/lab/build", name);
  rmSync(context, { recursive: true, force: true });
  mkdirSync(context, { recursive: true });
  cpSync(join(source, "Dockerfile"), join(context, "Dockerfile"));
  if (existsSync(join(source, "files"))) cpSync(join(source, "files"), context, { recursive: true });
  // Build the worker-lease script before the legacy host's image, which includes it through bundle.json.
  if (name === "legacy") bundleFile(root, "worker-lease");
  const bundles = join(source, "bundle.json");
  for (const [target, entry] of existsSync(bundles) ? Object.entries(JSON.parse(readFileSync(bundles, "utf8"))) : []) {
    await build({
      entryPoints: [join(source, entry)],
      absWorkingDir: root,
      outfile: join(context, target),
      bundle: true,
      platform: "node",
      format: "esm",
      target: "esnext",
      external: ["bun"],
      logLevel: "warning",
    });
  }
  return context;
}

/** Returns a hash of all files in a build context. */
function contextHash(folder) {
  const hash = createHash("sha256");
  for (const file of readdirSync(folder, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => join(entry.parentPath, entry.name))
    .sort())
    hash.update(relative(folder, file)).update("\0").update(readFileSync(file));
  return hash.digest("hex");
}

/**
 * Builds an image, unless Docker already has one built from the same context.
 * @param {{ tag?: string, buildArgs?: Record<string, string> }} [variant] a different tag and build arguments, for
 * example for a deliberately faulty version
 * @returns whether the image was built
 */
async function buildImage(name, { tag = "lab", buildArgs = {} } = {}) {
  const context = await prepareBuildContext(name);
  // Add each base image's build context to this image's content hash, so that changing a base image also rebuilds the
  // images derived from it.
  let contexts = contextHash(context);
  for (const [, base] of readFileSync(join(context, "Dockerfile"), "utf8").matchAll(/^FROM gvfx-lab\/([\w-]+):lab/gm)) {
    await buildImage(base);
    contexts += contextHash(join(context, "..", base));
  }
  const image = `gvfx-lab/${name}:${tag}`;
  const hash = createHash("sha256").update(contexts).update(JSON.stringify(buildArgs)).digest("hex");
  const present = spawnSync(
    "docker",
    ["image", "inspect", "--format", '{{index .Config.Labels "gvfx.context"}}', image],
    { encoding: "utf8" },
  );
  if (present.status === 0 && present.stdout.trim() === hash) return false;
  const { status, stdout, stderr, error } = spawnSync(
    "docker",
    [
      "build",
      "--label",
      `gvfx.context=${hash}`,
      ...Object.entries(buildArgs).flatMap(([key, value]) => ["--build-arg", `${key}=${value}`]),
      "--tag",
      image,
      context,
    ],
    { encoding: "utf8", maxBuffer: Infinity },
  );
  if (error) throw error;
  if (status !== 0)
    throw new Error(
      `docker build of ${image} failed (context ${context}):\n${(stdout + stderr).trim().split("\n").slice(-30).join("\n")}`,
    );
  return true;
}

// --tag and --build-arg KEY=VALUE build a variant of an image, for example a deliberately faulty version.
const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { tag: { type: "string", default: "lab" }, "build-arg": { type: "string", multiple: true, default: [] } },
});
const buildArgs = Object.fromEntries(
  values["build-arg"].map((pair) => [pair.slice(0, pair.indexOf("=")), pair.slice(pair.indexOf("=") + 1)]),
);
for (const name of positionals.length > 0 ? positionals : LAB_IMAGES) {
  const started = Date.now();
  const built = await buildImage(name, { tag: values.tag, buildArgs }).catch((error) => {
    console.error(`gvfx-lab/${name}:${values.tag}  ${error.message}`);
    process.exit(1);
  });
  console.log(
    `gvfx-lab/${name}:${values.tag}  ${built ? `built in ${((Date.now() - started) / 1000).toFixed(1)} s` : "as it was"}`,
  );
}
