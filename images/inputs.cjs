/** Identifies an image by everything that its build reads. The inputs are derived from the Dockerfile. */
const { createHash } = require("node:crypto");

/** The image label that holds the hash of the inputs. */
const INPUTS_LABEL = "gvfx.inputs";

/**
 * @typedef {object} BuildContext
 * @property {Readonly<Record<string, string>>} buildArgs the Dockerfile reads only those that it declares
 * @property {(paths: string[]) => string} identifyFiles returns text that changes with the paths' content
 * @property {(image: string) => Promise<string>} identifyBase returns text that changes with the image's content
 */

/**
 * Returns a hash of a Dockerfile's instructions, arguments, base images and copied files.
 * @param {string} dockerfile its text
 * @param {BuildContext} context
 * @returns {Promise<string>}
 */
async function hashInputs(dockerfile, { buildArgs, identifyFiles, identifyBase }) {
  const text = dockerfile
    .split(/\r?\n/)
    .filter((line) => !/^\s*(#|$)/.test(line))
    .join("\n")
    .replaceAll("\\\n", " ");
  const values = new Map(
    [...text.matchAll(/^ARG (\w+)(?:="?([^"\n]*))?/gm)].map(([, name, given]) => [name, buildArgs[name] ?? given]),
  );
  // REVISION only names the commit.
  values.delete("REVISION");
  for (const name of new Set([...text.matchAll(/^FROM \$\{(\w+)\}/gm)].map((match) => match[1])))
    values.set(name, await identifyBase(values.get(name)));
  const paths = [...text.matchAll(/^COPY (?!--from=)(.+) \S+$/gm)].flatMap(([, sources]) =>
    sources.replace(/[[\]]/g, "").trim().split(/ +/),
  );
  // Git's attributes decide how a file is checked out, such as its line endings.
  const attributes = paths.flatMap((path) =>
    path.split("/").map((_, depth, parts) => [...parts.slice(0, depth), ".gitattributes"].join("/")),
  );
  return createHash("sha256")
    .update(JSON.stringify([text, [...values], identifyFiles([".dockerignore", ...paths, ...new Set(attributes)])]))
    .digest("hex")
    .slice(0, 32);
}

module.exports = { hashInputs, INPUTS_LABEL };
