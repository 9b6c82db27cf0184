/**
 * Simulates the setup that an operator has before installing the platform: three nodes with manually configured Consul
 * servers, and a Nomad cluster without TLS or ACLs.
 */
import { Bytes } from "@cdktf/provider-random/lib/bytes";
import { Construct } from "constructs";
import type { Environment } from "../../environments/schema";
import { secretUuid } from "../../constructs/state/secret-uuid";
import type { MachineFile } from "./machine";

/** Name of a host volume that the existing cluster defines on both app nodes. */
export const EXISTING_HOST_VOLUME_NAME = "reports";

const EMPTY_VAULT_SETTINGS: readonly string[] = [
  "ca_file",
  "ca_path",
  "cert_file",
  "create_from_role",
  "key_file",
  "namespace",
  "task_token_ttl",
  "tls_server_name",
  "token",
];

export class ExistingAgents extends Construct {
  /** Secret ID of Consul's initial management token. Sensitive. */
  readonly managementToken: string;
  /** Consul's gossip key, 32 bytes in base64. Sensitive. */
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

  /**
   * Returns a machine's agent configuration files. The three nodes run Nomad and Consul servers; any other machine is a
   * Nomad client without Consul.
   */
  filesOf(name: string, address: string): MachineFile[] {
    const isServer = this.environment.consul.servers.includes(address);
    return [
      { path: "/etc/nomad.d/base.hcl", content: this.nomadBase(name, address) },
      ...(isServer ? [{ path: "/etc/nomad.d/server.hcl", content: this.nomadServer() }] : []),
      ...(name === this.environment.witness.name
        ? []
        : [{ path: "/etc/nomad.d/client.hcl", content: this.nomadClient(name) }]),
      ...(isServer ? [{ path: "/etc/consul.d/consul.hcl", content: this.consulConfig(name, address) }] : []),
    ];
  }

  /**
   * Returns a Consul server configuration with ACLs enabled. Other settings keep Consul's defaults, so that `gvfx
   * doctor` finds settings to report.
   */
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

  /**
   * Returns Nomad's base configuration, without TLS, ACLs or a gossip key. The base, server and client files use the
   * defaults of the Ansible role ansible-community/ansible-nomad, except for its raft_protocol (2) and its
   * start_join outside server_join, which Nomad rejects, its update check, and its host-derived node ID, which
   * containers would share.
   */
  private nomadBase(name: string, address: string): string {
    const { region, datacenter, dataDir } = this.environment.nomad;
    return `name = "${name}"
region = "${region}"
datacenter = "${datacenter}"
data_dir = "${dataDir}"
bind_addr = "${address}"
advertise { http = "${address}:4646", rpc = "${address}:4647", serf = "${address}:4648" }
ports { http = 4646, rpc = 4647, serf = 4648 }
log_level = "INFO"
enable_syslog = true
enable_debug = false
disable_update_check = true
leave_on_interrupt = false
leave_on_terminate = true
acl { enabled = false, policy_ttl = "30s", token_ttl = "30s", replication_token = "" }
vault {
  enabled = false
  address = "0.0.0.0"
  allow_unauthenticated = true
  tls_skip_verify = false
${EMPTY_VAULT_SETTINGS.map((key) => `  ${key} = ""`).join("\n")}
}
`;
  }

  private nomadServer(): string {
    return `server {
  enabled = true
  bootstrap_expect = 3
  server_join { start_join = ${JSON.stringify(this.environment.consul.servers)} }
  rejoin_after_leave = false
  encrypt = ""
  raft_protocol = 3
  raft_multiplier = 1
  num_schedulers = 2
  enabled_schedulers = ["service", "batch", "system"]
  deployment_gc_threshold = "1h"
  eval_gc_threshold = "1h"
  job_gc_threshold = "4h"
  node_gc_threshold = "24h"
}
`;
  }

  /**
   * Returns Nomad's client configuration, with the metadata, host volume and drivers that the operator's own jobs use.
   */
  private nomadClient(name: string): string {
    return `client {
  enabled = true
  servers = ${JSON.stringify(this.environment.consul.servers.map((address) => `${address}:4647`))}
  node_class = ""
  cpu_total_compute = 0
  network_speed = 0
  max_kill_timeout = "30s"
  reserved { cpu = 0, disk = 0, memory = 0 }
  gc_disk_usage_threshold = 80
  gc_inode_usage_threshold = 70
  gc_interval = "1m"
  gc_max_allocs = "50"
  gc_parallel_destroys = 2
  meta { rack = "${name}" }
  host_volume "${EXISTING_HOST_VOLUME_NAME}" { path = "/var/tmp" }
  options { "fingerprint.denylist" = "env_aws,env_azure,env_digitalocean,env_gce" }
}
plugin "docker" {
  config {
    volumes { enabled = true }
  }
}
plugin "raw_exec" {
  config { enabled = true }
}
`;
  }
}
