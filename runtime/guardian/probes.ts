/** Health checks for individual HTTP and Postgres endpoints. */
import { connect } from "node:net";
import { sendHttpRequest } from "../shared/http";

/**
 * Postgres's SSLRequest message, to which a server responds with one byte before authentication. A TCP check is not
 * enough, because a frozen server still accepts connections.
 */
const SSL_REQUEST = Buffer.from("0000000804d2162f", "hex");

/**
 * Checks the health of an http, https or postgres URL.
 * @throws If the endpoint is unhealthy.
 */
export async function checkEndpoint(url: string, timeoutMs: number): Promise<void> {
  if (url.startsWith("postgres:")) return checkPostgres(new URL(url), timeoutMs);
  // Skip TLS verification, because Nomad and Vault have private CAs. No credential is sent, and only the status is
  // read.
  const { status } = await sendHttpRequest(url, { timeoutMs, verifyTls: false });
  if (status >= 500) throw new Error(`status ${status}`);
}

function checkPostgres({ hostname, port }: URL, timeoutMs: number): Promise<void> {
  return new Promise((resolve, reject) => {
    const socket = connect(Number(port), hostname, () => socket.write(SSL_REQUEST));
    const finish = (error: Error | undefined) => {
      clearTimeout(timer);
      if (error) reject(error);
      else resolve();
      socket.destroy();
    };
    const timer = setTimeout(() => finish(new Error(`no response within ${timeoutMs} ms`)), timeoutMs);
    socket.on("data", () => finish(undefined));
    socket.on("error", finish);
    socket.on("close", () => finish(new Error("the connection was closed")));
  });
}
