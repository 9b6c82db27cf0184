/** The real Terraform reads the environment's state from any output folder of cdktf. */
import { execFileSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, realpathSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { App, TerraformOutput, TerraformStack } from "cdktf";
import { configureBackend } from "../../constructs/state/backend";
import { writeStatePathOverride } from "../../constructs/state/relocated-output";
import { environment } from "../jobs/support/example-environment";
import { describeUnless, hasTerraform } from "../systems/terraform/support/terraform";

const env = { ...environment, backend: { kind: "local", folder: "state" } } as const;
const root = process.cwd();

/** Writes a state of foundation with one resource and the output `origin`. */
function writeState(project: string): void {
  const file = join(project, "state", "foundation.tfstate");
  const provider = 'provider["terraform.io/builtin/terraform"]';
  const resources = [{ mode: "managed", type: "terraform_data", name: "a", provider, instances: [] }];
  mkdirSync(dirname(file), { recursive: true });
  const outputs = { origin: { value: project, type: "string" } };
  writeFileSync(file, JSON.stringify({ version: 4, serial: 1, lineage: "a", outputs, resources }));
}

/** Returns `origin` as foundation's backend gives it, and as the dependent stack's remote state does. */
function readOrigins(outdir: string): string[] {
  const app = new App({ outdir });
  const [foundation, dependent] = ["foundation", "app"].map((id) => new TerraformStack(app, id));
  for (const stack of [foundation, dependent]) configureBackend(stack, env.backend);
  const remote = foundation.ensureBackendExists().getRemoteStateDataSource(dependent, "foundation", "foundation");
  new TerraformOutput(dependent, "origin", { value: remote.getString("origin") });
  app.synth();
  return ["foundation", "app"].map((id) => {
    const cwd = join(outdir, "stacks", id);
    const terraform = (line: string) => execFileSync("terraform", line.split(" "), { cwd, encoding: "utf8" });
    writeStatePathOverride(env, cwd);
    terraform("init");
    if (id === "app") terraform("apply -auto-approve");
    return terraform("output -raw origin");
  });
}

describeUnless(hasTerraform ? undefined : "terraform is not on PATH", "a local state", () => {
  beforeEach(() => process.chdir(realpathSync(mkdtempSync(join(tmpdir(), "gvfx-relocated-")))));
  afterEach(() => {
    const folder = process.cwd();
    process.chdir(root);
    rmSync(folder, { recursive: true });
  });

  test.each(["cdktf.out", "build/cdktf", "a/b/c"])(
    "is found by Terraform when the cdktf output folder is %s",
    (outdir) => {
      writeState(".");
      mkdirSync(outdir, { recursive: true });
      expect(readOrigins(outdir)).toEqual([".", "."]);
      expect(JSON.parse(readFileSync("state/app.tfstate", "utf8")).outputs.origin.value).toBe(".");
    },
  );

  test("is still read from its old place, if it was only ever deployed with cdktf --output", () => {
    writeState("build");
    mkdirSync("build/cdktf");
    expect(readOrigins("build/cdktf")).toEqual(["build", "build"]);
  });
});
