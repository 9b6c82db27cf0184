/** The platform as a package in a separate folder, installed from the files that npm packs. */
import { execFileSync, spawnSync } from "node:child_process";
import {
  existsSync,
  cpSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  realpathSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join, resolve } from "node:path";
import { dependencies, name, peerDependencies, version } from "../../package.json";
import { OWN_FILES, OWN_STACKS, writeFiles } from "./support/cdktf-project";

const folder = realpathSync(mkdtempSync(join(tmpdir(), "gvfx-package-")));
const installed = join(folder, "node_modules", name);
afterAll(() => rmSync(folder, { recursive: true }));

/**
 * Installs the package as npm does, but offline: its dependencies come from this checkout, and no other package can be
 * resolved.
 */
beforeAll(() => {
  const [{ filename }] = JSON.parse(
    execFileSync("npm", ["pack", "--json", "--silent", "--pack-destination", folder], { encoding: "utf8" }),
  ) as { filename: string }[];
  mkdirSync(installed, { recursive: true });
  execFileSync("tar", ["xzf", join(folder, filename), "--strip-components=1", "-C", installed]);
  const link = (path: string, target: string): void => {
    mkdirSync(dirname(path), { recursive: true });
    symlinkSync(target, path);
  };
  for (const dependency of Object.keys({ ...dependencies, ...peerDependencies }))
    link(join(folder, "node_modules", dependency), resolve("node_modules", dependency));
  link(join(folder, "node_modules", ".bin", "gvfx"), join(installed, "scripts", "gvfx.mjs"));
  writeFileSync(join(folder, "package.json"), "{}");
  writeFileSync(
    join(folder, "my.ts"),
    `import { production } from "${name}/environments/example";\nexport default { ...production, name: "mine" };\n`,
  );
});

function run(program: string, args: readonly string[], cwd = folder, GVFX_ENV?: string) {
  const { PATH, HOME, TMPDIR, NODE_OPTIONS, JEST_WORKER_ID } = process.env;
  const { status, stdout, stderr } = spawnSync(program, args, {
    cwd,
    env: { PATH, HOME, TMPDIR, NODE_OPTIONS, JEST_WORKER_ID, GVFX_ENV },
    encoding: "utf8",
  });
  return { status, stdout, stderr: stderr.trim() };
}

/** Runs the executable that npx would start. */
const gvfx = (args: readonly string[], GVFX_ENV?: string, cwd = folder) =>
  run(join(folder, "node_modules/.bin/gvfx"), args, cwd, GVFX_ENV);

test("lib/ matches the sources", () => {
  expect(run(process.execPath, ["scripts/build/library.mjs", "--check"], ".")).toMatchObject({ status: 0, stderr: "" });
});

test("the npm package contains no tests and no CI configuration", () => {
  const files = readdirSync(installed, { recursive: true, encoding: "utf8" });
  expect(files).toContain("main.ts");
  expect(files.filter((file) => /__tests__|\.test\.|\.snap$|^jest\.|^\.(ci|github)/.test(file))).toEqual([]);
});

test("gvfx runs and prints its version", () => {
  expect(statSync(join(installed, "scripts/gvfx.mjs")).mode & 0o777).toBe(statSync("scripts/gvfx.mjs").mode & 0o777);
  expect(gvfx(["--version"])).toEqual({ status: 0, stdout: `${version}\n`, stderr: "" });
});

test.each([
  ["the example's values", undefined, "production"],
  ["an environment file of that folder", "./my.ts", "mine"],
])("in the installed package, gvfx preview runs with %s", (_what, selector, environment) => {
  const { status, stdout } = gvfx(["preview"], selector);
  expect([status, stdout.split("\n")[0]]).toEqual([0, expect.stringMatching(` ${environment}$`)]);
});

test("the package contains the migration, and neither the lab nor a test", () => {
  expect(["migration", "lab", "__tests__"].filter((name) => existsSync(join(installed, name)))).toEqual(["migration"]);
});

test.each(["lab status", "docs", "drill clean"])(
  "in the installed package, gvfx %s exits 1 and explains that it must be run from a Git checkout",
  (typed) => {
    const { status, stderr } = gvfx(typed.split(" "));
    expect([status, stderr.split("\n")]).toEqual([
      1,
      [
        expect.stringContaining(`gvfx ${typed} `),
        expect.any(String),
        expect.stringMatching(`^Fix: .*: npm ci && npm run gvfx -- ${typed}$`),
      ],
    ]);
  },
);

test("in a project without a .gitignore, git stages no state, plan or unpacked kit after a synth", () => {
  const git = (...args: string[]): string => execFileSync("git", args, { cwd: folder, encoding: "utf8" });
  // An earlier test's preview wrote one, because the folder was no repository yet.
  rmSync(join(folder, ".gitignore"), { force: true });
  git("init", "-q");
  // The command of cdktf.json, as cdktf's CLI runs it.
  execFileSync(process.execPath, [join(installed, "scripts/synth.cjs")], {
    cwd: folder,
    env: { ...process.env, GVFX_ENV: "./my.ts", CDKTF_OUTDIR: "cdktf.out", SYNTH_HCL_OUTPUT: "false" },
    stdio: "pipe",
  });
  const files = [
    ".gvfx/state/production/foundation.tfstate",
    "cdktf.out.mine/stacks/foundation/plan",
    "cdktf.out.mine/stacks/foundation/errored.tfstate",
    "kit.zip",
    "secrets.json",
    "files/.gvfx/state/production/foundation.tfstate",
    "before-upgrade.snap",
    "environments/production.ca.pem",
  ];
  for (const file of files) {
    mkdirSync(dirname(join(folder, file)), { recursive: true });
    writeFileSync(join(folder, file), "");
  }
  git("add", "-A", "--", ".", ":!node_modules", ":!*.tgz", ":!dist");
  expect(git("ls-files")).toBe("environments/production.ca.pem\nmy.ts\npackage.json\n");
});

test("Node loads each module of the manual's public API, with and without .ts, as one instance", () => {
  const manual = readFileSync("docs/guides/upgrading.md", "utf8");
  const rows = [...manual.matchAll(/^\| `([\w/-]+)\.ts` \| (.*?) \|/gm)];
  const imports = rows.flatMap(([, module, names]) =>
    (module === "index" ? [name] : [`${name}/${module}`, `${name}/${module}.ts`]).flatMap((from) =>
      [...names.matchAll(/`(\w+)`/g)].map(([, exported]) => [from, exported]),
    ),
  );
  expect(imports).toContainEqual([`${name}/stacks/platform.ts`, "declareStacks"]);
  const script = `const seen = {};
    for (const [from, name] of ${JSON.stringify(imports)}) {
      const value = (await import(from))[name];
      if (value === undefined || (seen[name] ??= value) !== value) console.log(from, name);
    }`;
  expect(run(process.execPath, ["--input-type=module", "-e", script])).toEqual({ status: 0, stdout: "", stderr: "" });
});

describe("in a project with the settings of cdktf's template", () => {
  const template = resolve("node_modules/@cdktf/cli-core/templates/typescript");
  let project: string;
  const setApp = (app: string): void => writeFiles(project, { "cdktf.json": JSON.stringify({ app }) });
  const listStacks = (): string[] => readdirSync(join(project, "cdktf.out/stacks")).sort();

  beforeEach(() => {
    project = mkdtempSync(join(folder, "project-"));
    cpSync(join(template, "tsconfig.json"), join(project, "tsconfig.json"));
    writeFiles(project, OWN_FILES);
  });
  afterEach(() => rmSync(project, { recursive: true }));

  test("tsc reports nothing, and gvfx runs the compiled main.js with the project's cdktf", () => {
    const types = ["--types", "node", "--typeRoots", resolve("node_modules/@types")];
    expect(run(resolve("node_modules/.bin/tsc"), types, project)).toEqual({ status: 0, stdout: "", stderr: "" });
    setApp("node main.js");
    expect(gvfx(["preview"], undefined, project)).toMatchObject({ status: 0, stderr: "" });
    expect(listStacks()).toEqual(OWN_STACKS);
  });

  test("the package's synth.cjs runs the project's main.ts", () => {
    expect(run(process.execPath, [join(installed, "scripts/synth.cjs")], project)).toMatchObject({
      status: 0,
      stderr: "",
    });
    expect(listStacks()).toEqual(OWN_STACKS);
  });

  test("with the template's main.ts, init changes no file of the project, and prints a main.ts that works", () => {
    const main = readFileSync(join(template, "main.ts"), "utf8").replace("{{ $base }}", "mine");
    writeFiles(project, { "main.ts": main });
    setApp(`node ../node_modules/${name}/scripts/synth.cjs`);
    expect(gvfx(["preview"], undefined, project)).toMatchObject({
      status: 1,
      stderr: expect.stringContaining("does not declare the platform's stacks"),
    });
    const { stdout } = gvfx(["init"], undefined, project);
    expect(readFileSync(join(project, "main.ts"), "utf8")).toBe(main);
    writeFiles(project, { "main.ts": /^  import [^]*^  \}\);$/m.exec(stdout)![0] });
    expect(gvfx(["preview"], undefined, project)).toMatchObject({ status: 0, stderr: "" });
  });

  test("if ts-node fails beside TypeScript 7, gvfx names the version to install", () => {
    // Doubles of the two packages.
    writeFiles(project, {
      "node_modules/typescript/package.json": '{ "version": "7.0.0" }',
      "node_modules/ts-node/package.json": '{ "version": "10.9.2" }',
      "node_modules/ts-node/index.js": "process.exit(1);",
    });
    setApp("node node_modules/ts-node main.ts");
    expect(gvfx(["preview"], undefined, project)).toMatchObject({
      status: 1,
      stderr: expect.stringContaining("Fix: npm install --save-dev typescript@5"),
    });
  });
});
