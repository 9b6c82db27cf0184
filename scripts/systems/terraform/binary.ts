/** Selects the Terraform executable. */
import type { Variables } from "../../command/io";

/** As in cdktf's own CLI, TERRAFORM_BINARY_NAME selects another name or path, such as `tofu`. */
export function terraformBinary(variables: Variables = process.env): string {
  return variables.TERRAFORM_BINARY_NAME?.trim() || "terraform";
}
