/** Finds a JavaScript or TypeScript file's imports as text, so it misses names that are computed. */

const IMPORT =
  /(?:(?:^|;)\s*(?:import|export)\b(?!\s+type\s)(?:[\w\s{},*$]*\bfrom)?|\b(?:import|require)\()\s*["']([^"'\n]+)["']/gm;
const COMMENT = /^\s*\/\*[^]*?\*\/|(?<!\S)\/\/.*/gm;

/** @param {string} text @returns {string[]} the modules that it loads at run time */
function listImports(text) {
  return [...text.replace(COMMENT, "").matchAll(IMPORT)].map(([, name]) => name);
}

module.exports = { listImports };
