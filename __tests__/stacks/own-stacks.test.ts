/** The stacks and resources that an operator adds to the platform's, in a temporary folder. */
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { Variable } from "@cdktf/provider-nomad/lib/variable";
import { type App, S3Backend, TerraformAsset, TerraformStack } from "cdktf";
import { Construct } from "constructs";
import { findUnmigratedLocalStates } from "../../constructs/state/former-states";
import { production } from "../../environments/example";
import type { Environment } from "../../environments/schema";
import { declareStacks, ExtensionStack, type PlatformStacks } from "../../index";
import { readSynthesizedStacks } from "../../scripts/systems/terraform/manifest";
import { synthesizeInPlace } from "../../synth";
import { problem } from "../command/support/problem";
import { environment } from "../jobs/support/example-environment";

const DEPLOYED = JSON.stringify({ resources: [{ type: "nomad_variable" }] });
const STATES = ".gvfx/state/production";
const onHcp: Environment = {
  ...environment,
  backend: { kind: "hcp", hostname: "hcp.invalid", organization: "o", project: "p", workspacePrefix: "gvfx" },
};

const home = process.cwd();
let folder: string;
beforeEach(() => process.chdir((folder = mkdtempSync(join(tmpdir(), "gvfx-own-stacks-")))));
afterEach(() => {
  process.chdir(home);
  rmSync(folder, { recursive: true });
});

function write(file: string, text: string): void {
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(file, text, { mode: 0o644 });
}

function synthesize(extend: (app: App, stacks: PlatformStacks) => unknown, env = environment, outdir?: string) {
  return readSynthesizedStacks(synthesizeInPlace(env, outdir, (app) => void extend(app, declareStacks(app, env))));
}

test("own stacks get the environment's backend, and a resource in a platform stack may refer to them", () => {
  const { app, extras, plain } = synthesize((root, stacks) => {
    const theirs = new Variable(new ExtensionStack(root, "extras", { environment }), "v", { path: "a", items: {} });
    new Variable(stacks.app, "mine", { path: "b", items: { id: theirs.id } });
    new TerraformStack(root, "plain");
  });
  expect(extras.dependencies).toEqual(["foundation"]);
  expect(extras.terraform.provider).toEqual({ nomad: app.terraform.provider!.nomad });
  expect(app.dependencies).toContain("extras");
  expect(JSON.stringify(app.terraform.resource!.nomad_variable.mine)).toContain("terraform_remote_state");
  expect(extras.terraform.terraform).toHaveProperty("backend.local.path", `../../../${STATES}/extras.tfstate`);
  expect(plain.terraform.terraform).toHaveProperty("backend.local.path", `../../../${STATES}/plain.tfstate`);
});

test("on HCP Terraform an own stack has a workspace, and its local state counts as not yet moved", () => {
  const { plain } = synthesize((app) => new TerraformStack(app, "plain"), onHcp);
  expect(plain.terraform.terraform).toHaveProperty("cloud.workspaces.name", "gvfx-plain");
  write(`${STATES}/plain.tfstate`, DEPLOYED);
  expect(findUnmigratedLocalStates(onHcp)).toEqual([{ stack: "plain", file: `${STATES}/plain.tfstate` }]);
});

test("a stack keeps cdktf's default state file, made private, unless another environment deployed it", () => {
  write("terraform.plain.tfstate", DEPLOYED);
  const backend = () => synthesize((app) => new TerraformStack(app, "plain")).plain.terraform.terraform;
  const path = join(process.cwd(), "terraform.plain.tfstate");
  expect(backend()).toHaveProperty("backend.local.path", path);
  expect(statSync(path).mode & 0o777).toBe(0o600);
  const record = JSON.stringify({ backend: { type: "local", config: { path } } });
  write("cdktf.out.staging/stacks/plain/.terraform/terraform.tfstate", record);
  expect(backend()).toHaveProperty("backend.local.path", `../../../${STATES}/plain.tfstate`);
});

test("a lost state blocks an own stack's plan, but a new stack or one with its own backend is not blocked", () => {
  write(environment.nomad.caFile, (production.lease.fallback as { ca: { pem: string } }).ca.pem);
  const listBlocked = (): string[] => {
    const extend = (app: App): void => {
      new TerraformStack(app, "plain");
      new S3Backend(new TerraformStack(app, "remote"), { bucket: "b", key: "k" });
    };
    synthesize(extend, environment, "build/out");
    return ["plain", "remote"].filter((id) => existsSync(`build/out/stacks/${id}/missing-state.tf.json`));
  };
  expect(listBlocked()).toEqual(["plain"]);
  write(`${STATES}/foundation.tfstate`, DEPLOYED);
  expect(listBlocked()).toEqual([]);
});

test("a stack's assets reach the output folder, and their earlier versions leave it", () => {
  const [first, second] = ["one", "two"].map((text) => {
    write("site/pages/index.html", text);
    let asset!: TerraformAsset;
    synthesize((_, { app }) => (asset = new TerraformAsset(app, "site", { path: join(folder, "site") })));
    return join("cdktf.out/stacks/app", asset.path, "pages/index.html");
  });
  expect([existsSync(first), readFileSync(second, "utf8")]).toEqual([false, "two"]);
});

test.each(["App", "lab", "-chdir", "a;b"])("%j is refused as the ID of an own stack", (id) => {
  const extend = (app: App): unknown => new TerraformStack(new Construct(app, "group"), id);
  expect(() => synthesize(extend)).toThrow(problem("stack-id"));
});

test("an ExtensionStack before declareStacks, and an async declaration, are refused", () => {
  const early = (app: App): void => void new ExtensionStack(app, "extras", { environment });
  expect(() => synthesizeInPlace(environment, undefined, early)).toThrow(problem("platform-not-declared"));
  expect(() => synthesizeInPlace(environment, undefined, async () => {})).toThrow(problem("async-declaration"));
});
