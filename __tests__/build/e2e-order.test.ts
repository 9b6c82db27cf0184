/** The order of the end-to-end tests, which share one lab. */
import { readdirSync } from "node:fs";
import { join } from "node:path";
import TestSequencer from "../e2e/support/test-sequencer.cjs";

const FOLDER = join(__dirname, "..", "e2e");

/** The first destroys the lab; the second creates its own machines. */
const LAST = ["teardown.e2e.test.ts", "first-deploy.e2e.test.ts"];

test("end-to-end test files run in name order, except that teardown and first-deploy, which cannot share the lab, run last", () => {
  const files = readdirSync(FOLDER).filter((name) => name.endsWith(".e2e.test.ts"));
  const order = new TestSequencer({ contextConfigs: [], globalConfig: {} })
    .sort(files.map((name) => ({ path: join(FOLDER, name) })).reverse())
    .map(({ path }) => path.slice(FOLDER.length + 1));
  expect(files).toEqual(expect.arrayContaining(LAST));
  expect(order).toEqual([...files.filter((name) => !LAST.includes(name)).sort(), ...LAST]);
});
