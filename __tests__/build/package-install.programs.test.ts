/** The package in a project that the real `cdktf init` makes, with its dependencies from npm's registry. */
import { spawnSync } from "node:child_process";
import { cpSync, existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { name } from "../../package.json";
import { describeUnless, hasTerraform } from "../systems/terraform/support/terraform";
import { OWN_FILES, OWN_STACKS, writeFiles } from "./support/cdktf-project";

const TIMEOUT_MS = 20 * 60_000;
const CDKTF = resolve("node_modules/.bin/cdktf");

/** The variables of an operator's shell: without those that `npm run` derives from this checkout. */
const env = {
  ...Object.fromEntries(
    Object.entries(process.env).filter(([key]) => !/^(npm_(?!config_(registry|cache)$)|INIT_CWD$|CI$)/.test(key)),
  ),
  DISABLE_VERSION_CHECK: "1",
};

/** Runs a command line, and returns its output. Throws if it fails. */
function sh(cwd: string, line: string, ...args: string[]): string {
  const { status, stdout, stderr } = spawnSync("sh", ["-ec", line, "sh", ...args], { cwd, env, encoding: "utf8" });
  if (status !== 0) throw new Error(`${line} exited with ${status}:\n${stdout}${stderr}`);
  return stdout;
}

describeUnless(hasTerraform ? undefined : "terraform is not on PATH", "a project made by cdktf init", () => {
  let folder: string;

  beforeAll(() => {
    folder = mkdtempSync(join(tmpdir(), "gvfx-install-"));
    for (const file of sh(".", "git ls-files -z -co --exclude-standard -- . ':(exclude)__tests__'").split("\0"))
      if (existsSync(file)) cpSync(file, join(folder, "clone", file));
    sh(
      join(folder, "clone"),
      "git init -q; git add -A; git -c user.name=t -c user.email=t@example.invalid commit -qm t",
    );
    mkdirSync(join(folder, "template"));
    sh(
      join(folder, "template"),
      `"$1" init --template=typescript --local --project-name mine --project-description mine --enable-crash-reporting=false
      npm install --save-dev typescript@5`,
      CDKTF,
    );
  }, TIMEOUT_MS);
  afterAll(() => rmSync(folder, { recursive: true }), TIMEOUT_MS);

  test.each([
    ["a tarball", 'npm install "../clone/$(cd ../clone && npm pack --silent)"'],
    ["a local git URL", 'npm install --allow-git=root "git+file://$(cd ../clone && pwd)"'],
  ])(
    "installed from %s, it synthesizes its own main.ts, type-checks and passes its test",
    (_source, install) => {
      const project = join(folder, "project");
      sh(folder, "rm -rf project; cp -a template project");
      sh(project, install);
      expect(sh(project, "npm ls --parseable --all cdktf constructs").trim().split("\n")).toHaveLength(2);
      writeFiles(project, OWN_FILES);

      sh(project, 'CI=1 "$1" synth', CDKTF);
      expect(readdirSync(join(project, "cdktf.out/stacks")).sort()).toEqual(OWN_STACKS);
      const readApp = (): string => readFileSync(join(project, "cdktf.out/stacks/app/cdk.tf.json"), "utf8");
      const fromCdktf = readApp();
      for (const own of ['"path": "mine"', "traefik/whoami", "gvfx-svc-redis"]) expect(fromCdktf).toContain(own);
      sh(project, "rm -r cdktf.out; npx gvfx preview");
      expect(readApp()).toBe(fromCdktf);

      sh(project, "npx gvfx init");
      expect(sh(project, "npx tsc --noEmit")).toBe("");
      // The template ignores every test with "js" in its path, which a temporary folder's name may contain.
      const jest = "npx jest --testPathIgnorePatterns /node_modules/ --json";
      expect(JSON.parse(sh(project, jest))).toMatchObject({ snapshot: { added: OWN_STACKS.length + 1 } });
      // The same snapshots result without ts-node.
      writeFiles(project, { "cdktf.json": JSON.stringify({ app: `node node_modules/${name}/scripts/synth.cjs` }) });
      expect(JSON.parse(sh(project, `${jest} --ci`))).toMatchObject({ snapshot: { matched: OWN_STACKS.length + 1 } });
    },
    TIMEOUT_MS,
  );
});
