/**
 * The runtime bundles are built on demand and are never stale. Each test edits a copy, laid out as an installed
 * package.
 */
import { execFile } from "node:child_process";
import {
  appendFileSync,
  cpSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { readRuntimeProgram } from "../../constructs/jobs/program";
import { bundleFile } from "../../constructs/jobs/runtime-bundle.cjs";
import { SOURCE_ROOT } from "../../environments/source-root";

const BUILDER = "constructs/jobs/runtime-bundle.cjs";
const COMPILER = "constructs/jobs/runtime-compile.cjs";
const SOURCE_ENTRIES = ["backup", "guardian", "restore", "shared", "worker-lease"];
const BUNDLED_PACKAGES = [
  "@msgpack",
  "aws4fetch",
  "is-network-error",
  "modern-tar",
  "p-map",
  "p-retry",
  "parse-ms",
  "pretty-bytes",
  "pretty-ms",
  "txml",
];
let folder: string;
const inPackage = (path: string) => join(folder, "node_modules/platform", path);

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "gvfx-runtime-bundle-"));
  for (const path of [
    BUILDER,
    COMPILER,
    "contracts",
    "environments/compile.cjs",
    ...SOURCE_ENTRIES.map((name) => `runtime/${name}`),
  ])
    cpSync(join(SOURCE_ROOT, path), inPackage(path), { recursive: true });
  for (const name of BUNDLED_PACKAGES)
    cpSync(join(SOURCE_ROOT, "node_modules", name), inPackage(`../${name}`), { recursive: true });
  symlinkSync(join(SOURCE_ROOT, "node_modules/esbuild"), inPackage("../esbuild"));
});
afterEach(() => rmSync(folder, { recursive: true }));

/** Loads a bundle in a new process. `built`: whether that process loaded esbuild. */
async function load(name = "backup"): Promise<{ text: string; file?: string; built: boolean }> {
  const script = `
    const bundle = require("./${BUILDER}").loadBundle(process.cwd(), "${name}");
    console.log(JSON.stringify({ ...bundle, built: require.resolve("esbuild") in require.cache }));`;
  return JSON.parse((await promisify(execFile)(process.execPath, ["-e", script], { cwd: inPackage(".") })).stdout);
}

test.each(["worker-lease", "backup", "guardian"])(
  "in an installed package, the %s bundle is built once, equals the one from a checkout, and imports only node: modules",
  async (name) => {
    const text = readRuntimeProgram(`${name}.mjs`);
    expect(await load(name)).toMatchObject({ text, built: true });
    expect(await load(name)).toMatchObject({ text, built: false });
    expect(readFileSync(inPackage(`runtime/${name}.mjs`), "utf8")).toBe(text);
    expect(text).not.toMatch(/^import .* from "(?!node:)/m);
  },
);

test.each([
  ["runtime/backup/run.ts", true],
  ["runtime/shared/http.ts", true],
  ["../aws4fetch/dist/aws4fetch.esm.mjs", true],
  [BUILDER, false],
  [COMPILER, false],
  ["runtime/backup.mjs", false],
  ["dist/runtime/backup.json", false],
])("editing %s causes the runtime bundle to be rebuilt", async (path, delivered) => {
  await load();
  appendFileSync(inPackage(path), "globalThis.planted = true;\n");
  const { text, built } = await load();
  expect({ built, delivered: text.includes("globalThis.planted") }).toEqual({ built: true, delivered });
  expect(readFileSync(inPackage("runtime/backup.mjs"), "utf8")).toBe(text);
});

test("loading a runtime bundle fails if one of its source modules was deleted, even though an older bundle is cached", async () => {
  await load();
  rmSync(inPackage("runtime/backup/run.ts"));
  await expect(load()).rejects.toThrow('Could not resolve "./run"');
});

test("concurrent processes that build the same runtime bundle get identical code and leave a valid cache", async () => {
  for (const { text } of await Promise.all([load(), load(), load()]))
    expect(text).toBe(readRuntimeProgram("backup.mjs"));
  expect(await load()).toMatchObject({ built: false });
});

test("a runtime bundle that cannot be written to disk is built in memory", async () => {
  // Unlike file modes, these obstacles also block root.
  mkdirSync(inPackage("runtime/backup.mjs"));
  writeFileSync(inPackage("dist"), "");
  expect(await load()).toEqual({ text: readRuntimeProgram("backup.mjs"), built: true });
  expect(() => bundleFile(inPackage("."), "backup")).toThrow("cannot write runtime/backup.mjs");
  expect(readdirSync(inPackage("runtime")).sort()).toEqual([...SOURCE_ENTRIES, "backup.mjs"].sort());
});
