/** Selects the Terraform executable. */
import type { ProcessEnvVariables } from "../../command/io";

/**
 * Returns the Terraform executable. As in cdktf's CLI, TERRAFORM_BINARY_NAME selects another name or path, such as
 * `tofu`.
 */
export function terraformBinary(variables: ProcessEnvVariables = process.env): string {
  return variables.TERRAFORM_BINARY_NAME?.trim() || "terraform";
}
