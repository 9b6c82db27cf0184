/** Configures the Consul provider with the environment's address. The token comes from CONSUL_HTTP_TOKEN. */
import { ConsulProvider } from "@cdktf/provider-consul/lib/provider";
import type { Construct } from "constructs";
import type { Environment } from "../../environments/schema";

export function consulProvider(scope: Construct, environment: Environment): ConsulProvider {
  const { protocol, host } = new URL(environment.consul.address);
  return new ConsulProvider(scope, "consul", {
    address: host,
    scheme: protocol.replace(":", ""),
    datacenter: environment.consul.datacenter,
  });
}
