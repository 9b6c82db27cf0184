/** Checks that the double's functions return the same as the app's own, which convex-test runs from a checkout. */
import { execFileSync } from "node:child_process";
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { build, type Plugin } from "esbuild";
import type { ConvexObject } from "../../../lab/doubles/convex/values/value";
import { describeUnless } from "../../systems/terraform/support/terraform";
import { CALLS, played } from "./support/app-functions";
import { MemoryStore } from "./support/memory-store";

const ROOT = resolve(__dirname, "../../..");
const checkout = process.env.GVFX_APP_SOURCE?.trim();

/** Provides the modules that `convex codegen` would generate. */
const generated: Plugin = {
  name: "generated",
  setup(bundle) {
    bundle.onResolve({ filter: /_generated\/server$/ }, () => ({ path: "server", namespace: "generated" }));
    bundle.onLoad({ filter: /.*/, namespace: "generated" }, () => ({
      resolveDir: ROOT,
      contents:
        'export { queryGeneric as query, mutationGeneric as mutation, actionGeneric as action } from "convex/server";',
    }));
  },
};

async function answersOfTheApp(functions: string): Promise<unknown[]> {
  const folder = mkdtempSync(join(tmpdir(), "gvfx-functions-"));
  const modules = readdirSync(functions).filter((file) => /(?<!\.d)\.ts$/.test(file));
  const outfile = join(folder, "played.mjs");
  const contents = `import { convexTest } from "convex-test";
import { anyApi } from "convex/server";
import schema from ${JSON.stringify(join(functions, "schema.ts"))};
import { played } from ${JSON.stringify(join(__dirname, "support/app-functions.ts"))};
const modules = { "/convex/_generated/api.js": async () => ({}), ${modules
    .map((file) => `${JSON.stringify(`/convex/${file}`)}: () => import(${JSON.stringify(join(functions, file))})`)
    .join(", ")} };
const convex = convexTest({ schema, modules });
const answers = await played(([kind, path, args]) => convex[kind](path.split(":").reduce((at, name) => at[name], anyApi), args));
console.log(JSON.stringify(answers));`;
  try {
    await build({
      stdin: { contents, resolveDir: ROOT },
      plugins: [generated],
      nodePaths: [join(ROOT, "node_modules")],
      bundle: true,
      platform: "node",
      format: "esm",
      outfile,
      logLevel: "silent",
    });
    return JSON.parse(execFileSync(process.execPath, [outfile], { encoding: "utf8" })) as unknown[];
  } finally {
    rmSync(folder, { recursive: true });
  }
}

/** Masks the values that differ on every call: ids and timestamps. */
const steady = (answers: unknown): unknown =>
  JSON.parse(JSON.stringify(answers), function (this: Record<string, unknown>, key, value: unknown) {
    if (key === "_id" || key === "_creationTime") return typeof value;
    return typeof value === "string" && (/^[\da-f]{8}-/.test(value) || Date.now() - Date.parse(value) < 60_000)
      ? "new"
      : value;
  });

describeUnless(checkout ? undefined : "GVFX_APP_SOURCE names no checkout of the app", "the app's own functions", () => {
  test("return the same results as the Convex double's functions for the same sequence of calls", async () => {
    const store = new MemoryStore();
    const ours = await played(async ([, path, args]) => store.call(path, args as ConvexObject));
    const theirs = await answersOfTheApp(join(resolve(checkout!), "convex"));
    const pairs = CALLS.map(([, path], index) => [`${index} ${path}`, steady(ours[index] ?? null)]);
    expect(pairs).toEqual(CALLS.map(([, path], index) => [`${index} ${path}`, steady(theirs[index] ?? null)]));
  }, 60_000);
});
