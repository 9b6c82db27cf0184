/** A release's warnings about a commit, with a real Git repository. */
import { rmSync } from "node:fs";
import { AppSourceCodeReader } from "../../scripts/release/app-source";
import { createGitRunner } from "../../scripts/systems/app/repository";
import { AppRepository, GIT_VARIABLES } from "./support/app-repository";

const ROUTES = "backend/src/api/routes";
let app: AppRepository;
let first: string;
beforeEach(() => {
  app = new AppRepository();
  app.git("checkout", "--quiet", "-b", "work");
  first = app.commit("Start", {
    ".gitignore": "data/\n",
    "backend/src/old.ts": "process.env.UNLISTED_FOR_LONG",
    [`${ROUTES}/index.ts`]: 'app.route("/trades", trades);\ntrades.route("/bulk", bulk);',
    [`${ROUTES}/trades.ts`]:
      'trades.post(\n  "/:tradeId/close", close);\ntrades.get("/new", read); cache.delete("key");',
    "frontend/src/app/api/backend/[...path]/route.ts": "export async function POST() {}",
  });
});
afterEach(() => rmSync(app.folder, { recursive: true }));

async function review(revision?: string, running = first) {
  const git = createGitRunner(GIT_VARIABLES, undefined);
  const source = new AppSourceCodeReader({ checkout: app.folder, store: "", dataMoveFolder: undefined, git });
  return source.review(await source.resolveCommit(revision), running);
}
const only = (text: string) => [expect.stringContaining(text)];

test("the review gives no warning for a commit that follows the running one and uses only known environment variables", async () => {
  app.commit("Next", { "backend/src/new.ts": "process.env.API_TOKEN" });
  app.write({ "notes.txt": "" });
  expect(await review()).toEqual([]);
});

test("warns about a commit that is older than the running one, or diverges from it", async () => {
  const running = app.commit("Next");
  expect(await review(first, running)).toEqual(only("lacks 1 commit of the running release"));
  app.git("checkout", "--quiet", "--detach", first);
  app.commit("Other");
  expect(await review(undefined, running)).toEqual(only("lacks 1 commit of the running release"));
  expect(await review(undefined, "f".repeat(40))).toContainEqual(only("lacks the running commit")[0]);
});

test.each([undefined, "work", "heads/work"])(
  "warns that the branch to release, given as %s, is behind its upstream",
  async (name) => {
    app.git("remote", "add", "origin", app.folder);
    app.git("update-ref", "refs/remotes/origin/work", app.commit("Pushed from elsewhere"));
    app.git("branch", "--quiet", "--set-upstream-to", "origin/work");
    app.git("reset", "--quiet", "--hard", first);
    expect(await review(name)).toEqual(only("lacks 1 commit of origin/work"));
  },
);

test("warns if the revision to release is the name of both a tag and a branch", async () => {
  app.git("tag", "work");
  app.commit("Next");
  expect([await review("work"), await review("heads/work")]).toEqual([only("both a tag and a branch"), []]);
});

test.each(["backend/src/é new.ts", "convex/new.ts", "backend/rl-service/src/data/ignored.py", "backend/src/old.ts"])(
  "warns that the source file %s has changes that are not in the released commit",
  async (file) => {
    app.write({ [file]: "edited" });
    expect(await review("HEAD")).toEqual([expect.stringMatching(`: ${file}$`)]);
  },
);

test("warns that the commit to release contains a Git submodule, and names it", async () => {
  app.git("update-index", "--add", "--cacheinfo", `160000,${first},vendor/lib`);
  app.git("commit", "--quiet", "--message", "Add a submodule");
  expect(await review("HEAD")).toEqual(only("submodules: vendor/lib"));
});

test.each([
  ["backend/src/config/env.ts", "z.object({\r\n  NEW_LIMIT: z.number(),\r\n  PORT: z.number(),\r\n})", "NEW_LIMIT"],
  ["backend/src/a.ts", '\uFEFFprocess.env["NEW_A"] + Bun.env.NEW_B', "NEW_A, NEW_B"],
  ["backend/rl-service/src/a.py", 'os.getenv("NEW_A"), os.environ["NEW_B"], read(env, "NEW_C")', "NEW_A, NEW_B, NEW_C"],
  [
    `${ROUTES}/a.ts`,
    "trades.post('/', open); trades.delete(`/:id/close`, x)",
    "POST /trades, DELETE /trades/:id/close",
  ],
  [`${ROUTES}/a.ts`, 'bulk.post("/open", open)', "POST /trades/bulk/open"],
  [`${ROUTES}/a.ts`, 'new Hono()\n  .put("/chained", open)', "PUT /chained"],
  ["backend/rl-service/src/a.py", '@router.post("/inference")\n@router.post("/tune")', "POST /tune"],
  ["frontend/src/app/api/order/route.ts", "export const POST = order;", "POST /api/order"],
  ["frontend/src/order.ts", '"use server";', "the server actions in frontend/src/order.ts"],
])(
  "warns if a commit adds a variable or write route to %s that the platform's app contracts do not list: %j",
  async (file, text, names) => {
    app.commit("Next", { [file]: text });
    expect(await review()).toEqual([expect.stringMatching(`^(contracts/|no job sets).*: ${names}$`)]);
  },
);
