import { execFileSync } from "node:child_process";
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { resolveConvexFunctionsSourceCode } from "../../../migration/data-move/adapters/app-source";
import { problem } from "../../command/support/problem";

let folder: string;
let checkout: string;
const git = (...args: string[]): string =>
  execFileSync("git", ["-C", checkout, "-c", "user.name=t", "-c", "user.email=t@example.com", ...args], {
    encoding: "utf8",
  }).trim();

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "gvfx-app-"));
  checkout = join(folder, "app");
  mkdirSync(join(checkout, "convex"), { recursive: true });
  git("init", "--quiet");
  writeFileSync(join(checkout, "convex/schema.ts"), "one");
  writeFileSync(join(checkout, "convex.json"), '{"functions":"convex/"}');
  writeFileSync(join(checkout, "other.txt"), "not needed");
  git("add", ".");
  git("commit", "--quiet", "-m", "one");
});
afterEach(() => rmSync(folder, { recursive: true, force: true }));

const options = (given: { checkout?: string } = {}) => ({
  cache: join(folder, "cache.git"),
  variables: process.env,
  ...given,
});
const pinned = (revision = git("rev-parse", "HEAD")) =>
  ({ from: "repository", repository: checkout, revision }) as const;

test("the app's Convex functions are taken from the pinned commit, not from a later one", async () => {
  const source = pinned();
  writeFileSync(join(checkout, "convex/schema.ts"), "two");
  git("commit", "--quiet", "-am", "two");
  const app = await resolveConvexFunctionsSourceCode(source, options());
  await app.check();
  const to = join(folder, "placed");
  await app.place(to);
  await app.place(to);
  expect(readFileSync(join(to, "convex/schema.ts"), "utf8")).toBe("one");
  expect([existsSync(join(to, "convex.json")), existsSync(join(to, "other.txt"))]).toEqual([true, false]);
  expect(app.name).toBe(`${source.revision} of ${checkout}`);
});

test("a pinned commit that is missing from the repository is an error that suggests --app-source or git fetch", async () => {
  const app = await resolveConvexFunctionsSourceCode(pinned("0123456789012345678901234567890123456789"), options());
  await expect(app.check()).rejects.toThrow(/0123.*--app-source FOLDER/);
  const here = await resolveConvexFunctionsSourceCode(
    pinned("0123456789012345678901234567890123456789"),
    options({ checkout }),
  );
  await expect(here.check()).rejects.toThrow(/git -C .* fetch origin 0123/);
});

test("a checkout with uncommitted changes to its Convex functions is refused, and changes to other files are ignored", async () => {
  const app = await resolveConvexFunctionsSourceCode(pinned(), options({ checkout }));
  writeFileSync(join(checkout, "other.txt"), "changed");
  await app.check();
  writeFileSync(join(checkout, "convex/new.ts"), "");
  await expect(app.check()).rejects.toThrow("convex/new.ts");
});

test("when the environment pins no commit, the given checkout's HEAD is used, and a folder that is not a checkout is refused", async () => {
  const app = await resolveConvexFunctionsSourceCode({ from: "folder", folder: "nowhere" }, options({ checkout }));
  expect(app.name).toBe(`${git("rev-parse", "HEAD")} of ${checkout}`);
  await expect(
    resolveConvexFunctionsSourceCode({ from: "folder", folder: "nowhere" }, options({ checkout: folder })),
  ).rejects.toThrow(problem("no-checkout", { folder }));
});

test("a commit that contains no Convex functions is refused as the app's source", async () => {
  git("rm", "--quiet", "-r", "convex");
  git("commit", "--quiet", "-m", "gone");
  await expect((await resolveConvexFunctionsSourceCode(pinned(), options({ checkout }))).check()).rejects.toThrow(
    problem("no-functions"),
  );
});

test("when the app's source is a folder of this repository, its Convex functions are copied, and a folder without any is refused", async () => {
  const app = await resolveConvexFunctionsSourceCode({ from: "folder", folder: "lab/convex-app" }, options());
  await app.check();
  await app.place(join(folder, "lab"));
  expect(existsSync(join(folder, "lab/convex/schema.ts"))).toBe(true);
  await expect(
    (await resolveConvexFunctionsSourceCode({ from: "folder", folder: "docs" }, options())).check(),
  ).rejects.toThrow(problem("no-functions"));
});
