/** Loading an environment from an operator's own file: formats, locations, and conflicts with other environments. */
import { copyFileSync, mkdirSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { lab } from "../../lab/environments/lab";
import { loadEnvironment, getGvfxEnvValue } from "../../environments/load";
import type { EnvironmentInput } from "../../environments/schema";
import { expectRefused } from "./support/refused";

// The folder's name contains an environment's name, which must not count as owning the states inside it.
const [root, folder] = [process.cwd(), realpathSync(mkdtempSync(join(tmpdir(), "gvfx-eu-")))];
// Records of the environments used are written to the working folder.
beforeEach(() => {
  mkdirSync(join(folder, "work"), { recursive: true });
  process.chdir(join(folder, "work"));
});
afterEach(() => {
  process.chdir(root);
  rmSync(join(folder, "work"), { recursive: true });
});
afterAll(() => rmSync(folder, { recursive: true }));

const eu: EnvironmentInput = {
  ...lab,
  name: "eu",
  backend: { kind: "local", folder: "state" },
  nomad: { ...lab.nomad, rotationFile: "eu.rotation.json", caFile: "eu.ca.pem" },
};
const written = (name: string, content: string | Buffer | EnvironmentInput): string => {
  const file = join(folder, name);
  writeFileSync(
    file,
    typeof content === "string" || Buffer.isBuffer(content) ? content : JSON.stringify(content, null, 2),
  );
  return file;
};
const json = JSON.stringify(eu, null, 2);
const refused = (scene: string, file: string): Promise<void> =>
  expectRefused(scene, () => loadEnvironment(file), [
    [`${folder}/`, ""],
    [root, "‹checkout›"],
  ]);

test.each<[string, string, string | Buffer]>([
  ["JSON", "eu.json", json],
  ["JSON with a byte-order mark and Windows' ends of lines", "eu.json", `\ufeff${json.replaceAll("\n", "\r\n")}`],
  [
    "TypeScript in UTF-16, as PowerShell writes it",
    "eu.ts",
    Buffer.from(`\ufeffexport const eu: object = ${json};`.replaceAll("\n", "\r\n"), "utf16le"),
  ],
  ["CommonJS", "eu.js", `module.exports = ${json};`],
  [
    "TypeScript that builds on the platform's own",
    "eu.ts",
    `import { lab } from "tv-goldviewfx-platform/lab/environments/lab";\nexport const other = 1;\nexport default { ...lab, ...${json} };`,
  ],
  [
    "TypeScript that imports an example from the root export",
    "eu.ts",
    `import { staging } from "tv-goldviewfx-platform";\nexport default { ...${json}, replicas: staging.replicas };`,
  ],
])("an environment is loaded from %s", (_what, name, content) => {
  const file = written(name, content);
  expect(loadEnvironment(file)).toMatchObject({
    name: "eu",
    backend: { folder: "../state" },
    nomad: { rotationFile: "../eu.rotation.json", caFile: "../eu.ca.pem" },
  });
  expect(getGvfxEnvValue("eu")).toBe(file);
});

test("the state folder is resolved relative to the environment file, whatever the working directory", () => {
  const file = written("eu.json", eu);
  process.chdir(folder);
  expect(loadEnvironment("./eu.json").backend).toEqual({ kind: "local", folder: "state" });
  expect(loadEnvironment(file).backend).toEqual({ kind: "local", folder: "state" });
  rmSync(".gvfx", { recursive: true });
});

test.each([
  ["a comma is missing", "comma.ts", "export default {\n  name: 'eu'\n  nodes: [],\n};"],
  ["a comma is missing in JSON", "comma.json", '{\n  "name": "eu"\n  "nodes": []\n}'],
  ["an import is missing", "import.ts", "export default {\n  nodes: [first],\n};"],
  ["a package is missing", "package.ts", 'import { x } from "no-such-package";\nexport default { name: x };'],
  ["a file without an environment", "nothing.ts", "export const name = 'eu';"],
  [
    "a file with two environments",
    "two.ts",
    "export const [a, b] = [{ name: 'a', nodes: [] }, { name: 'b', nodes: [] }];",
  ],
])("the error for an environment file that cannot be loaded says where the problem is (%s)", (scene, name, content) =>
  refused(scene, written(name, content)),
);

test("the path of a missing environment file is reported as a missing file, not as an unknown environment name", () =>
  refused("no such file", join(folder, "absent.ts")));

test("a copy of production.ts under another file name is refused", async () => {
  copyFileSync(join(root, "environments", "production.ts"), join(folder, "copy.ts"));
  await refused("a copy of production", join(folder, "copy.ts"));
});

test.each<[string, Partial<EnvironmentInput>]>([
  ["another's name", { name: "eu" }],
  ["another's state folder, written otherwise", { backend: { kind: "local", folder: "./here/../state/" } }],
  ["another's rotation file", { nomad: { ...eu.nomad, caFile: "us.ca.pem" } }],
  ["another's CA file", { nomad: { ...eu.nomad, rotationFile: "us.rotation.json" } }],
])("an environment that reuses %s is refused", async (scene, taken) => {
  const first = written("eu.json", eu);
  const us = {
    ...eu,
    name: "us",
    backend: { kind: "local", folder: "us" },
    nomad: { ...eu.nomad, rotationFile: "us.rotation.json", caFile: "us.ca.pem" },
  } as const;
  const second = written("us.json", { ...us, ...taken });
  loadEnvironment(first);
  await refused(scene, second);
  // The environment is accepted once it is fixed, or the other one is removed.
  written("us.json", us);
  expect(loadEnvironment(second).name).toBe("us");
  written("us.json", { ...us, ...taken });
  rmSync(first);
  expect(loadEnvironment(second).nodes).toHaveLength(2);
});

test("two environments with the same workspace prefix in one HCP Terraform organization are refused, even in different projects", async () => {
  const at = (more: object) =>
    ({
      kind: "hcp",
      hostname: "app.terraform.io",
      organization: "o",
      project: "p",
      workspacePrefix: "gvfx",
      ...more,
    }) as const;
  const own = (name: string) => ({
    ...eu,
    name,
    nomad: { ...eu.nomad, rotationFile: `${name}.json`, caFile: `${name}.pem` },
  });
  loadEnvironment(written("eu.json", { ...own("eu"), backend: at({}) }));
  await refused("another's workspaces", written("us.json", { ...own("us"), backend: at({ project: "another" }) }));
  expect(loadEnvironment(written("us.json", { ...own("us"), backend: at({ organization: "another" }) })).name).toBe(
    "us",
  );
});
