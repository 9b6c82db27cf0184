/** Finds what a commit needs that an image would lack. Such an image builds, and fails only when it starts. */
const { existsSync, readFileSync, readlinkSync } = require("node:fs");
const { dirname, join, normalize } = require("node:path");
const { listImports } = require("./imports.cjs");

const SUFFIXES = ["", ".ts", ".tsx", ".js", ".json", "/index.ts", "/index.tsx", "/index.js"];
const PROGRAM = /^(backend\/(src|scripts)|frontend\/src|packages)\/.*(?<!\.test|\.spec|\.d)\.[cm]?[jt]sx?$/;

/**
 * @param {string} source a clean checkout
 * @param {string[]} paths the paths that the image copies
 * @param {(...args: string[]) => string} git returns the output of a git command in the checkout
 * @returns {string[]} each problem, with its fix
 */
function findUnsupportedInputs(source, paths, git) {
  const isCopied = (/** @type {string} */ file) => paths.some((path) => `${file}/`.startsWith(`${path}/`));
  const tree = git("ls-tree", "-rz", "HEAD").split("\0").filter(Boolean);
  const modes = new Map(tree.map((entry) => [entry.slice(entry.indexOf("\t") + 1), entry.slice(0, 6)]));
  const files = [...modes.keys()].filter(isCopied);
  const read = (/** @type {string} */ file) => readFileSync(join(source, file), "utf8");
  const problems = files.flatMap((file) => {
    if (modes.get(file) === "160000") return `${file} is a submodule. Fix: commit its files instead`;
    if (modes.get(file) === "120000") {
      const target = readlinkSync(join(source, file));
      const isInside = !target.startsWith("/") && isCopied(join(dirname(file), target));
      return isInside ? [] : `${file} links to ${target}, which the image lacks. Fix: commit a copy instead`;
    }
    if (/^((backend|frontend|packages\/[^/]+)\/)?package\.json$/.test(file)) return checkManifest(source, file);
    return (PROGRAM.test(file) ? listImports(read(file), file) : [])
      .filter((name) => name.startsWith("."))
      .flatMap((name) => SUFFIXES.map((suffix) => join(dirname(file), name) + suffix).find((it) => modes.has(it)) ?? [])
      .filter((target) => !isCopied(target))
      .map((target) => `${file} imports ${target}, which the image lacks. Fix: move that file into packages/`);
  });
  for (const [, file, filter] of git("check-attr", "-z", "filter", "--", ...files).matchAll(
    /([^\0]+)\0filter\0([^\0]+)\0/g,
  ))
    if (!["unspecified", "unset"].includes(filter) && git("config", `filter.${filter}.smudge`).trim() === "")
      problems.push(
        `${file} needs the Git filter ${filter}, which is not configured. Fix: remove the filter from .gitattributes, run git add --renormalize . and commit`,
      );
  if (isCopied("bun.lock") && modes.has(".npmrc") && /^[^#;\n]*registry\s*=/m.test(read(".npmrc")))
    problems.push(
      ".npmrc names a registry, and is not copied because it may hold a token. Fix: move that line's setting to bunfig.toml",
    );
  return problems;
}

/** @param {string} source @param {string} file a package.json @returns {string[]} */
function checkManifest(source, file) {
  const text = readFileSync(join(source, file), "utf8").trim() || "{}";
  const { workspaces = [], patchedDependencies = {}, dependencies, devDependencies, main } = JSON.parse(text);
  const isUnbuilt =
    file.startsWith("packages/") &&
    main &&
    !SUFFIXES.some((suffix) => existsSync(join(source, dirname(file), main + suffix)));
  return [
    ...(workspaces.packages ?? workspaces)
      .filter((/** @type {string} */ path) => !/^(!|packages\/|(backend|frontend)\/?$)/.test(normalize(path)))
      .map(
        (/** @type {string} */ path) =>
          `the package.json workspace ${path} is not copied into the image. Fix: move it into packages/`,
      ),
    ...Object.values(patchedDependencies)
      .filter((path) => !normalize(path).startsWith("patches/"))
      .map((path) => `the dependency patch ${path} is not copied into the image. Fix: move it into patches/`),
    ...Object.entries({ ...devDependencies, ...dependencies })
      .filter(([, version]) => /^(file:|link:|[./])/.test(version))
      .map(([name]) => `${file} takes ${name} from a local path. Fix: make it a workspace in packages/`),
    ...(isUnbuilt
      ? [`${file} sets "main" to ${main}, which is not committed. Fix: set "main" to a committed source file`]
      : []),
  ];
}

module.exports = { findUnsupportedInputs };
