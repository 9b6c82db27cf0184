/** After each writer has run in a repository without a .gitignore, real git must stage no secret. */
import { execFileSync, spawnSync } from "node:child_process";
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { FOREIGN_SECRET_FILES, keepStatesOutOfGit } from "../../constructs/state/privacy";
import { production } from "../../environments/example";
import { parseEnvironment } from "../../environments/parse";
import { withDryRun } from "../../scripts/command/write-guard";
import type { RecoveryKit } from "../../scripts/keys/kit/archive";
import { restoreFiles } from "../../scripts/keys/kit/restore-files";
import { replaceFile } from "../../scripts/systems/replace-file";
import { problem } from "../command/support/problem";

const checkout = process.cwd();
let project: string;
const git = (...args: string[]): string => execFileSync("git", args, { encoding: "utf8", stdio: "pipe" });
const stageAll = (): string[] => (git("add", "-A"), git("ls-files", "-z").split("\0").filter(Boolean));
const withStatesIn = (folder: string) =>
  parseEnvironment("production", { ...production, backend: { kind: "local", folder } });
function write(...paths: string[]): void {
  for (const path of paths) {
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, "");
  }
}

beforeEach(() => {
  process.chdir((project = mkdtempSync(join(tmpdir(), "gvfx-ignore-"))));
  git("init", "-q");
});
afterEach(() => {
  process.chdir(checkout);
  rmSync(project, { recursive: true });
});

test.each(["images", "kits/new [1]*.age ", "#!kit", "-x/é\\.zip"])("the secret file %j alone is ignored", (path) => {
  replaceFile(path, "secret", { secret: true });
  write(`${path}.part`, `${path}.77.tmp`, "images.lock.json", "other/images");
  expect(stageAll()).toEqual(["images.lock.json", "other/images"]);
});

test("a secret that is written through a symlink is ignored", () => {
  symlinkSync("target", "link");
  replaceFile("link", "secret", { secret: true });
  expect(stageAll()).toEqual(["link"]);
});

test("a project that becomes a repository later ignores its secrets", () => {
  rmSync(".git", { recursive: true });
  write("package.json");
  replaceFile("kit.age", "secret", { secret: true });
  replaceFile(".gvfx/production/journal.jsonl", "");
  git("init", "-q");
  expect(stageAll()).toEqual([".gitignore", "package.json"]);
});

test("a secret is not written to a file that git tracks, or is told to add", () => {
  write("plan");
  writeFileSync(".gitignore", "!kit.age\n");
  stageAll();
  expect(() => replaceFile("plan", "secret", { secret: true })).toThrow(problem("secret-tracked", { files: ["plan"] }));
  expect(() => replaceFile("kit.age", "", { secret: true })).toThrow(
    problem("secret-not-ignored", { path: "kit.age" }),
  );
  expect([readFileSync("plan", "utf8"), existsSync("kit.age")]).toEqual(["", false]);
});

test("a dry run adds no rule", () => {
  expect(() => withDryRun(() => replaceFile("kit.age", "", { secret: true }))).toThrow("dry run");
  write("kit.age");
  expect(stageAll()).toEqual(["kit.age"]);
});

test.each([".", "infra/state"])("in the state folder %s, only states are ignored", (folder) => {
  const states = ["app.tfstate", "app.tfstate.1.backup", ".app.tfstate.lock.info"].map((name) => join(folder, name));
  write(...states, join(folder, "ca.pem"), "out/stacks/app/errored.tfstate", "out/stacks/app/plan", "out/stacks/a.ts");
  keepStatesOutOfGit(withStatesIn(folder), "out");
  expect(stageAll()).toEqual([join(folder, ".gitignore"), join(folder, "ca.pem"), "out/stacks/a.ts"]);
});

test("a tracked state is refused, and the Fix untracks it without deleting it", () => {
  write("my state/foundation.tfstate");
  stageAll();
  const check = (): void => keepStatesOutOfGit(withStatesIn("my state"), "cdktf.out");
  expect(check).toThrow(problem("secret-tracked", { files: ["my state/foundation.tfstate"] }));
  try {
    check();
  } catch (error) {
    execFileSync("sh", ["-c", /Fix: (.*), and commit/.exec((error as Error).message)![1]]);
  }
  check();
  expect([stageAll(), existsSync("my state/foundation.tfstate")]).toEqual([["my state/.gitignore"], true]);
});

test("a restored kit's states and backups are ignored, and its files for the repository are not", () => {
  const committed = ["gvfx.production.ts", "images.lock.json", "production.ca.pem", "production.rotation.json"];
  const paths = [...committed, "state/foundation.tfstate", ".gvfx/production/perf-baseline.json"];
  write("gvfx.production.ts");
  const kit = { environment: "other", files: new Map(paths.map((path) => [path, Buffer.from("kept")])) };
  restoreFiles(kit as unknown as RecoveryKit, "overwrite", () => withStatesIn("state"), new Date());
  expect(stageAll()).toEqual(committed);
});

test("a clone ignores the files that other programs leave in its root", () => {
  const isIgnored = (path: string): boolean => spawnSync("git", ["check-ignore", path], { cwd: checkout }).status === 0;
  expect(FOREIGN_SECRET_FILES.filter((pattern) => !isIgnored(pattern.replaceAll("*", "x")))).toEqual([]);
});
