/** The token for HCP Terraform. Terraform names its variable after the host; gvfx also takes TFE_TOKEN, for any host. */

type Variables = Readonly<Record<string, string | undefined>>;

/** @param hostname "app.terraform.io", or that of an Enterprise installation */
export function hostTokenVariable(hostname: string): string {
  return `TF_TOKEN_${hostname.replace(/-/g, "__").replace(/\./g, "_")}`;
}

/** The token under Terraform's name. A pipeline does not know the environment's host, so it sets TFE_TOKEN. */
export function terraformToken(hostname: string, variables: Variables): Variables {
  const name = hostTokenVariable(hostname);
  const token = variables[name] || variables.TFE_TOKEN;
  return token ? { [name]: token } : {};
}
