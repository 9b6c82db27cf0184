/** Tests HTTPS_PROXY against a proxy double on loopback that forwards every tunnel to one local server. */
import { createServer } from "node:http";
import { connect, type AddressInfo } from "node:net";
import type { Duplex } from "node:stream";
import { Duration } from "../../contracts/units";
import { request } from "../../scripts/systems/http";
import { findProxy, buildNoProxyEnv } from "../../scripts/systems/proxy";
import { makeCertificates } from "../health/doctor/doubles/certificates";
import { startDouble, type Double } from "../health/doctor/doubles/server";

test.each([
  ["https://api.test", "", true],
  ["http://api.test", "", false],
  ["https://100.100.1.1:4646", "", false],
  ["https://node.tail1.ts.net", "", false],
  ["https://127.0.0.1:8501", "", false],
  ["https://[::1]", "", false],
  ["https://api.test", "*", false],
  ["https://a.api.test", "other.test, API.test", false],
  ["https://myapi.test", "api.test", true],
  ["https://api.test", ".api.test", true],
  ["https://a.api.test", "*.api.test", false],
  ["https://api.test", "api.test:443", false],
  ["https://api.test:8443", "api.test:443", true],
  ["https://192.0.2.7", "192.0.2.0/24", false],
  ["https://192.0.3.7", "192.0.2.0/24,192.0.3.0/99", true],
])("a request to %s with no_proxy=%s goes through the proxy = %s", (url, no_proxy, proxied) => {
  expect(findProxy(new URL(url), { https_proxy: "proxy.test:3128", no_proxy })?.href).toBe(
    proxied ? "http://proxy.test:3128/" : undefined,
  );
});

test("a SOCKS proxy is refused without showing its password", () => {
  expect(() => findProxy(new URL("https://api.test"), { HTTPS_PROXY: "socks5://u:hunter2@proxy.test" })).toThrow(
    expect.objectContaining({ id: "invalid-proxy", message: expect.not.stringContaining("hunter2") }),
  );
});

test("with a proxy set, Terraform's NO_PROXY contains the tailnet range as well as the operator's own entries", () => {
  expect(buildNoProxyEnv({})).toEqual({});
  expect(buildNoProxyEnv({ HTTPS_PROXY: "proxy.test", no_proxy: "a.test" }).NO_PROXY).toMatch(
    /^a\.test,100\.64\.0\.0\/10,/,
  );
});

describe("a request", () => {
  const { ca, cert, key } = makeCertificates();
  const saved = process.env.HTTPS_PROXY;
  const sockets: Duplex[] = [];
  const tunnels: string[] = [];
  let origin: Double;
  const proxy = createServer().on("connect", ({ url, headers }, client) => {
    sockets.push(client.on("error", () => undefined));
    tunnels.push(`${url} ${headers["proxy-authorization"]}`);
    if (url === "denied.test:443") return void client.end("HTTP/1.1 403 Forbidden\r\n\r\n");
    if (url === "silent.test:443") return;
    client.write("HTTP/1.1 200 OK\r\n\r\n");
    client.pipe(connect(origin.port, "127.0.0.1").on("error", () => undefined)).pipe(client);
  });
  beforeAll(async () => {
    origin = await startDouble(() => ({ body: "hello" }), { cert, key });
    await new Promise<void>((done) => proxy.listen(0, "127.0.0.1", done));
    process.env.HTTPS_PROXY = `http://u:p@127.0.0.1:${(proxy.address() as AddressInfo).port}`;
  });
  afterAll(async () => {
    if (saved === undefined) delete process.env.HTTPS_PROXY;
    else process.env.HTTPS_PROXY = saved;
    for (const socket of sockets) socket.destroy();
    proxy.close();
    await origin.close();
  });

  test("is tunneled through HTTPS_PROXY with CONNECT, and the proxy's credentials are not sent to the target server", async () => {
    expect((await request("https://consul.test/v1", { ca })).text).toBe("hello");
    expect(tunnels).toEqual(["consul.test:443 Basic dTpw"]);
    expect(origin.requests[0].headers).not.toHaveProperty("proxy-authorization");
  });

  test.each([
    ["other.test", "untrusted", Duration.seconds(5)],
    ["denied.test", "refused", Duration.seconds(5)],
    ["silent.test", "timeout", Duration.ms(100)],
  ])("through the proxy to %s fails with the reason '%s'", async (host, reason, connectTimeout) => {
    await expect(request(`https://${host}`, { ca, connectTimeout })).rejects.toMatchObject({
      reason,
      maybeReceived: false,
    });
  });
});
