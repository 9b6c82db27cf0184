/** Tests the cache of synthesized stacks, which is keyed by their sources, in a temporary folder. */
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { synthesizeCached } from "../../../scripts/systems/terraform/synth-cache";
import { STACK_IDS } from "../../../contracts/stacks";
import { environment } from "../../jobs/support/example-environment";

const home = process.cwd();
let folder: string;
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "gvfx-synthesized-"));
  process.chdir(folder);
});
afterEach(() => {
  process.chdir(home);
  rmSync(folder, { recursive: true });
});

const app = join("cdktf.out", "stacks", "app", "cdk.tf.json");
const edited = "{}";

test("cached stacks are written to cdktf.out, reused, and synthesized again when the sources, the environment or the output change", async () => {
  const { stacks, held } = await synthesizeCached(environment, "one");
  expect([Object.keys(stacks).sort(), held > 10]).toEqual([[...STACK_IDS].sort(), true]);
  for (const stack of STACK_IDS) expect(existsSync(join("cdktf.out", "stacks", stack, "cdk.tf.json"))).toBe(true);

  const text = readFileSync(app, "utf8");
  const record = join(".gvfx", "cdktf.out.synthesized.json");
  const recorded = () => readFileSync(record, "utf8");
  const before = recorded();
  expect((await synthesizeCached(environment, "one")).held).toBe(held);
  expect(recorded()).toBe(before);

  await synthesizeCached(environment, "another");
  expect(recorded()).not.toBe(before);
  await synthesizeCached({ ...environment, dataPlane: { ...environment.dataPlane, node: "server-2" } }, "another");
  expect(readFileSync(app, "utf8")).not.toBe("");
  await synthesizeCached(environment, "one");
  writeFileSync(app, edited);
  await synthesizeCached(environment, "one");
  expect(readFileSync(app, "utf8")).toBe(text);
  // When the sources are unknown, the cached stacks are never reused.
  writeFileSync(app, edited);
  await synthesizeCached(environment, undefined);
  expect(readFileSync(app, "utf8")).toBe(text);
});
