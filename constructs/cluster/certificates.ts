/** Creates private CAs and issues certificates from them, for every part of the platform. */
import { CertRequest } from "@cdktf/provider-tls/lib/cert-request";
import { LocallySignedCert } from "@cdktf/provider-tls/lib/locally-signed-cert";
import { PrivateKey } from "@cdktf/provider-tls/lib/private-key";
import { SelfSignedCert } from "@cdktf/provider-tls/lib/self-signed-cert";
import type { TerraformResourceLifecycle } from "cdktf";
import type { Construct } from "constructs";
import { addGenerationSuffix } from "../../contracts/rotation";
import type { Duration } from "../../contracts/units";

/** Private keys use P-256, as `nomad tls` does: it is small, fast, and supported by every client. */
const KEY_ALGORITHM = { algorithm: "ECDSA", ecdsaCurve: "P256" } as const;

/** A CA's certificate and private key, as Terraform expressions in PEM format. The key is sensitive. */
export interface Ca {
  readonly certPem: string;
  readonly keyPem: string;
}

/** A certificate and its private key, as PEM expressions. The key is sensitive. */
export interface IssuedCertificate {
  readonly cert: string;
  readonly key: string;
}

export interface CaProps {
  readonly commonName: string;
  readonly validity: Duration;
  /** Lifecycle of the CA's key and certificate resources. @default Terraform's default lifecycle */
  readonly lifecycle?: TerraformResourceLifecycle;
  /** Rotation generation, which distinguishes two CAs in one scope. @default 1 */
  readonly generation?: number;
}

/** Creates a self-signed CA in `scope`: the resources `ca-key` and `ca`, or `ca-key-2` and `ca-2` for generation 2. */
export function certificateAuthority(
  scope: Construct,
  { commonName, validity, lifecycle, generation = 1 }: CaProps,
): Ca {
  const key = new PrivateKey(scope, addGenerationSuffix("ca-key", generation), { ...KEY_ALGORITHM, lifecycle });
  const { certPem } = new SelfSignedCert(scope, addGenerationSuffix("ca", generation), {
    privateKeyPem: key.privateKeyPem,
    subject: [{ commonName }],
    isCaCertificate: true,
    setSubjectKeyId: true,
    allowedUses: ["cert_signing", "crl_signing", "digital_signature"],
    validityPeriodHours: toWholeHours(validity),
    lifecycle,
  });
  return { certPem, keyPem: key.privateKeyPem };
}

export interface CertificateProps {
  readonly authority: Ca;
  /** DNS names of the certificate. The first is also its common name. */
  readonly dnsNames: string[];
  readonly ipAddresses: string[];
  readonly validity: Duration;
  /** A deploy renews the certificate if it expires within this time. @default no early renewal */
  readonly renewal?: Duration;
}

/**
 * Issues a certificate by creating the resources `<name>-key`, `<name>-request` and `<name>-certificate` in `scope`.
 */
export function issueCertificate(
  scope: Construct,
  name: string,
  { authority: ca, dnsNames, ipAddresses, validity, renewal }: CertificateProps,
): IssuedCertificate {
  const key = new PrivateKey(scope, `${name}-key`, KEY_ALGORITHM);
  const request = new CertRequest(scope, `${name}-request`, {
    privateKeyPem: key.privateKeyPem,
    subject: [{ commonName: dnsNames[0] }],
    dnsNames,
    ipAddresses,
  });
  const certificate = new LocallySignedCert(scope, `${name}-certificate`, {
    certRequestPem: request.certRequestPem,
    caPrivateKeyPem: ca.keyPem,
    caCertPem: ca.certPem,
    // Allow both server and client authentication, because an agent uses one certificate for incoming and outgoing RPC.
    allowedUses: ["digital_signature", "server_auth", "client_auth"],
    validityPeriodHours: toWholeHours(validity),
    ...(renewal ? { earlyRenewalHours: toWholeHours(renewal) } : {}),
  });
  return { cert: certificate.certPem, key: key.privateKeyPem };
}

/** Rounds a duration up to whole hours, the unit of certificate validity in Terraform. */
function toWholeHours(duration: Duration): number {
  return Math.ceil(duration.hours);
}
