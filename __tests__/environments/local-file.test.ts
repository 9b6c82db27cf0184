/** gvfx.<name>.ts in the working folder, beside the shipped examples. */
import { mkdtempSync, realpathSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { production as example } from "../../environments/example";
import {
  environmentFilePath,
  loadEnvironment,
  production,
  getGvfxEnvValue,
  requireUnusedEnvironmentName,
} from "../../environments/load";
import { problem } from "../command/support/problem";
import { withRealMachines } from "./support/real-machines";

const root = process.cwd();
let folder: string;
beforeEach(() => {
  folder = realpathSync(mkdtempSync(join(tmpdir(), "gvfx-local-")));
  process.chdir(folder);
});
afterEach(() => {
  process.chdir(root);
  rmSync(folder, { recursive: true });
});

const { nomad: _nomad, backend: _backend, ...short } = withRealMachines(example);
const write = (file: string, name: string, more: object = {}): void =>
  writeFileSync(`gvfx.${file}.ts`, `export default ${JSON.stringify({ ...short, name, ...more })};`);

test("a local environment file is selected by name or by path", () => {
  write("asia", "asia");
  for (const selector of ["asia", "./gvfx.asia.ts", join(folder, "gvfx.asia.ts")]) {
    expect(loadEnvironment(selector)).toMatchObject({ name: "asia", backend: { folder: ".gvfx/state/asia" } });
    expect([getGvfxEnvValue("asia"), environmentFilePath("asia")]).toEqual(["asia", "gvfx.asia.ts"]);
  }
});

test("gvfx.<name>.ts is refused if the environment in it has a different name", () => {
  write("asia", "africa");
  expect(() => loadEnvironment("asia")).toThrow(/name: is "africa"/);
});

test("two local environment files with the same Terraform state folder are refused", () => {
  write("asia", "asia");
  write("africa", "africa", { backend: { folder: ".gvfx/state/asia" } });
  loadEnvironment("asia");
  expect(() => loadEnvironment("africa")).toThrow(/backend\.folder/);
});

test("a local gvfx.lab.ts is refused because lab/environments/lab.ts already defines an environment of that name", () => {
  write("lab", "lab");
  expect(() => loadEnvironment("lab")).toThrow(
    problem("environment-defined-twice", { name: "lab", files: ["gvfx.lab.ts", "lab/environments/lab.ts"] }),
  );
});

test("init may reuse the name production while production.ts has only the example's machines, and refuses with a fix once it has real ones", () => {
  const original = { ...production };
  try {
    Object.assign(production, { nodes: example.nodes, resources: { api: { memoryMax: "4GiB" } } });
    expect(() => requireUnusedEnvironmentName("production")).not.toThrow();
    Object.assign(production, withRealMachines(example));
    expect(() => requireUnusedEnvironmentName("production")).toThrow(/Fix: go on with environments\/production\.ts/);
  } finally {
    for (const key of Object.keys(production)) Reflect.deleteProperty(production, key);
    Object.assign(production, original);
  }
});
