/**
 * OpenBao, the lab's API-compatible stand-in for Vault. It initializes itself from its configuration and unseals with a
 * static key, so a restart needs no operator. The root token and the seal key are stored only in the lab's state.
 */
import { Bytes } from "@cdktf/provider-random/lib/bytes";
import { Construct } from "constructs";
import { CLUSTER_PORTS } from "../../contracts/services";
import type { Environment } from "../../environments/schema";
import type { LabCa } from "./ca";
import { LabMachine, type LabNetworkProps } from "./machine";
import { secretUuid } from "../../constructs/state/secret-uuid";

export interface OpenBaoProps extends LabNetworkProps {
  readonly environment: Environment;
  readonly authority: LabCa;
  /**
   * Addresses of the nodes whose Consul agents serve DNS. OpenBao uses them to resolve the name of Nomad's JWKS
   * endpoint.
   */
  readonly dns: string[];
}

const CA_PATH = "/openbao/tls/ca.pem";
const CERT_PATH = "/openbao/tls/server.pem";
const KEY_PATH = "/openbao/tls/server-key.pem";

export class OpenBao extends Construct {
  /** Root token. Sensitive. */
  readonly rootToken: string;

  constructor(scope: Construct, id: string, { environment, authority: ca, dns, ...network }: OpenBaoProps) {
    super(scope, id);
    this.rootToken = secretUuid(this, "root-token").uuid;
    const sealKey = new Bytes(this, "seal-key", { length: 32 }).base64;
    const [address] = environment.vault!.servers;
    const { cert, key } = ca.issue("openbao", { address, dnsNames: [] });

    new LabMachine(this, "openbao", {
      ...network,
      name: "openbao",
      address,
      image: network.lab.images.openbao,
      entrypoint: ["/usr/bin/bao"],
      command: ["server", "-config=/openbao/config/server.hcl"],
      env: { BAO_ADDR: `https://127.0.0.1:${CLUSTER_PORTS.vault}`, BAO_CACERT: CA_PATH },
      files: [
        { path: CA_PATH, content: ca.caPem },
        { path: CERT_PATH, content: cert },
        { path: KEY_PATH, content: key, mode: "0600" },
        {
          path: "/openbao/config/server.hcl",
          content: serverConfig(address, { sealKey, rootToken: this.rootToken }),
          mode: "0600",
        },
      ],
      volumes: { "/openbao/file": "data" },
      dns,
      container: { user: "0" },
      healthy: "bao status >/dev/null",
    });
  }
}

function serverConfig(address: string, secrets: { readonly sealKey: string; readonly rootToken: string }): string {
  return `ui = true
storage "raft" {
  path    = "/openbao/file"
  node_id = "openbao"
}
listener "tcp" {
  address       = "0.0.0.0:${CLUSTER_PORTS.vault}"
  tls_cert_file = "${CERT_PATH}"
  tls_key_file  = "${KEY_PATH}"
}
api_addr     = "https://${address}:${CLUSTER_PORTS.vault}"
cluster_addr = "https://${address}:8201"
seal "static" {
  current_key_id = "lab"
  current_key    = "${secrets.sealKey}"
}
initialize "operator" {
  request "token" {
    operation = "update"
    path      = "auth/token/create"
    data = {
      id        = "${secrets.rootToken}"
      policies  = ["root"]
      no_parent = true
    }
  }
}
`;
}
