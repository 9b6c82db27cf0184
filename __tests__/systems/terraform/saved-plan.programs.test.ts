/** The real Terraform applies only the plan that was shown or checked, whatever other commands write meanwhile. */
import { copyFileSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { resolve } from "node:path";
import { deployStack } from "../../../scripts/deploy/deploy";
import { planCertificateRotation } from "../../../scripts/keys/rotation/certificates";
import { withDryRun } from "../../../scripts/command/write-guard";
import type { RunnableProcedureStep } from "../../../scripts/procedure/step";
import { Terraform } from "../../../scripts/systems/terraform/terraform";
import { problem } from "../../command/support/problem";
import { applyFolder } from "./support/apply-folder";
import { localEnvironment, STACK, STATE, storedResources, useProject, writeStack } from "./support/project";
import { describeUnless, hasTerraform } from "./support/terraform";

const KEY = { key: { "//": { metadata: { path: "foundation/pki/server-1-key" } } } };

/** The real class, with a double of the synth. */
function createTerraform(): Terraform {
  const terraform = new Terraform(localEnvironment);
  terraform.synthesize = async () =>
    void Object.assign(terraform, { synthesized: { foundation: { terraform: writeStack(KEY) } } });
  return terraform;
}

describeUnless(hasTerraform ? undefined : "terraform is not on PATH", "a saved plan", () => {
  useProject();

  test("a rotation applies nothing if a preview synthesizes an edit after its check, and works once that is reverted", async () => {
    writeStack(KEY);
    await applyFolder(createTerraform(), "foundation");
    const before = readFileSync(STATE, "utf8");
    const options = { deployer: createTerraform(), say: () => undefined, expiry: undefined };
    const [step] = (await planCertificateRotation(options)) as RunnableProcedureStep[];
    const rotate = async () => step.run({} as never);

    writeStack({ ...KEY, previewed: {} });
    await expect(rotate()).rejects.toThrow(problem("stack-resynthesized"));
    expect(readFileSync(STATE, "utf8")).toBe(before);

    writeStack(KEY);
    await rotate();
    expect(readFileSync(STATE, "utf8")).not.toBe(before);
    expect(storedResources()).toEqual(["key"]);
  });

  test("a deploy without a prompt applies what it synthesized, and not an edit that was previewed since", async () => {
    const options = { terraform: createTerraform(), synthesized: writeStack(KEY), say: () => undefined };
    writeStack({ previewed: {} });
    await expect(deployStack(localEnvironment, "foundation", options)).rejects.toThrow(problem("stack-resynthesized"));
    writeStack(KEY);
    await deployStack(localEnvironment, "foundation", options);
    expect(storedResources()).toEqual(["key"]);
  });

  test("is refused if the stack changed while Terraform planned, even if it was changed back", async () => {
    const terraform = createTerraform();
    await terraform.synthesize();
    const planning = terraform.plan("foundation", "plan");
    writeStack({ previewed: {} });
    writeStack(KEY);
    await expect(planning).rejects.toThrow(problem("stack-resynthesized"));
    await expect(terraform.applyPlan("foundation", "plan")).rejects.toThrow("neither planned nor shown");
  });

  test("is applied as planned, after another command has replaced both the stack and the plan file", async () => {
    const [first, second] = [createTerraform(), createTerraform()];
    writeStack({ shown: {} });
    await first.plan("foundation", "plan");
    writeStack({ previewed: {} });
    await second.plan("foundation", "plan");
    await first.applyPlan("foundation", "plan");
    expect(storedResources()).toEqual(["shown"]);
    await expect(second.applyPlan("foundation", "plan")).rejects.toThrow(/Saved plan is stale/);
    expect([statSync("plan").mode & 0o777, readdirSync(".gvfx/plans/production")]).toEqual([0o600, []]);
  });

  test("from a review is applied as shown, after the file was overwritten and a failed synth removed the stack", async () => {
    writeStack({ reviewed: {} });
    await createTerraform().plan("foundation", "saved");
    copyFileSync("saved", "plan");
    const terraform = createTerraform();
    await terraform.show("foundation", "plan");
    writeFileSync("plan", "another command's");
    rmSync(`${STACK}/cdk.tf.json`);
    await terraform.applyPlan("foundation", resolve("plan"));
    expect(storedResources()).toEqual(["reviewed"]);
  });

  test("of a command that did not synthesize may change only what it replaces", async () => {
    const terraform = createTerraform();
    writeStack({ worker: {}, previewed: {} });
    await expect(terraform.apply("foundation", { replace: ["terraform_data.worker"] })).rejects.toThrow(
      problem("unexpected-changes", { addresses: ["terraform_data.previewed"] }),
    );
    expect(storedResources()).toEqual([]);
  });

  test("can be made in a dry run, but not applied", async () => {
    const terraform = createTerraform();
    writeStack(KEY);
    expect(await withDryRun(() => terraform.plan("foundation", "plan"))).toBeDefined();
    for (const change of [
      () => terraform.applyPlan("foundation", "plan"),
      () => terraform.apply("foundation", { replace: ["terraform_data.key"] }),
      () => terraform.untaint("foundation", "terraform_data.key"),
      () => terraform.destroy("foundation"),
    ])
      await expect(withDryRun(change)).rejects.toMatchObject({ name: "DryRunWriteError" });
    expect(storedResources()).toEqual([]);
  });
});
