/** The platform without lab/ and migration/, in a copy of the checkout from which the manual's commands delete them. */
import { execFileSync, spawnSync } from "node:child_process";
import { cpSync, existsSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { stackFiles } from "../../constructs/state/output-folder";
import { SOURCE_ROOT } from "../../environments/source-root";

const copy = mkdtempSync(join(tmpdir(), "gvfx-division-"));
const ENVIRONMENT = `import { production } from "./example";
export default { ...production, legacy: { ...production.legacy, retired: true } };
`;

function run(line: string): { status: number | null; output: string } {
  const env = { ...process.env, GVFX_ENV: "production" };
  const { status, stdout, stderr } = spawnSync("sh", ["-ec", line], { cwd: copy, env, encoding: "utf8" });
  return { status, output: stdout + stderr };
}

function succeed(line: string): string {
  const result = run(line);
  expect(result).toEqual({ status: 0, output: result.output });
  return result.output;
}

function synthesize(): Record<string, string> {
  succeed("rm -rf cdktf.out; node scripts/synth.cjs");
  const folder = join(copy, "cdktf.out");
  return Object.fromEntries(stackFiles(folder).map((file) => [file, readFileSync(join(folder, file), "utf8")]));
}

let stacks: Record<string, string>;

beforeAll(() => {
  const files = execFileSync("git", ["ls-files", "-z", "-co", "--exclude-standard"], { encoding: "utf8" }).split("\0");
  for (const file of files.filter((it) => it && existsSync(it))) cpSync(file, join(copy, file));
  // The operator's own environments must not decide the result.
  succeed("rm -f gvfx.*.ts __tests__/*.test.ts");
  writeFileSync(join(copy, "environments/production.ts"), ENVIRONMENT);
  succeed("git init -q && git add -A && git -c user.name=test -c user.email=test@example.invalid commit -qm copy");
  symlinkSync(join(SOURCE_ROOT, "node_modules"), join(copy, "node_modules"));
  stacks = synthesize();
  const guide = readFileSync("docs/guides/upgrading.md", "utf8");
  succeed(/## Delete the migration and the lab[^]*?```sh\n([^]*?)```/.exec(guide)![1]);
  expect(["lab", "migration"].filter((folder) => existsSync(join(copy, folder)))).toEqual([]);
}, 120_000);
afterAll(() => rmSync(copy, { recursive: true }));

test("the source passes the type check and the linter", () => {
  succeed("npm run --silent typecheck && npx oxlint");
}, 180_000);

test("an environment whose legacy is retired has the same stacks", () => {
  expect(Object.keys(stacks)).toHaveLength(4);
  expect(synthesize()).toEqual(stacks);
}, 60_000);

test("the permanent commands load, and a deleted one says how to get it back", () => {
  expect(succeed("node scripts/gvfx.mjs data --help")).toMatch(/close-runs[^]*restore/);
  expect(succeed("node scripts/gvfx.mjs drill --help")).toMatch(/access[^]*failover/);
  for (const command of ["cutover status", "data move", "lab up", "drill singleton"])
    expect(run(`node scripts/gvfx.mjs ${command}`)).toEqual({
      status: 1,
      output: expect.stringMatching(/has been deleted\n.*\nFix: restore the folder from git/),
    });
}, 60_000);

test("npm test runs the operator's snapshot test", () => {
  succeed(`npx tsx --eval 'require("./scripts/deploy/init/snapshot-test").writeSnapshotTest("production")'`);
  expect(succeed("npm test -- -u")).toMatch(/Test Suites: 1 passed, 1 total/);
}, 120_000);
