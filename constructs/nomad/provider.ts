/** Configures the Nomad provider with the environment's address. */
import { NomadProvider } from "@cdktf/provider-nomad/lib/provider";
import type { Construct } from "constructs";
import type { Environment } from "../../environments/schema";

export interface NomadAccessProps {
  readonly environment: Environment;
  /** PEM of the CA that signed the Nomad servers' certificates. */
  readonly caPem: string;
  /** The Nomad ACL token. @default NOMAD_TOKEN in Terraform's environment */
  readonly token?: string;
}

/**
 * Adds the Nomad provider to a stack. Its address must be a literal: a resource attribute is unknown while the resource
 * is replaced, and a refresh would then connect to localhost.
 */
export function nomadProvider(scope: Construct, props: NomadAccessProps): NomadProvider {
  const { nomad } = props.environment;
  return new NomadProvider(scope, "nomad", {
    address: nomad.address,
    region: nomad.region,
    caPem: props.caPem,
    ...(props.token ? { secretId: props.token } : {}),
  });
}
