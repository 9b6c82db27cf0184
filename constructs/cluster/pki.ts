/**
 * The Nomad cluster's CA, node certificates and gossip key. During a rotation, two generations of the CA or gossip key
 * exist.
 */
import { SelfSignedCert } from "@cdktf/provider-tls/lib/self-signed-cert";
import { Bytes } from "@cdktf/provider-random/lib/bytes";
import { Construct } from "constructs";
import { NOMAD_SERVER_SERVICE, nomadApiName } from "../../contracts/identity";
import { addGenerationSuffix, type Rotation } from "../../contracts/rotation";
import type { Duration } from "../../contracts/units";
import { certificateAuthority, issueCertificate, type Ca, type IssuedCertificate } from "./certificates";
import type { ClusterNode } from "./node";

export interface ClusterPkiProps {
  readonly nodes: readonly ClusterNode[];
  /** Nomad region; servers prove their role by the name `server.<region>.nomad`. */
  readonly region: string;
  /** DNS domain of Consul. */
  readonly consulDomain: string;
  readonly caValidity: Duration;
  readonly certificateValidity: Duration;
  /** How long before expiry a deploy renews a node's certificate. */
  readonly certificateRenewal: Duration;
  /** Rotation state of the CA and the gossip key: which generations the nodes accept, and which one they use. */
  readonly rotation: Pick<Rotation, "authority" | "gossipKey">;
  /**
   * Sets `prevent_destroy` on the CA and the gossip key, because replacing them would require updating all nodes at
   * once.
   */
  readonly protect: boolean;
}

/**
 * Returns the subject alternative names of a node's certificate. Raft requires the server name. Vault and Consul fetch
 * JWKS by service name, which does not depend on any one server. Terraform and the CLI connect by IP address, and
 * cannot be configured to verify another name.
 */
export function certificateNames(
  node: ClusterNode,
  region: string,
  consulDomain: string,
): { readonly dns: string[]; readonly ips: string[] } {
  return {
    dns: [
      `server.${region}.nomad`,
      ...(node.role === "app" ? [`client.${region}.nomad`] : []),
      "localhost",
      `${NOMAD_SERVER_SERVICE}.service.${consulDomain}`,
      nomadApiName(consulDomain),
    ],
    ips: ["127.0.0.1", node.address],
  };
}

export class ClusterPki extends Construct {
  /** Concatenated certificates of all accepted CAs. Public. */
  readonly caCertPem: string;
  /**
   * PEM bundle of the trusted CAs. During a rotation, it omits the new CA until that CA signs the node certificates,
   * because the new CA's certificate is unknown at plan time in the deploy that creates it.
   */
  readonly establishedCaPem: string;
  /** Nomad's gossip keys, each 32 bytes in base64. The primary key is first. Sensitive. */
  readonly gossipKeys: readonly string[];
  private readonly certificates = new Map<string, IssuedCertificate>();

  constructor(scope: Construct, id: string, props: ClusterPkiProps) {
    super(scope, id);
    const { authority: caGenerations, gossipKey } = props.rotation;
    const lifecycle = { preventDestroy: props.protect };

    const byGeneration = new Map(
      caGenerations.accepted.map((generation): readonly [number, Ca] => [
        generation,
        certificateAuthority(this, {
          commonName: `Nomad ${props.region} cluster authority${generation === 1 ? "" : ` ${generation}`}`,
          validity: props.caValidity,
          lifecycle,
          generation,
        }),
      ]),
    );
    const pem = (generations: readonly number[]): string =>
      generations.map((generation) => byGeneration.get(generation)!.certPem).join("");
    this.caCertPem = pem(caGenerations.accepted);
    this.establishedCaPem = pem(caGenerations.accepted.filter((generation) => generation <= caGenerations.used));

    const keys = new Map(
      gossipKey.accepted.map((generation) => [
        generation,
        new Bytes(this, addGenerationSuffix("gossip", generation), { length: 32, lifecycle }).base64,
      ]),
    );
    this.gossipKeys = [gossipKey.used, ...gossipKey.accepted.filter((generation) => generation !== gossipKey.used)].map(
      (generation) => keys.get(generation)!,
    );

    const issuer = byGeneration.get(caGenerations.used)!;
    for (const node of props.nodes) {
      const { dns, ips } = certificateNames(node, props.region, props.consulDomain);
      this.certificates.set(
        node.name,
        issueCertificate(this, node.name, {
          authority: issuer,
          dnsNames: dns,
          ipAddresses: ips,
          validity: props.certificateValidity,
          renewal: props.certificateRenewal,
        }),
      );
    }
  }

  /** Returns the Terraform addresses of the attributes that `caCertPem` concatenates. */
  caCertAttributes(): string[] {
    return this.node
      .findAll()
      .filter((child) => child instanceof SelfSignedCert)
      .map((ca) => `${ca.terraformResourceType}.${ca.friendlyUniqueId}.cert_pem`);
  }

  /**
   * Returns a node's certificate and key.
   * @throws Error if the node was not passed to the constructor
   */
  certificateOf(node: ClusterNode): IssuedCertificate {
    const certificate = this.certificates.get(node.name);
    if (!certificate)
      throw new Error(
        `there is no certificate for "${node.name}": pass the node to ClusterPki (it has ${[...this.certificates.keys()].join(", ")})`,
      );
    return certificate;
  }
}
