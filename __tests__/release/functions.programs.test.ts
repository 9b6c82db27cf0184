/** The review of a release's functions, with the real Convex CLI and the double of Convex. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { AppSourceCodeReader } from "../../scripts/release/app-source";
import { validateConvexFunctions } from "../../scripts/release/functions";
import { createGitRunner } from "../../scripts/systems/app/repository";
import { createConvexCli } from "../../scripts/systems/convex/cli";
import { ConvexInstance } from "../../scripts/systems/convex/instance";
import { DoubleProcess, HAS_BUN } from "../data/convex/support/double-process";
import { describeUnless } from "../systems/terraform/support/terraform";
import { AppRepository, GIT_VARIABLES } from "./support/app-repository";

const schema = (index: string) => `import { defineSchema, defineTable } from "convex/server";
import { v } from "convex/values";
export default defineSchema({
  large: defineTable(v.any()).index("${index}", ["${index}"]),
  small: defineTable(v.any()).index("${index}", ["${index}"]),
});`;

describeUnless(HAS_BUN ? undefined : "Bun is not installed", "the review of Convex functions", () => {
  let double: DoubleProcess;
  let app: AppRepository;
  let store: string;
  const cli = () => createConvexCli(double.access("nomad"), { variables: process.env });
  async function commit(files: Record<string, string>) {
    const git = createGitRunner(GIT_VARIABLES, undefined);
    const source = new AppSourceCodeReader({ checkout: app.folder, store, dataMoveFolder: undefined, git });
    const id = app.commit("Change", files);
    await source.fetchFunctions(id);
    return source.functionsFolder(id);
  }
  function review(folder: string) {
    const convex = new ConvexInstance(double.access("nomad"));
    convex.count = async (table) => (table === "large" ? 100_000 : 99_999);
    return validateConvexFunctions(cli(), convex, folder);
  }

  beforeAll(async () => {
    [app, store] = [new AppRepository(), mkdtempSync(join(tmpdir(), "gvfx-releases-"))];
    double = await new DoubleProcess("release").start();
  });
  afterAll(async () => {
    await double.close();
    for (const folder of [app.folder, store]) rmSync(folder, { recursive: true });
  });

  test("names the large indexes that would be deleted or built, and changes nothing", async () => {
    const deployed = await commit({
      "convex/schema.ts": schema("pair"),
      "convex/data.ts": 'export { limit } from "../packages/shared/src/limit";',
      "packages/shared/src/limit.ts": "export const limit = 1;",
    });
    await cli().deploy(deployed);
    expect(await review(await commit({ "convex/schema.ts": schema("time") }))).toEqual([
      expect.stringContaining("deletes the index large.pair (100,000 documents)"),
      expect.stringContaining("builds the index large.time"),
    ]);
    expect(await review(deployed)).toEqual([]);
  }, 120_000);

  test("bundles the package versions stored with the commit, even if the checkout's packages change later", async () => {
    const folder = await commit({
      ".gitignore": "node_modules",
      "bun.lock": '["fees@1.0.0"] ["rates@1.0.0"]',
      "convex/data.ts": 'export * from "@app/shared";',
      "packages/shared/package.json": '{"name":"@app/shared","main":"index.ts"}',
      "packages/shared/index.ts":
        'export * from "fees"; export { v } from "convex/values"; export const a = "old workspace";',
      "node_modules/fees/package.json": '{"name":"fees","version":"1.0.0","dependencies":{"rates":"1"}}',
      "node_modules/fees/index.js": 'export * from "rates";',
      "node_modules/rates/package.json": '{"name":"rates","version":"1.0.0"}',
      "node_modules/rates/index.js": 'export const b = "old package";',
    });
    app.write({ "packages/shared/index.ts": "", "node_modules/rates/index.js": "" });
    const bundle = JSON.stringify(await cli().bundle(folder));
    for (const text of ["old workspace", "old package"]) expect(bundle).toContain(text);
  });

  test("refuses functions that do not bundle, and names the import", async () => {
    const folder = await commit({ "convex/data.ts": 'export { limit } from "../backend/limit";' });
    await expect(review(folder)).rejects.toThrow(/cannot be deployed.*\.\.\/backend\/limit/);
  }, 120_000);
});
