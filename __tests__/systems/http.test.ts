/** One HTTP request, against a server on loopback. */
import { createServer, type Server } from "node:http";
import { createServer as createTlsServer } from "node:https";
import type { AddressInfo } from "node:net";
import { gzipSync } from "node:zlib";
import { Duration } from "../../contracts/units";
import { request, requestHedged } from "../../scripts/systems/http";
import { makeCertificates } from "../health/doctor/doubles/certificates";

const PIECE = Buffer.alloc(2 ** 20, "a");
const PIECES = 17;

let server: Server;
const address = () => `http://127.0.0.1:${(server.address() as AddressInfo).port}`;

beforeAll(async () => {
  server = createServer(async (requested, response) => {
    if (requested.url === "/reset") return requested.socket.resetAndDestroy();
    if (requested.url === "/silent/key") return;
    if (requested.url === "/key") return response.end("value");
    if (requested.url?.startsWith("/gzip/")) {
      const packed = gzipSync(Buffer.alloc(parseInt(requested.url.slice("/gzip/".length)), "a"));
      response.setHeader("content-encoding", "gzip");
      return response.end(requested.url.endsWith("cut") ? packed.subarray(0, -4) : packed);
    }
    let received = 0;
    for await (const chunk of requested) received += (chunk as Buffer).length;
    if (requested.method === "POST") return response.end(String(received));
    response.writeHead(200);
    for (let sent = 0; sent < PIECES; sent++) {
      response.write(PIECE);
      await new Promise((done) => setTimeout(done, 20));
    }
    response.end();
  }).listen(0, "127.0.0.1");
  await new Promise((done) => server.once("listening", done));
});
afterAll(() => void server.close());

test("a buffered response over the size limit is an error; a streamed one has no size limit, and its timeout applies per chunk", async () => {
  await expect(request(address())).rejects.toMatchObject({ reason: "too-large" });
  let size = 0;
  const onData = (piece: Buffer) => void (size += piece.length);
  const { text } = await request(address(), { onData, responseTimeout: Duration.ms(200) });
  expect([size, text]).toEqual([PIECES * PIECE.length, ""]);
});

test("a compressed response is unpacked, and is an error if it is truncated or unpacks beyond the size limit", async () => {
  const read = (size: string) => request(`${address()}/gzip/${size}`, { compress: true });
  expect((await read("3")).text).toBe("aaa");
  await expect(read("3-cut")).rejects.toMatchObject({ name: "Unreachable", reason: "other" });
  await expect(read(`${PIECES * PIECE.length}`)).rejects.toMatchObject({ reason: "too-large" });
});

test("a binary request body is sent without being re-encoded as text", async () => {
  const body = new Uint8Array([0, 255, 128]);
  expect((await request(address(), { method: "POST", body })).text).toBe("3");
});

test("a connection reset is an error that says that the server may have received the request", async () => {
  await expect(request(`${address()}/reset`)).rejects.toMatchObject({ name: "Unreachable", maybeReceived: true });
});

test("a hedged read does not wait for a silent server, and fails with the first server's error when none answers", async () => {
  const patient = { responseTimeout: Duration.minutes(10) };
  expect((await requestHedged("Nomad", [`${address()}/silent`, address()], "/key", patient)).text).toBe("value");
  await expect(
    requestHedged("Nomad", [`${address()}/silent`, `${address()}/silent`], "/key", {
      responseTimeout: Duration.ms(50),
    }),
  ).rejects.toMatchObject({ name: "Unreachable", reason: "timeout" });
});

test("a connection is reused only with reuseConnections set, and only for a GET that trusts the same CA", async () => {
  const { ca, cert, key } = makeCertificates();
  const secure = createTlsServer({ cert, key }, ({ socket }, response) => response.end(`${socket.remotePort}`));
  await new Promise<void>((done) => secure.listen(0, "127.0.0.1", done));
  const url = `https://127.0.0.1:${(secure.address() as AddressInfo).port}`;
  const clientPort = async (options = {}) => (await request(url, { ca, reuseConnections: true, ...options })).text;
  try {
    const first = await clientPort();
    expect(await clientPort()).toBe(first);
    // A hedged read aborts its signal when it ends, which must not close the shared connection.
    await requestHedged("Nomad", [url], "/", { ca, reuseConnections: true });
    expect(await clientPort()).toBe(first);
    await expect(clientPort({ ca: undefined })).rejects.toMatchObject({ reason: "untrusted" });
    expect([await clientPort({ method: "POST" }), await clientPort({ reuseConnections: false })]).not.toContain(first);
  } finally {
    secure.close();
  }
});
