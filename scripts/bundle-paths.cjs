"use strict";
// Bundles with the esbuild options on standard input, so that the given files keep their own `__dirname`. That takes a
// plugin, which esbuild's synchronous API does not allow, so scripts/bundle.cjs runs this as a program.
const { readFileSync } = require("node:fs");
const { dirname, extname } = require("node:path");
const { pathToFileURL } = require("node:url");
const { build, transform } = require("esbuild");
const { COMPILE_DEFAULTS } = require("../environments/compile.cjs");

const { options, files } = JSON.parse(readFileSync(0, "utf8"));

async function loadWithPaths({ path }) {
  if (!files.includes(path)) return undefined;
  const [file, folder] = [JSON.stringify(path), JSON.stringify(dirname(path))];
  const { code } = await transform(readFileSync(path, "utf8"), {
    loader: extname(path).replace(/^\.[cm]?/, ""),
    sourcefile: path,
    sourcemap: "inline",
    define: {
      __filename: file,
      __dirname: folder,
      "import.meta.filename": file,
      "import.meta.dirname": folder,
      "import.meta.url": JSON.stringify(pathToFileURL(path)),
      ...(options.entryPoints.includes(path) && { "require.main": "module" }),
    },
  });
  return { contents: code, loader: "js" };
}

const plugin = { name: "paths", setup: (bundler) => bundler.onLoad({ filter: /\.[cm]?[jt]sx?$/ }, loadWithPaths) };
build({ ...COMPILE_DEFAULTS, ...options, plugins: [plugin] }).then(({ outputFiles }) =>
  process.stdout.write(JSON.stringify(outputFiles.map(({ path, text }) => ({ path, text })))),
);
