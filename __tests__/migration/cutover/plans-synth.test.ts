/**
 * The synth of the gate "deployed", with a double of Terraform. It runs under a lock that needs renewal every few
 * seconds.
 */
import { existsSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { loadEnvironment } from "../../../environments/load";
import { createStackChangeDetector } from "../../../migration/cutover/adapters/plans";

const home = process.cwd();
let folder: string;
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "gvfx-plans-"));
  process.chdir(folder);
});
afterEach(() => {
  process.chdir(home);
  rmSync(folder, { recursive: true });
});

test("the CDKTF stacks are synthesized only once, before the first Terraform plan", async () => {
  const app = join("cdktf.out", "stacks", "app", "cdk.tf.json");
  const hasChanges = createStackChangeDetector(loadEnvironment(), { hasChanges: async () => existsSync(app) });
  expect(await hasChanges("app")).toBe(true);
  rmSync(app);
  expect(await hasChanges("app")).toBe(false);
}, 120_000);

test("CDKTF synthesis runs in a child process; if it fails, its error is reported and no Terraform plan runs", async () => {
  writeFileSync("gvfx.broken.ts", "throw new Error(`read by a child of ${process.ppid}.`);");
  const terraform = { hasChanges: jest.fn() };
  const error = await createStackChangeDetector(
    { ...loadEnvironment(), name: "broken" },
    terraform,
  )("app").catch(String);
  expect(error).toContain(`read by a child of ${process.pid}.`);
  expect(error).not.toContain("synth.cjs");
  expect(terraform.hasChanges).not.toHaveBeenCalled();
}, 120_000);
