/** Reads a server's TLS certificate. */
import tls from "node:tls";
import { Duration } from "../../contracts/units";
import { Unreachable } from "./http";

const CONNECT_TIMEOUT = Duration.seconds(3);

/**
 * Returns the expiry time of a server's certificate. Skips verification so that expired certificates can be read; no
 * data is sent.
 * @throws Unreachable
 */
export function readCertificateExpiry(url: string): Promise<Date> {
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
      const { valid_to } = socket.getPeerCertificate();
      end(() => resolve(new Date(valid_to)));
    });
  });
}
