/** The snapshot test that `gvfx init` writes for an environment. */
import { existsSync, lstatSync, mkdirSync } from "node:fs";
import { RUNS_IN_SOURCE_CHECKOUT } from "../../../environments/source-root";
import { replaceFile } from "../../systems/replace-file";

const FOLDER = "__tests__";

const testPath = (name: string): string => `${FOLDER}/gvfx.${name}.test.ts`;
const updateCommand = (name: string): string => `npx jest ${testPath(name)} -u`;

export function hasSnapshotTest(name: string): boolean {
  return lstatSync(testPath(name), { throwIfNoEntry: false }) !== undefined;
}

/** @param helpers the import path of testing.ts */
export function renderSnapshotTest(name: string, helpers: string): string {
  return `// Write the snapshots, and update them after each intended change, with this command. Commit them.
//   ${updateCommand(name)}
import { synthesizeEnvironment } from "${helpers}";

const { stacks, jobs } = synthesizeEnvironment("${name}");

test("no stack is added or removed", () => {
  expect(Object.keys(stacks)).toMatchSnapshot();
});

test.each(Object.keys(stacks))("the stack %s matches its snapshot", (name) => {
  expect(stacks[name]).toMatchSnapshot();
});

test.each(Object.keys(jobs))("the job %s never runs on the witness", (id) => {
  for (const group of jobs[id].groups) expect(group.constraints).toContain("node.class != witness");
});
`;
}

/** Writes an environment's test, unless it exists. Returns the lines that tell the operator how to run it. */
export function writeSnapshotTest(name: string): string[] {
  const exists = hasSnapshotTest(name);
  if (!exists) {
    mkdirSync(FOLDER, { recursive: true });
    const helpers = `${RUNS_IN_SOURCE_CHECKOUT ? ".." : "tv-goldviewfx-platform"}/testing`;
    replaceFile(testPath(name), renderSnapshotTest(name, helpers), { exclusive: true });
  }
  return [
    `${exists ? "Kept" : "Wrote"} ${testPath(name)}. It fails in CI until you commit its snapshots.`,
    ...(RUNS_IN_SOURCE_CHECKOUT || existsSync("node_modules/jest")
      ? []
      : ["  It needs Jest: docs/guides/review.md#snapshot-tests"]),
    `  Write them now, and after each change: ${updateCommand(name)}`,
  ];
}
