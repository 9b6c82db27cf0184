/** The entry points stay independent of the CLI, and the stacks stay readable. */
import { readdirSync } from "node:fs";
import { buildSync } from "esbuild";

/** Returns every source file that the entry points load, directly or through other files. */
function listLoadedFiles(entryPoints: string[]): string[] {
  const options = { bundle: true, metafile: true, write: false, outdir: "unused" } as const;
  const { metafile } = buildSync({ entryPoints, platform: "node", format: "esm", packages: "external", ...options });
  return Object.keys(metafile.inputs);
}

test("main.ts loads the stacks, and nothing of the CLI", () => {
  const files = listLoadedFiles(["main.ts"]);
  expect(files).toContain("stacks/platform.ts");
  expect(files.filter((file) => file.startsWith("scripts/"))).toEqual([]);
});

test("the gvfx entry point statically imports no drill, and nothing of the optional folders", () => {
  const options = { bundle: true, metafile: true, write: false, platform: "node", packages: "external" } as const;
  const { inputs } = buildSync({ entryPoints: ["scripts/gvfx.ts"], ...options }).metafile;
  const loaded = new Set(["scripts/gvfx.ts"]);
  for (const file of loaded)
    for (const { path, kind } of inputs[file]?.imports ?? []) if (kind === "import-statement") loaded.add(path);
  expect(loaded).toContain("scripts/health/status/command.ts");
  const optional = [...loaded].filter((file) => /^(lab|migration|scripts\/(drill|build))\//.test(file));
  expect(optional).toEqual([]);
});

test("the scripts in images/ import no project file from outside that folder", () => {
  const programs = readdirSync("images").flatMap((name) => (/\.[cm]?[jt]s$/.test(name) ? `images/${name}` : []));
  expect(programs).toContain("images/build.mjs");
  expect(listLoadedFiles(programs).sort()).toEqual(programs.sort());
});

test("gvfx loads neither main.ts nor the root export, so that an error in them cannot block a command", () => {
  expect(listLoadedFiles(["scripts/gvfx.ts"]).filter((file) => ["main.ts", "index.ts"].includes(file))).toEqual([]);
});

test("no stack imports the job catalog, constructs/jobs/catalog.ts, directly or indirectly", () => {
  expect(listLoadedFiles(["stacks/platform.ts"])).not.toContain("constructs/jobs/catalog.ts");
});
