/**
 * The `cloud` block that a stack gets, under the real Terraform: planned, deployed and read as gvfx does, with states
 * in a double of HCP Terraform.
 */
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { App, TerraformOutput, TerraformStack } from "cdktf";
import { configureBackend } from "../../../constructs/state/backend";
import { TerraformData } from "../../../constructs/state/terraform-data";
import { outputFolder } from "../../../environments/output";
import type { Environment } from "../../../environments/schema";
import { HcpDouble } from "../../../lab/doubles/hcp/server";
import { HcpClient } from "../../../scripts/systems/hcp";
import { EMPTY_STACKS } from "../support/manifest";
import { hcpCommand } from "../../../scripts/deploy/hcp/command";
import { buildTerraformCredentialEnv } from "../../../scripts/systems/connect";
import { run } from "../../../scripts/systems/run";
import { Terraform } from "../../../scripts/systems/terraform/terraform";
import { environment } from "../../jobs/support/example-environment";
import { applyFolder } from "../../systems/terraform/support/apply-folder";
import { describeUnless, hasTerraform } from "../../systems/terraform/support/terraform";

/** A stack that needs no provider. */
function synthesize(env: Environment, input: string): void {
  const app = new App({ outdir: outputFolder(env.name), stackTraces: false });
  const stack = new TerraformStack(app, "app");
  configureBackend(stack, env.backend);
  new TerraformData(stack, "thing", { input: { input } });
  new TerraformOutput(stack, "secret", { value: `secret of ${input}`, sensitive: true });
  app.synth();
}

describeUnless(hasTerraform ? undefined : "no terraform", "HCP Terraform", () => {
  const before = { ...process.env };
  const home = process.cwd();
  let double: HcpDouble;
  let folder: string;
  let env: Environment;
  const start = async (agent = false) => {
    double = await HcpDouble.start({ agent });
    Object.assign(process.env, { SSL_CERT_FILE: double.caFile, TFE_TOKEN: double.token });
    env = {
      ...environment,
      name: "elsewhere",
      backend: {
        kind: "hcp",
        hostname: double.hostname,
        organization: double.organization.name,
        project: "platform",
        workspacePrefix: "gvfx-elsewhere",
      },
    };
  };
  beforeEach(() => {
    folder = mkdtempSync(join(tmpdir(), "gvfx-hcp-"));
    process.chdir(folder);
  });
  afterEach(async () => {
    process.env = { ...before };
    process.chdir(home);
    rmSync(folder, { recursive: true });
    await double.close();
  });

  test("a plan is refused while the stack's state is still in a local file, and is empty after gvfx hcp move-state", async () => {
    await start();
    const local: Environment = { ...env, backend: { kind: "local", folder: "states" } };
    synthesize(local, "one");
    await applyFolder(new Terraform(local), "app");
    synthesize(env, "one");
    const terraform = new Terraform(env);
    await expect(terraform.plan("app", "app.tfplan")).rejects.toThrow(/states\/app\.tfstate [^]*Fix: .*hcp move-state/);

    const client = new HcpClient(double.address, "example-org", double.token, {
      ca: readFileSync(double.caFile!, "utf8"),
    });
    await client.createWorkspace({ name: "gvfx-elsewhere-app" }, "prj-1");
    const io = { write: () => undefined, client: () => client, synthesize: async () => ({ stacks: EMPTY_STACKS }) };
    await hcpCommand(() => env, io).parseAsync(["move-state"], {
      from: "user",
    });
    expect([await terraform.plan("app", "app.tfplan"), await terraform.outputs("app")]).toEqual([
      undefined,
      { secret: "secret of one" },
    ]);
  });

  test("a stack is planned and applied, its outputs are read, and a second plan shows no change", async () => {
    await start();
    synthesize(env, "one");
    const terraform = new Terraform(env);
    expect(await terraform.plan("app", "app.tfplan")).toMatchObject({
      resource_changes: [{ address: "terraform_data.thing", change: { actions: ["create"] } }],
    });
    await terraform.applyPlan("app", "app.tfplan");
    expect([
      await terraform.deployed("app"),
      await terraform.outputs("app"),
      await terraform.hasChanges("app"),
    ]).toEqual([["terraform_data.thing"], { secret: "secret of one" }, false]);
    expect(JSON.parse(double.states.current("gvfx-elsewhere-app")!)).toMatchObject({ resources: [{ name: "thing" }] });

    synthesize(env, "two");
    expect(await terraform.hasChanges("app")).toBe(true);
    await terraform.apply("app", { replace: ["terraform_data.thing"], targets: ["terraform_data.thing"] });
    await applyFolder(terraform, "app");
    expect([await terraform.outputs("app"), await terraform.plan("app", "app.tfplan")]).toEqual([
      { secret: "secret of two" },
      undefined,
    ]);
  });

  test("a resource is untainted although the workspace has another Terraform version", async () => {
    await start(true);
    synthesize(env, "one");
    const terraform = new Terraform(env);
    await applyFolder(terraform, "app");
    const taint = (...flags: string[]) =>
      run("terraform", ["taint", ...flags, "terraform_data.thing"], {
        cwd: terraform.folder("app"),
        env: buildTerraformCredentialEnv(env, "app"),
      });
    double.organization.workspace("gvfx-elsewhere-app")!.attributes["terraform-version"] = "~> 1.3.0";
    await expect(taint()).rejects.toThrow(/Incompatible Terraform version/);
    await taint("-ignore-remote-version");
    expect(double.states.current("gvfx-elsewhere-app")).toContain("tainted");
    await terraform.untaint("app", "terraform_data.thing");
    expect(double.states.current("gvfx-elsewhere-app")).not.toContain("tainted");
  });

  // Terraform polls a run's status every few seconds.
  test("an HCP agent plans and applies; an apply queued behind an unconfirmed run prints a link, and continues once that run is discarded", async () => {
    await start(true);
    synthesize(env, "one");
    const terraform = new Terraform(env);
    await terraform.init("app");
    double.runs.addTriggeredRun("gvfx-elsewhere-app");
    expect(await terraform.plan("app", "app.tfplan")).toMatchObject({
      resource_changes: [{ address: "terraform_data.thing", change: { actions: ["create"] } }],
    });
    const said: string[] = [];
    const ofWaiting = /^app .*: https:\/\/localhost:\d+\/app\/example-org\/gvfx-elsewhere-app\/runs\/run-\d+$/;
    await terraform.applyPlan("app", "app.tfplan", {
      onLine: (line) => {
        said.push(line);
        if (ofWaiting.test(line)) double.runs.discardWaiting("gvfx-elsewhere-app");
      },
    });
    expect(said).toContainEqual(expect.stringMatching(ofWaiting));
    expect([await terraform.deployed("app"), await terraform.hasChanges("app")]).toEqual([
      ["terraform_data.thing"],
      false,
    ]);
    await terraform.apply("app", { replace: ["terraform_data.thing"] });
    expect(await terraform.outputs("app")).toEqual({ secret: "secret of one" });
  });
});
