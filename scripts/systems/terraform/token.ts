/**
 * Provides the HCP Terraform API token. Terraform reads it from TF_TOKEN_<host>; gvfx also accepts TFE_TOKEN, for any
 * host.
 */

type Variables = Readonly<Record<string, string | undefined>>;

/**
 * Returns the name of the TF_TOKEN_ variable that Terraform reads for a host.
 * @param hostname "app.terraform.io", or that of an Enterprise installation
 */
export function hcpTokenVariableName(hostname: string): string {
  return `TF_TOKEN_${hostname.replace(/-/g, "__").replace(/\./g, "_")}`;
}

/**
 * Returns the token as the host's TF_TOKEN_ variable. Falls back to TFE_TOKEN, which a CI pipeline can set without
 * knowing the host.
 */
export function buildHcpTokenVariables(hostname: string, variables: Variables): Variables {
  const name = hcpTokenVariableName(hostname);
  const token = variables[name] || variables.TFE_TOKEN;
  return token ? { [name]: token } : {};
}
