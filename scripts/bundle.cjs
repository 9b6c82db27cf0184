"use strict";
// Runs a TypeScript entry point as a single cached bundle, which is rebuilt whenever any of its inputs changes.
const { createHash } = require("node:crypto");
const { existsSync, readdirSync, readFileSync, rmSync, statSync } = require("node:fs");
const { basename, dirname, join, resolve } = require("node:path");
const { writeCacheFile } = require("../contracts/cache-file.cjs");
const { compileSources, createModuleScript, runModuleScript } = require("../environments/compile.cjs");

const root = resolve(__dirname, "..");
const sha256 = (text) => createHash("sha256").update(text).digest("hex");

/** Folders and files that a bundle depends on. Adding a file to one of the folders also invalidates the bundle. */
const SOURCES = [
  "index.ts",
  "synth.ts",
  "bindings",
  "constructs",
  "contracts",
  "environments",
  "runtime",
  "stacks",
  "images.lock.json",
  "tsconfig.json",
  "package.json",
  "package-lock.json",
];
const APP_SOURCES = ["scripts/bundle.cjs", "scripts/bundle-paths.cjs", "lab"];
const CLI_SOURCES = ["scripts", "images", "migration", "lab"];

/** Returns whether an entry point is the platform's main.ts or a project's. */
const isApp = (entry) => entry === "main.ts" || entry.startsWith("..");

/** Returns the paths of an entry point's source files, relative to the repository root. */
function sourceFiles(entry) {
  const files = [];
  const walk = (path) => {
    for (const item of readdirSync(`${root}/${path}`, { withFileTypes: true }).sort((a, b) =>
      a.name < b.name ? -1 : 1,
    )) {
      const child = `${path}/${item.name}`;
      if (item.isDirectory()) walk(child);
      else if (/\.(ts|mjs|cjs|json|sh|awk|css|html)$/.test(item.name)) files.push(child);
    }
  };
  for (const source of [...SOURCES, ...(isApp(entry) ? APP_SOURCES : CLI_SOURCES)]) {
    if (!existsSync(join(root, source))) continue;
    if (/\.[a-z]+$/.test(source)) files.push(source);
    else walk(source);
  }
  // Exclude the bundles in runtime/: synth generates them, so they are not sources.
  return files.filter((path) => !/^runtime\/[^/]+\.(mjs|css|html)$/.test(path));
}

/** Returns a hash of the path and content of every source file. */
function sourcesHash(files) {
  const hash = createHash("sha256").update(process.version);
  for (const path of files)
    hash
      .update(`${path}\0`)
      .update(readFileSync(join(root, path)))
      .update("\0");
  return hash.digest("hex");
}

/**
 * Returns a hash of the files' sizes, inodes and timestamps, including ctime, which programs cannot set. This takes a
 * fifth of the time needed to read the files. It is the only check for the files that npm installs.
 */
function fileMetadataHash(paths) {
  const hash = createHash("sha256").update(process.version);
  for (const path of paths) {
    const stat = statSync(`${root}/${path}`, { bigint: true, throwIfNoEntry: false });
    hash.update(`${path}\0${stat ? `${stat.size} ${stat.mtimeNs} ${stat.ctimeNs} ${stat.ino}` : "absent"}\0`);
  }
  return hash.digest("hex");
}

const BUNDLE_FOLDER = join(root, "dist", "bundle");
const bundleName = (entry) =>
  entry.startsWith("..") ? "project" : entry.replace(/[^a-z0-9]+/gi, "-").replace(/-ts$/, "");

/** Returns whether an input of a bundle may be a file of the operator's, as opposed to a package's. */
const isOutsidePackages = (path) => !resolve(root, path).split("/").includes("node_modules");

/**
 * Returns the inputs that need their real location, because `__dirname` in a bundle is the bundle's folder. The
 * platform's sources allow for that. cdktf needs its location only for an archive asset, which it packs in a new process.
 */
function listLocationUsers(inputs) {
  const aware = ["environments/source-root.ts", "environments/compile.cjs", "scripts/build/lazy-archiver.cjs"];
  const isCdktf = (path) => path.includes("/node_modules/cdktf/");
  const paths = inputs.filter((path) => !aware.includes(path)).map((path) => resolve(root, path));
  const users = paths.filter(
    (path) =>
      /\.[cm]?[jt]sx?$/.test(path) &&
      !isCdktf(path) &&
      existsSync(path) &&
      /\b(__dirname|__filename|import\.meta|require\.main|AssetType)\b/.test(readFileSync(path, "utf8")),
  );
  return users.length === 0 ? [] : [...users, ...paths.filter((path) => isCdktf(path) && path.endsWith("/fs.js"))];
}

/**
 * Bundles an entry point in memory.
 * @param sourcemap "external" also generates a source map, without changing the bundle's text
 * @returns esbuild's inputs and output files, and whether the bundle contains absolute paths
 */
function build(entry, external, sourcemap) {
  const options = {
    entryPoints: [join(root, entry)],
    absWorkingDir: root,
    outfile: join(BUNDLE_FOLDER, `${bundleName(entry)}.cjs`),
    minifySyntax: true,
    minifyWhitespace: true,
    sourcemap,
    alias: { archiver: "./scripts/build/lazy-archiver.cjs", "tv-goldviewfx-platform": root },
    external: ["esbuild", "playwright-core", "cdktf-cli", "@babel/parser", "@viz-js/viz", ...external],
  };
  const { metafile, outputFiles } = compileSources(options);
  const inputs = Object.keys(metafile.inputs);
  const files = isApp(entry) ? listLocationUsers(inputs) : [];
  if (files.length === 0) return { inputs, outputFiles };
  const output = require("node:child_process").execFileSync(process.execPath, [join(__dirname, "bundle-paths.cjs")], {
    input: JSON.stringify({ options, files }),
    maxBuffer: Infinity,
  });
  return { inputs, outputFiles: JSON.parse(output), location: root };
}

/** Returns the files that would change how an import of `path`, or the file itself, is compiled if they were added. */
function listRivalFiles(path) {
  const stem = path.replace(/\.\w+$/, "");
  const stems = basename(stem) === "index" ? [stem, dirname(stem)] : [stem];
  return [
    ...stems.flatMap((name) => [".tsx", ".ts", ".js"].map((extension) => name + extension)),
    ...["tsconfig.json", "package.json"].map((name) => join(dirname(path), name)),
  ];
}

/**
 * Returns an up-to-date bundle of `entry`: its path, its text, and the hashes of the text and of the sources. The
 * cached bundle is reused if the sources' metadata or, failing that, their content is unchanged.
 * @param {string} entry path relative to the repository root, for example "main.ts"
 * @param {string[]} external further packages to leave out of the bundle
 * @throws SourceError if the sources cannot be bundled
 */
function freshBundle(entry, external = []) {
  const file = join(BUNDLE_FOLDER, `${bundleName(entry)}.cjs`);
  const recordFile = join(BUNDLE_FOLDER, `${bundleName(entry)}.json`);
  const files = sourceFiles(entry);
  // Hash the metadata before reading any file, so that the next run detects a concurrent edit.
  const sourceStamps = fileMetadataHash(files);
  const writeRecord = (record) => writeCacheFile(recordFile, JSON.stringify({ ...record, sourceStamps }));
  if (existsSync(file) && existsSync(recordFile)) {
    const record = JSON.parse(readFileSync(recordFile, "utf8"));
    const text = readFileSync(file);
    // Several projects may share one installation of the platform.
    const isOwn = record.entry === entry && (record.location ?? root) === root;
    if (isOwn && record.bundle === sha256(text) && record.packages === fileMetadataHash(record.packageFiles)) {
      if (record.sourceStamps === sourceStamps) return { file, text, hash: record.bundle, sources: record.sources };
      if (record.sources === sourcesHash(files)) {
        writeRecord(record);
        return { file, text, hash: record.bundle, sources: record.sources };
      }
    }
  }
  const sources = sourcesHash(files);
  const began = Date.now();
  const { inputs, outputFiles, location } = build(entry, external);
  // Inputs outside the source list, such as npm packages and the operator's files, are tracked only by their metadata.
  const others = inputs.filter((path) => !files.includes(path));
  const own = others.filter(isOutsidePackages);
  const rivals = own.flatMap(listRivalFiles).filter((path) => !files.includes(path));
  const packageFiles = [...new Set([...others, ...rivals])].sort();
  const packages = fileMetadataHash(packageFiles);
  const wasEdited = own.some((path) => !(statSync(`${root}/${path}`, { throwIfNoEntry: false })?.ctimeMs < began));
  const text = Buffer.from(outputFiles[0].contents ?? outputFiles[0].text);
  const hash = sha256(text);
  writeCacheFile(file, text);
  writeRecord({ entry, sources, packageFiles, packages: wasEdited ? "outdated" : packages, bundle: hash, location });
  return { file, text, hash, sources };
}

/**
 * Resolves a path in GVFX_ENV against the directory where the command was typed, because npm runs scripts in the
 * package root.
 */
function resolveEnvironmentPath() {
  const { GVFX_ENV: selector, INIT_CWD: typedIn, npm_package_json: manifest } = process.env;
  if (
    /[./]/.test(selector ?? "") &&
    typedIn &&
    resolve(typedIn) !== process.cwd() &&
    manifest === join(process.cwd(), "package.json")
  )
    process.env.GVFX_ENV = resolve(typedIn, selector);
}

/**
 * Runs an entry point in this process with V8's code cache, without which compiling the bundle takes a third of a run.
 * V8 distinguishes sources only by length, so the cache's name depends on the bundle's hash. It also depends on Node's
 * version, because V8 accepts a cache from another minor release and then crashes.
 */
function run(entry) {
  resolveEnvironmentPath();
  try {
    const { file, text, hash, sources } = freshBundle(entry);
    // GVFX_BUNDLE is a cache key for anything derived from the sources. It needs both hashes: the bundle excludes the
    // programs in runtime/, and the sources exclude npm packages.
    process.env.GVFX_BUNDLE = `${hash} ${sources}`;
    const cacheFile = file.replace(/\.cjs$/, `.${sha256(`${hash} ${process.version}`).slice(0, 16)}.cache`);
    const cachedData = existsSync(cacheFile) ? readFileSync(cacheFile) : undefined;
    const script = createModuleScript(text.toString("utf8"), file, cachedData);
    runModuleScript(
      script,
      file,
      () => build(entry, [], "external").outputFiles.find(({ path }) => path.endsWith(".map")).text,
    );
    if (cachedData === undefined || script.cachedDataRejected)
      process.once("exit", () => saveCodeCache(cacheFile, script.createCachedData()));
  } catch (error) {
    if (process.env.GVFX_STACK_TRACES) throw error;
    console.error(
      error.code === "MODULE_NOT_FOUND"
        ? "the platform's packages are not installed\nNothing was run.\nFix: npm ci"
        : error.message,
    );
    process.exitCode = 1;
  }
}

function saveCodeCache(cacheFile, data) {
  const [folder, name] = [dirname(cacheFile), basename(cacheFile)];
  for (const other of existsSync(folder) ? readdirSync(folder) : [])
    if (other.endsWith(".cache") && other.startsWith(`${name.split(".")[0]}.`))
      rmSync(join(folder, other), { force: true });
  writeCacheFile(cacheFile, data);
}

module.exports = { freshBundle, run };
