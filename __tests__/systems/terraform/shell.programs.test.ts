/** Neither the shell's variables nor leftovers in a stack's folder choose the real Terraform's state or arguments. */
import { readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { findMissingState, syncMissingStateGuardFile } from "../../../constructs/state/missing-state";
import { syncStateGuardFile } from "../../../constructs/state/stack-guard";
import { run } from "../../../scripts/systems/run";
import { Terraform } from "../../../scripts/systems/terraform/terraform";
import { problem } from "../../command/support/problem";
import { applyFolder } from "./support/apply-folder";
import { localEnvironment, provision, STACK, STATE, storedResources, useProject, writeStack } from "./support/project";
import { describeUnless, hasTerraform } from "./support/terraform";

const plain = (args: string, env = {}) => run("terraform", [...args.split(" "), "-no-color"], { cwd: STACK, env });

describeUnless(hasTerraform ? undefined : "terraform is not on PATH", "a deployed stack", () => {
  useProject();
  let terraform: Terraform;
  beforeEach(async () => {
    terraform = new Terraform(localEnvironment);
    writeStack({ deployed: {} });
    await applyFolder(terraform, "foundation");
  });

  test("keeps its state and arguments whatever the shell has set, and the shell's credentials reach Terraform", async () => {
    const ignored = {
      TF_CLI_ARGS: "-state=elsewhere.tfstate",
      TF_CLI_ARGS_plan: "-destroy",
      TF_DATA_DIR: "elsewhere",
      TF_VAR_state_exists: "true",
      TF_CLOUD_ORGANIZATION: "other",
      TF_REATTACH_PROVIDERS: "{",
      TF_STATE_PERSIST_INTERVAL: "9999",
      TF_LOG: "trace",
      TF_LOG_PATH: "trace.log",
      TF_ENCRYPTION: "x",
      TOFU_CPU_PROFILE: "x",
      VAULT_NAMESPACE: "other",
      NOMAD_NAMESPACE: "other",
      TAILSCALE_BASE_URL: "http://127.0.0.1:1",
    };
    Object.assign(process.env, ignored, { TF_WORKSPACE: "left-over", TF_TOKEN_example_org: "token" });
    writeStack({ deployed: {}, added: provision("env > ../../../seen") });
    await applyFolder(terraform, "foundation");
    expect(storedResources()).toEqual(["added", "deployed"]);
    expect(readdirSync(STACK).sort()).toEqual([".terraform", "cdk.tf.json"]);
    const seen = readFileSync("seen", "utf8").split("\n");
    expect(seen.filter((line) => line.split("=")[0] in ignored)).toEqual([]);
    expect(seen).toContain("TF_TOKEN_example_org=token");
  });

  test("keeps its state after `terraform workspace new`", async () => {
    await run("terraform", ["workspace", "new", "other"], { cwd: STACK });
    expect([await terraform.hasChanges("foundation"), await terraform.deployed("foundation")]).toEqual([
      false,
      ["terraform_data.deployed"],
    ]);
  });

  test("is not planned while its folder has a file that Terraform would load", async () => {
    for (const name of ["a_override.tf", "more.tf.json", "cdk.tofu.json", "a.auto.tfvars", "terraform.tfvars.json"]) {
      writeFileSync(`${STACK}/${name}`, "");
      await expect(terraform.plan("foundation", "plan")).rejects.toThrow(
        problem("stray-terraform-files", { files: [`${STACK}/${name}`] }),
      );
      rmSync(`${STACK}/${name}`);
    }
  });

  test("has no changes with its guard, which stops plain Terraform in another workspace or after a failed save", async () => {
    syncStateGuardFile(localEnvironment, STACK);
    expect((await plain("plan -detailed-exitcode")).output).toContain("No changes");
    await expect(plain("apply -auto-approve", { TF_WORKSPACE: "left-over" })).rejects.toThrow("unset TF_WORKSPACE");
    writeFileSync(`${STACK}/errored.tfstate`, "");
    await expect(plain("apply -auto-approve")).rejects.toThrow("left errored.tfstate");
  });

  test("is refused by plain Terraform once its state is empty, also with a value for the guard's variable", async () => {
    writeFileSync(`${STATE}.backup`, readFileSync(STATE));
    writeFileSync(STATE, "");
    syncMissingStateGuardFile(STACK, findMissingState(localEnvironment, "foundation"));
    await expect(plain("plan", { TF_VAR_state_exists: "true" })).rejects.toThrow("failed to save");
  });
});
