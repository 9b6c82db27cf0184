/** Reading commits, functions and schemas from a real Git repository. */
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, utimesSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { findUnsupportedInputs } from "../../images/unsupported.cjs";
import { AppSourceCodeReader } from "../../scripts/release/app-source";
import { createGitRunner } from "../../scripts/systems/app/repository";
import { problem } from "../command/support/problem";
import { AppRepository, GIT_VARIABLES } from "./support/app-repository";

const TABLES = "backend/src/db/tables.ts";
const tables = (columns: string, query = "select 1") =>
  `sql\`create table if not exists runs (\n${columns})\`; sql\`${query}\`;`;

let app: AppRepository;
let store: string;
let first: string;
const open = (checkout: string | undefined, variables = {}) =>
  new AppSourceCodeReader({
    checkout,
    store,
    dataMoveFolder: undefined,
    git: createGitRunner({ ...GIT_VARIABLES, ...variables }, undefined),
  });

beforeEach(() => {
  app = new AppRepository();
  store = mkdtempSync(join(tmpdir(), "gvfx-releases-"));
  first = app.commit("Start", { "convex/schema.ts": "one", "convex/data.ts": "one", [TABLES]: tables("id text") });
});
afterEach(() => [app.folder, store].forEach((folder) => rmSync(folder, { recursive: true, force: true })));

test("a release builds from a temporary checkout of the commit, without uncommitted files, and leaves the operator's checkout unchanged", async () => {
  app.commit("Later", { "convex/data.ts": "two" });
  app.write({ "convex/data.ts": "uncommitted", "frontend/.env": "TOKEN=secret" });
  const status = app.git("status", "--porcelain", "--branch");
  const source = open(app.folder);
  expect(await source.resolveCommit("HEAD~1")).toEqual({ commit: first, name: "HEAD~1", subject: "Start" });
  const used = await source.withCheckout(first, async (folder) => {
    expect([readFileSync(join(folder, "convex/data.ts"), "utf8"), existsSync(join(folder, "frontend"))]).toEqual([
      "one",
      false,
    ]);
    return folder;
  });
  expect([existsSync(used), app.git("status", "--porcelain", "--branch")]).toEqual([false, status]);
});

test.each([
  ["no variable", {}],
  ["GIT_DIR", { GIT_DIR: ".git" }],
  ["a hook's variables", { GIT_DIR: ".git", GIT_WORK_TREE: ".", GIT_INDEX_FILE: ".git/index" }],
  ["a worktree's variables", { GIT_COMMON_DIR: ".git", GIT_OBJECT_DIRECTORY: ".git/objects" }],
])(
  "reviewing and checking out a commit leaves the operator's Git repository unchanged with %s in the environment",
  async (_, paths) => {
    app.commit("Later");
    // git status would record this time in the index.
    utimesSync(join(app.folder, TABLES), 1, 1);
    const readFiles = () =>
      readdirSync(app.folder, { recursive: true, encoding: "utf8" })
        .map((name) => join(app.folder, name))
        .map((path) => [path, statSync(path).isFile() && readFileSync(path, "base64")]);
    const before = readFiles();
    const source = open(
      app.folder,
      Object.fromEntries(Object.entries<string>(paths).map(([name, path]) => [name, join(app.folder, path)])),
    );
    await source.review(await source.resolveCommit(undefined), first);
    await source.fetchFunctions(first);
    expect(await source.withCheckout(first, async (folder) => existsSync(join(folder, TABLES)))).toBe(true);
    expect(readFiles()).toEqual(before);
  },
);

test("releasing HEAD is refused if tracked files have uncommitted changes, but allowed with untracked files", async () => {
  app.write({ "notes.txt": "" });
  expect((await open(app.folder).resolveCommit(undefined)).commit).toBe(first);
  app.write({ "convex/data.ts": "edited" });
  await expect(open(app.folder).resolveCommit(undefined)).rejects.toThrow(problem("uncommitted"));
});

test("fetched Convex functions stay available after the checkout is deleted, and the error for unavailable ones names their commit", async () => {
  await expect(open(undefined).fetchFunctions(first)).rejects.toThrow(
    problem("functions-missing", { functions: first }),
  );
  await expect(open(app.folder).fetchFunctions("f".repeat(40))).rejects.toThrow(problem("functions-missing"));
  await open(app.folder).fetchFunctions(first);
  rmSync(app.folder, { recursive: true });
  await open(undefined).fetchFunctions(first);
  expect(readFileSync(join(open(undefined).functionsFolder(first), "convex/data.ts"), "utf8")).toBe("one");
  expect(readdirSync(store)).toEqual([first]);
});

test.each([
  ["a function", { "convex/data.ts": "two" }, []],
  ["a query, and the layout of a statement", { [TABLES]: tables("  id  text", "select 2") }, []],
  ["the Convex schema", { "convex/schema.ts": "two" }, [/Convex schema/]],
  ["a column", { [TABLES]: tables("id text, note text") }, [/Postgres schema/]],
  ["a new migration", { "backend/src/é.ts": "sql`ALTER TABLE runs ADD note text`" }, [/Postgres schema/]],
])("lists the schema changes, if any, of a commit that changes %s", async (_, files, expected) => {
  const [source, second] = [open(app.folder), app.commit("Change", files)];
  for (const commit of [first, second]) await source.fetchFunctions(commit);
  expect(source.listSchemaChanges(second, first)).toEqual(expected.map((pattern) => expect.stringMatching(pattern)));
});

test("a branch name that exists only on the remote resolves to its origin/ branch", async () => {
  app.git("update-ref", "refs/remotes/origin/fix", first);
  expect(await open(app.folder).resolveCommit("fix")).toMatchObject({ commit: first, name: "origin/fix" });
});

test("Convex functions marked export-ignore are still fetched, and a failing Git LFS filter does not block the checkout", async () => {
  const commit = app.commit("Attributes", {
    ".gitattributes": "*.bin filter=lfs\nschema.ts export-ignore\n",
    "convex/.gitattributes": "data.ts export-ignore\n",
    "packages/model.bin": "pointer",
  });
  app.write({ gitconfig: '[filter "lfs"]\nprocess = false\nsmudge = false\nrequired = true\n' });
  const source = open(app.folder, { GIT_CONFIG_GLOBAL: join(app.folder, "gitconfig") });
  await source.fetchFunctions(commit);
  expect(readdirSync(join(store, commit, "convex"))).toEqual([".gitattributes", "data.ts", "schema.ts"]);
  expect(await source.withCheckout(commit, async (folder) => existsSync(join(folder, TABLES)))).toBe(true);
});

test("the Convex functions are saved with a copy of their packages, and only if their versions match bun.lock", async () => {
  const commit = app.commit("Import", { "convex/data.ts": 'import "fees";', "bun.lock": '["fees@1.0.0"]' });
  const install = (version: string) =>
    app.write({ "node_modules/fees/package.json": JSON.stringify({ name: "fees", version }) });
  install("2.0.0");
  await expect(open(app.folder).fetchFunctions(commit)).rejects.toThrow(problem("package-not-locked"));
  install("1.0.0");
  await open(app.folder).fetchFunctions(commit);
  install("2.0.0");
  expect(readFileSync(join(store, commit, "node_modules/fees/package.json"), "utf8")).toContain("1.0.0");
});

test.each<[string, Record<string, string>, string[]]>([
  ["a workspace import", { "backend/src/a.ts": 'import "../../packages/a";', "packages/a/index.ts": "" }, []],
  ["an imported type", { "backend/src/a.ts": 'import type { A } from "../../convex/data";' }, []],
  ["LFS elsewhere", { ".gitattributes": "convex/* filter=lfs" }, []],
  ["LFS", { ".gitattributes": "tables.ts filter=lfs" }, ["filter lfs"]],
  [
    "an outside import",
    { "backend/src/a.ts": '\uFEFFimport {\r\n a,\r\n} from "../../convex/data";' },
    ["convex/data.ts"],
  ],
  ["a workspace", { "package.json": '{"workspaces":["./backend","packages/*","libs/a"]}' }, ["libs/a"]],
  ["a local dependency", { "package.json": '{"dependencies":{"a":"file:../a"}}' }, ["local path"]],
  ["an unbuilt package", { "packages/a/package.json": '{"main":"dist/index.js"}' }, ["dist/index.js"]],
])(
  "findUnsupportedInputs lists what an image build cannot handle, if anything, in a commit with %s",
  async (_, files, expected) => {
    const found = await open(app.folder).withCheckout(app.commit("Change", files), async (folder) =>
      findUnsupportedInputs(folder, ["package.json", "backend/src", "packages"], (...args) =>
        app.git("-C", folder, ...args),
      ),
    );
    expect(found).toEqual(expected.map((text) => expect.stringContaining(text)));
  },
);
