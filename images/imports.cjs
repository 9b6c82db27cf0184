/** Finds a JavaScript or TypeScript file's imports as text, so it misses names that are computed. */

/** White space or a comment, which may stand between any two tokens. */
const GAP = String.raw`\s|/\*(?:[^*]|\*(?!/))*\*/|//.*\n`;
const STATEMENT = String.raw`(?:^|;)(?:${GAP})*(?:import|export)\b(?!\s+type\s)(?:(?:[\w{},*$]|${GAP})*\bfrom)?`;
const IMPORT = new RegExp(String.raw`(?:${STATEMENT}|\b(?:import|require)\()(?:${GAP})*["']([^"'\n]+)["']`, "gm");
const COMMENT = /^\s*\/\*[^]*?\*\/|(?<!\S)\/\/.*/gm;

/** @param {string} text @returns {string[]} the modules that it loads at run time */
function listImports(text) {
  return [...text.replace(COMMENT, "").matchAll(IMPORT)].map(([, name]) => name);
}

module.exports = { listImports };
