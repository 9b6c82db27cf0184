/** The lab's CA, which issues certificates for the services that exist before the platform: Consul and OpenBao. */
import { Construct } from "constructs";
import { Duration } from "../../contracts/units";
import {
  certificateAuthority,
  issueCertificate,
  type Ca,
  type IssuedCertificate,
} from "../../constructs/cluster/certificates";

/** Validity of the lab's certificates, far longer than any lab exists. */
const VALIDITY = Duration.days(3650);

export class LabCa extends Construct {
  /** The CA certificate in PEM format. Public. */
  readonly caPem: string;
  private readonly authority: Ca;

  constructor(scope: Construct, id: string) {
    super(scope, id);
    this.authority = certificateAuthority(this, { commonName: "gvfx lab authority", validity: VALIDITY });
    this.caPem = this.authority.certPem;
  }

  /** Issues a machine's certificate. It is also valid for loopback, where the operator reaches the published ports. */
  issue(machine: string, names: { readonly address: string; readonly dnsNames: string[] }): IssuedCertificate {
    return issueCertificate(this, machine, {
      authority: this.authority,
      dnsNames: [...names.dnsNames, "localhost"],
      ipAddresses: ["127.0.0.1", names.address],
      validity: VALIDITY,
    });
  }
}
