/** Tests querying the real Terraform for what is deployed. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { production } from "../../../environments/example";
import { outputFolder } from "../../../environments/output";
import { parseEnvironment } from "../../../environments/parse";
import { Terraform } from "../../../scripts/systems/terraform/terraform";
import { applyFolder } from "./support/apply-folder";
import { describeUnless, hasTerraform } from "./support/terraform";

describeUnless(hasTerraform ? undefined : "terraform is not on PATH", "a stack", () => {
  const home = process.cwd();
  const folder = mkdtempSync(join(tmpdir(), "gvfx-deployed-"));
  beforeAll(() => process.chdir(folder));
  afterAll(() => {
    process.chdir(home);
    rmSync(folder, { recursive: true });
  });

  test("lists no resources before its first deploy, and the applied resources after it", async () => {
    const terraform = new Terraform(parseEnvironment("production", production));
    const file = join(outputFolder("production"), "stacks", "foundation", "cdk.tf.json");
    mkdirSync(dirname(file), { recursive: true });
    writeFileSync(
      file,
      JSON.stringify({
        terraform: { backend: { local: { path: join(folder, "foundation.tfstate") } } },
        resource: { terraform_data: { first: {} } },
      }),
    );
    expect(await terraform.deployed("foundation")).toEqual([]);
    await applyFolder(terraform, "foundation");
    expect(await terraform.deployed("foundation")).toEqual(["terraform_data.first"]);
  }, 60_000);
});
