/** A clone of HEAD that shares the checkout's lab, for tests that edit the lab's environment file. */
import { mkdirSync, mkdtempSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { run } from "../../../scripts/systems/run";

const CHECKOUT = process.cwd();
const ENVIRONMENT_FILE = "lab/environments/lab.ts";
let clone: string;

/** Makes a clone the working folder of the current `describe` block. */
export function workInClone(): void {
  beforeAll(async () => {
    clone = mkdtempSync(join(tmpdir(), "gvfx-clone-"));
    await run("git", ["clone", "--quiet", CHECKOUT, clone]);
    // The lab's state and logs stay in the checkout, where the teardown reads them.
    mkdirSync(".gvfx", { recursive: true });
    for (const name of ["node_modules", ".gvfx"]) symlinkSync(join(CHECKOUT, name), join(clone, name));
    process.chdir(clone);
  });
  afterAll(() => process.chdir(CHECKOUT));
}

/** Sets top-level fields in the clone's environment file, and reverts earlier edits. */
export function editLabEnvironment(fields: object): void {
  const original = readFileSync(join(CHECKOUT, ENVIRONMENT_FILE), "utf8");
  writeFileSync(join(clone, ENVIRONMENT_FILE), `${original}Object.assign(lab, ${JSON.stringify(fields)});\n`);
}
