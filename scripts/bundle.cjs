"use strict";
// Runs a TypeScript entry as one bundled file that is never stale: the bundle is
// used only while the content of everything that went into it is unchanged.
const { createHash } = require("node:crypto");
const {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} = require("node:fs");
const { basename, dirname, join, resolve } = require("node:path");
const { compiled, evaluated, wrapped } = require("../environments/compile.cjs");

const root = resolve(__dirname, "..");
const sha256 = (text) => createHash("sha256").update(text).digest("hex");

/** Folders and files whose content decides what a bundle contains; new files in them count too. */
const SOURCES = [
  "main.ts",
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

/** Synth imports only the lowest layers of scripts/, so it need not check the hundreds of files above them. */
const SYNTH_SCRIPTS = ["scripts/bundle.cjs", "scripts/command", "scripts/systems"];

/** Paths of an entry's source files, below the root. */
function sourceFiles(entry) {
  const files = [];
  const walk = (path) => {
    for (const item of readdirSync(`${root}/${path}`, { withFileTypes: true }).sort((a, b) =>
      a.name < b.name ? -1 : 1,
    )) {
      const child = `${path}/${item.name}`;
      if (item.isDirectory()) walk(child);
      else if (/\.(ts|mjs|cjs|json|sh|css|html)$/.test(item.name)) files.push(child);
    }
  };
  for (const source of [...SOURCES, ...(entry === "main.ts" ? SYNTH_SCRIPTS : ["scripts"])]) {
    if (!existsSync(join(root, source))) continue;
    if (/\.[a-z]+$/.test(source)) files.push(source);
    else walk(source);
  }
  // The runtime bundles are outputs of synth.
  return files.filter((path) => !/^runtime\/[^/]+\.mjs$/.test(path));
}

/** Hash of every source file's path and content. */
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
 * Hash of files' sizes and times of change, which no program sets: a fifth of the time that it takes to read them.
 * npm writes the packages' files, so of those this is all that is looked at.
 */
function stampsHash(paths) {
  const hash = createHash("sha256").update(process.version);
  for (const path of paths) {
    const stat = statSync(`${root}/${path}`, { bigint: true, throwIfNoEntry: false });
    hash.update(`${path}\0${stat ? `${stat.size} ${stat.mtimeNs} ${stat.ctimeNs} ${stat.ino}` : "absent"}\0`);
  }
  return hash.digest("hex");
}

const FOLDER = join(root, "dist", "bundle");
const nameOf = (entry) => entry.replace(/[^a-z0-9]+/gi, "-").replace(/-ts$/, "");

/** @param sourcemap "external" for a map beside the text, which stays the same */
const build = (entry, sourcemap) =>
  compiled({
    entryPoints: [join(root, entry)],
    absWorkingDir: root,
    outfile: join(FOLDER, `${nameOf(entry)}.cjs`),
    minifySyntax: true,
    minifyWhitespace: true,
    sourcemap,
    alias: { archiver: "./scripts/build/lazy-archiver.cjs" },
    external: ["esbuild", "playwright-core", "cdktf-cli", "@babel/parser"],
  });

/**
 * A bundle of `entry` that matches the sources as they are now: its path, its text, the text's hash and the sources'.
 * Where no file has been written since it was last found to match, it does; else contents decide.
 * @param {string} entry path below the repository's root, for example "main.ts"
 * @throws SourceError when the sources cannot be bundled
 */
function freshBundle(entry) {
  const file = join(FOLDER, `${nameOf(entry)}.cjs`);
  const recordFile = join(FOLDER, `${nameOf(entry)}.json`);
  const files = sourceFiles(entry);
  // Before anything is read: what is written meanwhile is seen the next time.
  const sourceStamps = stampsHash(files);
  const written = (record) => keep(recordFile, JSON.stringify({ ...record, sourceStamps }));
  if (existsSync(file) && existsSync(recordFile)) {
    const record = JSON.parse(readFileSync(recordFile, "utf8"));
    const text = readFileSync(file);
    if (record.bundle === sha256(text) && record.packages === stampsHash(record.packageFiles)) {
      if (record.sourceStamps === sourceStamps) return { file, text, hash: record.bundle, sources: record.sources };
      if (record.sources === sourcesHash(files)) {
        written(record);
        return { file, text, hash: record.bundle, sources: record.sources };
      }
    }
  }
  const sources = sourcesHash(files);
  const { metafile, outputFiles } = build(entry);
  // Every input that is not among the sources is tracked by its stamp.
  const packageFiles = Object.keys(metafile.inputs)
    .filter((path) => !files.includes(path))
    .sort();
  const text = Buffer.from(outputFiles[0].contents);
  const hash = sha256(text);
  keep(file, text);
  written({ sources, packageFiles, packages: stampsHash(packageFiles), bundle: hash });
  return { file, text, hash, sources };
}

/** Written aside and renamed: two runs at once must not read half a file. Where nothing can be written, it is made again the next time. */
function keep(path, content) {
  const aside = `${path}.${process.pid}`;
  try {
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(aside, content);
    renameSync(aside, path);
  } catch {
    rmSync(aside, { force: true });
  }
}

/** npm runs a script in the package's root: a path in GVFX_ENV is meant from where it was typed. */
function takePathAsTyped() {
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
 * Runs an entry in this process, with V8's code cache: compiling the bundle is a
 * third of a run otherwise. V8 tells sources apart by length alone, so the cache
 * carries the bundle's hash in its name. Node's version too: V8 accepts the cache
 * of another minor release, and then crashes.
 */
function run(entry) {
  takePathAsTyped();
  try {
    const { file, text, hash, sources } = freshBundle(entry);
    // Whoever keeps what follows from the sources alone can tell whether they are the same. Programs of runtime/ are in no bundle, and packages among no sources.
    process.env.GVFX_BUNDLE = `${hash} ${sources}`;
    const cacheFile = file.replace(/\.cjs$/, `.${sha256(`${hash} ${process.version}`).slice(0, 16)}.cache`);
    const cachedData = existsSync(cacheFile) ? readFileSync(cacheFile) : undefined;
    const script = wrapped(text.toString("utf8"), file, cachedData);
    evaluated(script, file, () => build(entry, "external").outputFiles.find(({ path }) => path.endsWith(".map")).text);
    if (cachedData === undefined || script.cachedDataRejected)
      process.once("exit", () => keepCache(cacheFile, script.createCachedData()));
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

function keepCache(cacheFile, data) {
  const [folder, name] = [dirname(cacheFile), basename(cacheFile)];
  for (const other of existsSync(folder) ? readdirSync(folder) : [])
    if (other.endsWith(".cache") && other.startsWith(`${name.split(".")[0]}.`))
      rmSync(join(folder, other), { force: true });
  keep(cacheFile, data);
}

module.exports = { freshBundle, run };
