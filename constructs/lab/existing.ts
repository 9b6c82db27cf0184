/** What an operator runs before the platform: hand-configured Consul servers and a plain Nomad cluster, on the three nodes. */
import { Bytes } from "@cdktf/provider-random/lib/bytes";
import { Construct } from "constructs";
import type { Environment } from "../../environments/schema";
import { secretUuid } from "../state/secret-uuid";
import type { MachineFile } from "./machine";

/** The host volume that the cluster offered before, on both app nodes. */
export const FOREIGN_VOLUME = "reports";

export class ExistingAgents extends Construct {
  /** Secret id of Consul's first management token. Sensitive. */
  readonly managementToken: string;
  /** Base64, 32 bytes. Sensitive. */
  readonly gossipKey: string;

  constructor(
    scope: Construct,
    id: string,
    private readonly environment: Environment,
  ) {
    super(scope, id);
    this.managementToken = secretUuid(this, "management-token").uuid;
    this.gossipKey = new Bytes(this, "gossip", { length: 32 }).base64;
  }

  /** The three nodes run both servers. Any other machine is a Nomad client without Consul. */
  filesOf(name: string, address: string): MachineFile[] {
    const isServer = this.environment.consul.servers.includes(address);
    return [
      { path: "/etc/nomad.d/nomad.hcl", content: this.nomadConfig(name, address, isServer) },
      ...(isServer ? [{ path: "/etc/consul.d/consul.hcl", content: this.consulConfig(name, address) }] : []),
    ];
  }

  /** ACLs are on. All else is Consul's default, so doctor has settings to ask for. */
  private consulConfig(name: string, address: string): string {
    return `node_name = "${name}"
data_dir = "/opt/consul"
bind_addr = "${address}"
server = true
bootstrap_expect = 3
retry_join = ${JSON.stringify(this.environment.consul.servers)}
retry_interval = "2s"
encrypt = "${this.gossipKey}"
disable_update_check = true
acl {
  enabled = true
  default_policy = "deny"
  tokens {
    initial_management = "${this.managementToken}"
  }
}
`;
  }

  /** No TLS, ACLs or gossip key. */
  private nomadConfig(name: string, address: string, isServer: boolean): string {
    const { consul, nomad, witness } = this.environment;
    const servers = JSON.stringify(consul.servers);
    const server = `server {
  enabled = true
  bootstrap_expect = 3
  server_join {
    retry_join = ${servers}
    retry_interval = "2s"
  }
}
`;
    const client = `client {
  enabled = true
  servers = ${servers}
  meta {
    rack = "${name}"
  }
  host_volume "${FOREIGN_VOLUME}" {
    path = "/var/tmp"
  }
  options {
    "fingerprint.denylist" = "env_aws,env_azure,env_digitalocean,env_gce"
  }
}
plugin "docker" {
  config {
    volumes {
      enabled = true
    }
  }
}
plugin "raw_exec" {
  config {
    enabled = true
  }
}
`;
    return `name = "${name}"
data_dir = "${nomad.dataDir}"
disable_update_check = true
advertise {
  http = "${address}"
  rpc = "${address}"
  serf = "${address}"
}
${isServer ? server : ""}${name === witness.name ? "" : client}`;
  }
}
