/**
 * The lab's stand-in for production's existing Consul cluster: three servers with default-deny ACLs, and encrypted
 * gossip and RPC.
 */
import { Bytes } from "@cdktf/provider-random/lib/bytes";
import { Fn } from "cdktf";
import { Construct } from "constructs";
import { CLUSTER_PORTS } from "../../contracts/services";
import type { Environment } from "../../environments/schema";
import { LabMachine, SINGLE_THREADED_GO, type LabNetworkProps } from "./machine";
import type { LabCa } from "./ca";
import { secretUuid } from "../../constructs/state/secret-uuid";

export interface ConsulServersProps extends LabNetworkProps {
  readonly environment: Environment;
  readonly authority: LabCa;
  /**
   * Addresses of the nodes whose Consul agents serve DNS. The servers use them to resolve the name of Nomad's JWKS
   * endpoint.
   */
  readonly dns: string[];
}

export class ConsulServers extends Construct {
  /** Secret ID of Consul's initial management token. Sensitive. */
  readonly managementToken: string;
  /** Consul's gossip key, 32 bytes in base64. Sensitive. */
  readonly gossipKey: string;

  constructor(scope: Construct, id: string, { environment, authority: ca, dns, ...network }: ConsulServersProps) {
    super(scope, id);
    const { consul } = environment;
    this.managementToken = secretUuid(this, "management-token").uuid;
    this.gossipKey = new Bytes(this, "gossip", { length: 32 }).base64;

    consul.servers.forEach((address, index) => {
      const name = `consul-${index + 1}`;
      const { cert, key } = ca.issue(name, {
        address,
        dnsNames: [`server.${consul.datacenter}.${consul.domain}`],
      });
      new LabMachine(this, name, {
        ...network,
        name,
        address,
        image: network.lab.images.consul,
        entrypoint: ["/bin/consul"],
        command: ["agent", "-config-file=/consul/config/server.json"],
        env: {
          ...SINGLE_THREADED_GO,
          CONSUL_CACERT: CA_PATH,
          CONSUL_HTTP_ADDR: `https://127.0.0.1:${CLUSTER_PORTS.consulHttps}`,
        },
        files: [
          { path: CA_PATH, content: ca.caPem },
          { path: CERT_PATH, content: cert },
          { path: KEY_PATH, content: key, mode: "0600" },
          {
            path: "/consul/config/server.json",
            content: serverConfig(environment, name, address, {
              gossipKey: this.gossipKey,
              token: this.managementToken,
            }),
            mode: "0600",
          },
        ],
        volumes: { "/consul/data": "data" },
        dns,
        healthy: `curl --silent --cacert ${CA_PATH} https://127.0.0.1:${CLUSTER_PORTS.consulHttps}/v1/status/leader | grep -q '^"..*"$'`,
      });
    });
  }
}

const CA_PATH = "/consul/tls/ca.pem";
const CERT_PATH = "/consul/tls/server.pem";
const KEY_PATH = "/consul/tls/server-key.pem";

function serverConfig(
  { consul }: Environment,
  name: string,
  address: string,
  secrets: { readonly gossipKey: string; readonly token: string },
): string {
  return Fn.jsonencode({
    node_name: name,
    server: true,
    bootstrap_expect: consul.servers.length,
    datacenter: consul.datacenter,
    domain: consul.domain,
    data_dir: "/consul/data",
    log_level: "INFO",
    disable_update_check: true,
    bind_addr: address,
    advertise_addr: address,
    client_addr: "0.0.0.0",
    retry_join: consul.servers,
    // Use a raft_multiplier of 1, as HashiCorp recommends for production. With the default of 5, a lost leader is
    // detected after 5 to 10 s, longer than the worker's lease tolerates.
    performance: { raft_multiplier: 1 },
    // Do not leave the Consul cluster on a stop signal, so that a restarted server remains a member.
    leave_on_terminate: false,
    skip_leave_on_interrupt: true,
    ui_config: { enabled: true },
    ports: { http: -1, https: CLUSTER_PORTS.consulHttps, grpc: -1, grpc_tls: -1 },
    encrypt: secrets.gossipKey,
    tls: {
      defaults: {
        ca_file: CA_PATH,
        cert_file: CERT_PATH,
        key_file: KEY_PATH,
        verify_incoming: false,
        verify_outgoing: true,
      },
      internal_rpc: { verify_server_hostname: true },
    },
    acl: {
      enabled: true,
      default_policy: "deny",
      enable_token_persistence: true,
      tokens: { initial_management: secrets.token, agent: secrets.token },
    },
  });
}
