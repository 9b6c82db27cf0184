/** The real Terraform on a lost state, with and without gvfx. */
import { existsSync, renameSync, writeFileSync } from "node:fs";
import { findMissingState, syncMissingStateGuardFile } from "../../../constructs/state/missing-state";
import type { Environment } from "../../../environments/schema";
import { CommandInterrupted } from "../../../scripts/command/errors";
import { run } from "../../../scripts/systems/run";
import { Terraform } from "../../../scripts/systems/terraform/terraform";
import { problem } from "../../command/support/problem";
import { environment } from "../../jobs/support/example-environment";
import { applyFolder } from "./support/apply-folder";
import { describeUnless, hasTerraform, TerraformFolder } from "./support/terraform";

describeUnless(hasTerraform ? undefined : "terraform is not on PATH", "a stack with a local Terraform state", () => {
  const env: Environment = {
    ...environment,
    backend: { kind: "local", folder: "states" },
    nomad: { ...environment.nomad, caFile: "ca.pem" },
  };
  const terraform = new Terraform(env);
  const [home, stack, state] = [process.cwd(), terraform.folder("foundation"), "states/foundation.tfstate"];
  let folder: TerraformFolder;
  beforeEach(() => {
    process.chdir((folder = new TerraformFolder()).path);
    folder.write(`${stack}/cdk.tf.json`, {
      terraform: { backend: { local: { path: `../../../${state}` } } },
      resource: { terraform_data: { ca: {} } },
    });
  });
  afterEach(() => {
    process.chdir(home);
    folder.remove();
  });

  test("cannot be applied while its state file is missing; once the file is restored, it can be planned and repeatedly destroyed", async () => {
    await applyFolder(terraform, "foundation");
    writeFileSync("ca.pem", "");
    renameSync(state, "backup");
    await expect(applyFolder(terraform, "foundation")).rejects.toThrow(problem("state-missing"));

    syncMissingStateGuardFile(stack, findMissingState(env, "foundation"));
    await run("terraform", ["validate"], { cwd: stack });
    await expect(run("terraform", ["apply", "-auto-approve"], { cwd: stack })).rejects.toThrow(state);

    renameSync("backup", state);
    expect(await terraform.hasChanges("foundation")).toBe(false);
    await terraform.destroy("foundation");
    await terraform.destroy("foundation");
  });

  test("is not applied after an interrupt during its plan", async () => {
    await terraform.plan("foundation", "plan");
    await expect(terraform.applyPlan("foundation", "plan", { signal: AbortSignal.abort() })).rejects.toThrow(
      CommandInterrupted,
    );
    expect(existsSync(state)).toBe(false);
  });
});
