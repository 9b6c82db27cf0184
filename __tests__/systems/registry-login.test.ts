/** `docker login` credentials and redirects, against doubles of a registry and of a credential helper. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { readDockerLogin } from "../../scripts/systems/docker-config";
import { RegistryClient } from "../../scripts/systems/registry";
import { openRegistry } from "../../scripts/systems/registry-access";
import { makeCertificates } from "../health/doctor/doubles/certificates";
import { startDouble, type Double, type DoubleAnswer, type Respond } from "../health/doctor/doubles/server";
import { environment } from "../jobs/support/example-environment";

const folder = mkdtempSync(join(tmpdir(), "gvfx-docker-"));
const variables = { DOCKER_CONFIG: folder, PATH: `${folder}:${process.env.PATH}` };
const configure = (config: unknown) =>
  writeFileSync(join(folder, "config.json"), Buffer.isBuffer(config) ? config : JSON.stringify(config));
writeFileSync(
  join(folder, "docker-credential-double"),
  `#!/bin/sh
server=$(cat)
[ "$server" != none.test ] || { echo "credentials not found in native keychain"; exit 1; }
echo "{\\"Username\\":\\"helper\\",\\"Secret\\":\\"$server\\"}"`,
  { mode: 0o755 },
);
const doubles: Double[] = [];
const serve = async (respond: Respond, tls?: { cert: string; key: string }) =>
  doubles[doubles.push(await startDouble(respond, tls)) - 1];
afterAll(async () => {
  rmSync(folder, { recursive: true });
  await Promise.all(doubles.map((double) => double.close()));
});

const HUB = { auths: { "https://index.docker.io/v1/": { auth: "bWU6cHc=" } } };
test.each([
  [HUB, "docker.io", "me pw"],
  [Buffer.from(`\ufeff${JSON.stringify(HUB)}\r\n`, "utf16le"), "registry-1.docker.io", "me pw"],
  [HUB, "r.test", undefined],
  [Buffer.from(""), "r.test", undefined],
  [{ auths: { "r.test:5000": { auth: btoa("me:a:b") } } }, "r.test:5000", "me a:b"],
  [{ auths: { "r.test:5000": { auth: btoa("me:a:b") } } }, "r.test", undefined],
  [{ auths: { "r.test": { username: "me", password: "pw" } } }, "r.test", "me pw"],
  [{ auths: { "r.test": { auth: btoa("0:"), identitytoken: "t" } } }, "r.test", "<token> t"],
  [{ auths: { "r.test": {} }, credsStore: "double" }, "r.test", "helper r.test"],
  [{ credsStore: "double" }, "docker.io", "helper https://index.docker.io/v1/"],
  [{ credsStore: "double" }, "none.test", undefined],
  [{ credsStore: "absent", credHelpers: { "r.test": "double" } }, "r.test", "helper r.test"],
])(
  "Docker's config.json (case %#) yields the expected credentials, or none, for the registry $1",
  async (config, host, expected) => {
    configure(config);
    const login = await readDockerLogin(host, variables);
    expect(login && `${login.username} ${login.password}`).toBe(expected);
  },
);

test.each([
  [Buffer.from("{"), "invalid-docker-config"],
  [{ credsStore: "absent" }, "credential-helper-failed"],
])("an invalid Docker configuration or a missing credential helper is an error (%#)", async (config, id) => {
  configure(config);
  await expect(readDockerLogin("r.test", variables)).rejects.toMatchObject({ id });
});

test("`docker login` credentials are sent after a redirect within the registry, but never to another origin", async () => {
  const mirror: Double = await serve(({ path, headers }) => {
    if (path.startsWith("/token")) return { body: { token: "anonymous" } };
    const challenge = { "www-authenticate": `Bearer realm="${mirror.url}/token",scope="repository:m/app:pull"` };
    return headers.authorization === "Bearer anonymous" ? { body: {} } : { status: 401, headers: challenge };
  });
  const registry = await serve(({ path, headers }): DoubleAnswer => {
    if (path === "/v2/") return { status: 301, headers: { location: "/registry/v2/" } };
    if (headers.authorization !== "Basic bWU6cHc=") return { status: 401, headers: { "www-authenticate": "Basic" } };
    return { status: 307, headers: { location: path === "/moved" ? `${mirror.url}/v2/m/app` : "/moved" } };
  });
  const host = `127.0.0.1:${registry.port}`;
  configure({ auths: { [host]: { auth: "bWU6cHc=" } } });
  // The variables' login is for the environment's own registry.
  const client = openRegistry(environment, { registry: { username: "own", password: "own" } }, variables, host);
  expect(await client.checkPullAccess("app")).toBe("granted");
  expect(mirror.requests.map(({ path, headers }) => [path, headers.authorization])).toEqual([
    ["/v2/m/app", undefined],
    ["/token?scope=repository%3Am%2Fapp%3Apull", undefined],
    ["/v2/m/app", "Bearer anonymous"],
  ]);
  expect(await client.digest("app", "1")).toMatch(/^sha256:44136fa3/);
});

test("a Docker identity token is exchanged for a registry access token with a POST request", async () => {
  const registry: Double = await serve(({ method, body, headers }) => {
    if (method === "POST") return { body: { access_token: new URLSearchParams(body).get("refresh_token") } };
    const challenge = { "www-authenticate": `Bearer realm="${registry.url}/token"` };
    return headers.authorization === "Bearer t" ? {} : { status: 401, headers: challenge };
  });
  const client = new RegistryClient(`127.0.0.1:${registry.port}`, {}, { username: "<token>", password: "t" });
  expect(await client.checkPullAccess("app")).toBe("granted");
});

test("the registry client fails on a redirect loop, and does not follow a redirect from HTTPS to HTTP", async () => {
  const { ca, cert, key } = makeCertificates();
  const plain = await serve(() => ({ status: 302, headers: { location: "/v2/" } }));
  await expect(new RegistryClient(`127.0.0.1:${plain.port}`).state()).rejects.toMatchObject({ status: 302 });
  const secure = await serve(() => ({ status: 307, headers: { location: plain.url } }), { cert, key });
  plain.requests.length = 0;
  await expect(new RegistryClient(`127.0.0.1:${secure.port}`, { ca }).state()).rejects.toMatchObject({ status: 307 });
  expect(plain.requests).toEqual([]);
});
