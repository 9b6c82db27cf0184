/** The platform as a package in a separate folder, installed from the files that npm packs. */
import { execFileSync, spawnSync } from "node:child_process";
import {
  mkdirSync,
  mkdtempSync,
  readdirSync,
  realpathSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join, resolve } from "node:path";
import { dependencies, name, version } from "../../package.json";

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
  for (const dependency of Object.keys(dependencies))
    link(join(folder, "node_modules", dependency), resolve("node_modules", dependency));
  link(join(folder, "node_modules", ".bin", "gvfx"), join(installed, "scripts", "gvfx.mjs"));
  writeFileSync(join(folder, "package.json"), "{}");
  writeFileSync(
    join(folder, "my.ts"),
    `import { production } from "${name}/environments/example";\nexport default { ...production, name: "mine" };\n`,
  );
});

/** Runs the executable that npx would start. */
function gvfx(args: readonly string[], GVFX_ENV?: string) {
  const { PATH, HOME, TMPDIR, NODE_OPTIONS, JEST_WORKER_ID } = process.env;
  const { status, stdout, stderr } = spawnSync(join(folder, "node_modules/.bin/gvfx"), args, {
    cwd: folder,
    env: { PATH, HOME, TMPDIR, NODE_OPTIONS, JEST_WORKER_ID, GVFX_ENV },
    encoding: "utf8",
  });
  return { status, stdout, stderr: stderr.trim() };
}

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
