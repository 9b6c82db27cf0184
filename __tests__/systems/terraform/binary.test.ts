import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { terraformBinary } from "../../../scripts/systems/terraform/binary";
import { ensureInitialized } from "../../../scripts/systems/terraform/stack";

test("terraform init is run again for a stack only when TERRAFORM_BINARY_NAME selects a different binary", async () => {
  const folder = mkdtempSync(join(tmpdir(), "gvfx-binary-"));
  const saved = process.env.TERRAFORM_BINARY_NAME;
  const initialized: string[] = [];
  try {
    writeFileSync(join(folder, "cdk.tf.json"), '{"terraform":{}}');
    for (const name of ["", "terraform", "tofu", "tofu"]) {
      process.env.TERRAFORM_BINARY_NAME = name;
      await ensureInitialized(folder, async () => initialized.push(terraformBinary()));
    }
    expect(initialized).toEqual(["terraform", "tofu"]);
  } finally {
    if (saved === undefined) delete process.env.TERRAFORM_BINARY_NAME;
    else process.env.TERRAFORM_BINARY_NAME = saved;
    rmSync(folder, { recursive: true });
  }
});
