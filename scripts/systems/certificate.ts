/** Reads a server's TLS certificate. */
import { X509Certificate } from "node:crypto";
import tls from "node:tls";
import { Duration } from "../../contracts/units";
import { Unreachable } from "./http";

const CONNECT_TIMEOUT = Duration.seconds(3);

/** Returns the valid certificates in a PEM bundle. */
export function parseCertificates(pem: string): X509Certificate[] {
  return (pem.match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g) ?? []).flatMap((block) => {
    try {
      return [new X509Certificate(block)];
    } catch {
      return [];
    }
  });
}

export interface ServerCertificate {
  readonly expiry: Date;
  /** Whether none of the given CAs signed it. Renewing certificates does not fix that, whatever its expiry. */
  readonly foreign: boolean;
}

/**
 * Reads a server's certificate. Skips TLS verification so that expired certificates can be read; no data is sent.
 * @param ca PEM of the CAs that may have signed it. If omitted, no certificate is foreign
 * @throws Unreachable
 */
export function readServerCertificate(url: string, ca?: string): Promise<ServerCertificate> {
  const { hostname: host, port } = new URL(url);
  return new Promise((resolve, reject) => {
    const socket = tls.connect({ host, port: Number(port || 443), rejectUnauthorized: false });
    const end = (work: () => void): void => {
      socket.destroy();
      work();
    };
    socket.setTimeout(CONNECT_TIMEOUT.milliseconds, () =>
      end(() => reject(new Unreachable("timeout", `${host} did not answer within ${CONNECT_TIMEOUT}`))),
    );
    socket.once("error", (error) => end(() => reject(new Unreachable("other", `${host}: ${error.message}`))));
    socket.once("secureConnect", () => {
      const certificate = new X509Certificate(socket.getPeerCertificate().raw);
      const cas = parseCertificates(ca ?? "");
      const foreign = cas.length > 0 && !cas.some(({ publicKey }) => certificate.verify(publicKey));
      end(() => resolve({ expiry: new Date(certificate.validTo), foreign }));
    });
  });
}
