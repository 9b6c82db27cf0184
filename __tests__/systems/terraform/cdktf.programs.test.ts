/** cdktf's real CLI, in a copy of the checkout. A double of Terraform records its calls, so that nothing is planned. */
import { spawnSync } from "node:child_process";
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join, resolve } from "node:path";
import manifest from "../../../package.json";

const checkout = mkdtempSync(join(tmpdir(), "gvfx-cdktf-"));
const at = (path: string): string => join(checkout, path);
const APP = "cdktf.out/stacks/app";
const TERRAFORM_DOUBLE = `#!/bin/sh
case $1 in version | -v | --version) echo '{"terraform_version":"1.11.4"}'; exit;; esac
echo "$*" >> ${at("terraform-calls")}; exit 1
`;

function node(args: readonly string[], variables: object) {
  const env = {
    PATH: `${at("bin")}:${process.env.PATH}`,
    HOME: checkout,
    CI: "1",
    CHECKPOINT_DISABLE: "1",
    DISABLE_VERSION_CHECK: "1",
    ...variables,
  };
  const { status, stdout, stderr } = spawnSync(process.execPath, args, { cwd: checkout, env, encoding: "utf8" });
  return { status, output: stdout + stderr };
}
const cdktf = (args: string, variables = {}) =>
  node(["node_modules/cdktf-cli/bundle/bin/cdktf", ...args.split(" ")], variables);

function readOutput(): Record<string, string> {
  const files = readdirSync(at("cdktf.out"), { recursive: true, encoding: "utf8" }).filter((name) =>
    /\.(json|tfstate)$/.test(name),
  );
  return Object.fromEntries(files.map((name) => [name, readFileSync(at(`cdktf.out/${name}`), "utf8")]));
}

let synthesized: Record<string, string>;
beforeAll(() => {
  for (const path of ["package.json", ...manifest.files.filter((name) => !name.startsWith("!"))])
    cpSync(path, at(path), { recursive: true });
  symlinkSync(resolve("node_modules"), at("node_modules"));
  mkdirSync(at("bin"));
  writeFileSync(at("bin/terraform"), TERRAFORM_DOUBLE, { mode: 0o755 });
  expect(cdktf("synth", { TF_CLI_ARGS: "-no-color", TF_WORKSPACE: "default" }).status).toBe(0);
  writeFileSync(at(`${APP}/terraform.tfstate`), "a state");
  synthesized = readOutput();
}, 120_000);
afterAll(() => rmSync(checkout, { recursive: true }));

function expectRefusal({ status, output }: ReturnType<typeof cdktf>, fix: string): void {
  expect([status, output]).toEqual([1, expect.stringContaining(`Fix: ${fix}`)]);
  expect(existsSync(at("terraform-calls"))).toBe(false);
  expect(readOutput()).toEqual(synthesized);
}

test.each([
  ["synth --hcl", {}, "omit --hcl"],
  ["deploy foundation --auto-approve", { TF_WORKSPACE: "left-over" }, "unset TF_WORKSPACE"],
  ["diff app", { TF_CLI_ARGS_plan: "-destroy", TF_DATA_DIR: "/elsewhere" }, "unset TF_CLI_ARGS_plan TF_DATA_DIR"],
])("cdktf %s with %j is refused, runs no Terraform, and leaves every file", (args, variables, fix) => {
  expectRefusal(cdktf(args, variables), fix);
});

test.each([
  [".terraform/environment", "rm "],
  ["backend_override.tf", "move it out"],
])("cdktf is refused while a stack's folder has a leftover %s", (name, fix) => {
  const file = at(`${APP}/${name}`);
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(file, "left-over");
  const result = cdktf("diff app");
  rmSync(file);
  expectRefusal(result, fix);
});

test("cdktf is stopped before it deletes the folder of a former stack that holds a state", () => {
  const former = at("cdktf.out/stacks/former");
  mkdirSync(former);
  writeFileSync(join(former, "terraform.tfstate"), "a state");
  const result = cdktf("synth");
  expect(readdirSync(former)).toEqual(["terraform.tfstate"]);
  rmSync(former, { recursive: true });
  expectRefusal(result, "move what you need");
});

test("gvfx's own synth ignores TF_WORKSPACE, and every stack gets the guard for --skip-synth", () => {
  expect(node(["scripts/synth.cjs"], { TF_WORKSPACE: "left-over" })).toEqual({ status: 0, output: "" });
  expect(Object.keys(readOutput()).filter((name) => name.endsWith("state-guard.tf.json"))).toHaveLength(4);
});
