/** Finds a JavaScript or TypeScript file's imports, except those whose names are computed. */

/**
 * @param {string} text
 * @param {string} file its extension selects the syntax
 * @returns {string[]} the modules that it loads at run time; none if it has a syntax error, because it cannot load
 */
function listImports(text, file) {
  try {
    const { metafile } = require("esbuild").buildSync({
      stdin: { contents: text, loader: /\.[cm]?ts$/.test(file) ? "ts" : "tsx" },
      bundle: true,
      external: ["*"],
      format: "esm",
      // Keep the imports whose names are unused.
      tsconfigRaw: { compilerOptions: { verbatimModuleSyntax: true } },
      metafile: true,
      write: false,
      logLevel: "silent",
    });
    return metafile.inputs["<stdin>"].imports.map(({ path }) => path).filter((path) => path !== "<runtime>");
  } catch (error) {
    if (Array.isArray(error.errors)) return [];
    throw error;
  }
}

module.exports = { listImports };
