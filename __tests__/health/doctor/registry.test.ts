/** Checks of the registry, against a double that supports both authentication schemes. */
import { appRepositories, checkImagePullAccess } from "../../../scripts/health/doctor/checks/registry";
import type { Environment } from "../../../environments/schema";
import { makeCertificates } from "./doubles/certificates";
import { doubledEnvironment, productionEnvironment } from "./doubles/environment";
import { runCheck } from "./doubles/run-check";
import { startDouble, type Double } from "./doubles/server";
import { registry, REGISTRY_USER, registryState, SECRETS, type RegistryState } from "./doubles/services";

const certificates = makeCertificates();
let state: RegistryState;
let secure: Double;
let plain: Double;
const host = (double: Double): string => new URL(double.url).host;
const open = (env: Environment): Environment => ({
  ...env,
  images: { ...env.images, registry: { ...env.images.registry, credentials: { delivery: "none" } } },
});
const CREDENTIALS = { registryCa: certificates.ca, registry: { username: REGISTRY_USER, password: SECRETS.registry } };
const check = (id: string, credentials: Parameters<typeof runCheck>[2] = CREDENTIALS) =>
  runCheck(doubledEnvironment({ registry: host(secure) }), `registry.${id}`, credentials);

beforeAll(async () => {
  secure = await startDouble((request) => registry(state, () => secure.url)(request), certificates);
  plain = await startDouble((request) => registry(state, () => plain.url)(request));
});
beforeEach(() => {
  state = registryState();
  secure.requests.length = 0;
});
afterAll(() => Promise.all([secure.close(), plain.close()]));

test.each(["bearer", "basic", "both"] as const)(
  "the image pull check passes against a registry whose authentication scheme is %s",
  async (scheme) => {
    state.scheme = scheme;
    expect(await check("answers")).toMatchObject({ verdict: "pass", detail: expect.stringContaining("TLS") });
    expect(await check("pull")).toMatchObject({
      verdict: "pass",
      detail: "tv-goldviewfx-backend, tv-goldviewfx-frontend, tv-goldviewfx-rl-service",
    });
  },
);

test("the image pull check requests a token with the pull scope for each repository", async () => {
  await check("pull");
  const scopes = secure.requests
    .filter(({ path }) => path.startsWith("/token?"))
    .map(({ path }) => new URL(path, "http://registry").searchParams.get("scope"));
  expect(scopes.sort()).toEqual([
    "repository:tv-goldviewfx-backend:pull",
    "repository:tv-goldviewfx-frontend:pull",
    "repository:tv-goldviewfx-rl-service:pull",
  ]);
});

test.each(["bearer", "basic"] as const)(
  "the image pull check fails with a wrong registry password (%s authentication)",
  async (scheme) => {
    state.scheme = scheme;
    expect(
      await check("pull", { ...CREDENTIALS, registry: { username: REGISTRY_USER, password: "wrong" } }),
    ).toMatchObject({ verdict: "fail", fix: expect.stringContaining("docker login") });
  },
);

test("without registry credentials, the image pull check sends no request and does not pass", async () => {
  expect(await check("pull", { registryCa: certificates.ca })).toMatchObject({
    verdict: "inconclusive",
    fix: expect.stringContaining("REGISTRY_USERNAME="),
  });
  expect(secure.requests).toEqual([]);
});

test("the image pull check is inconclusive if a repository has no images", async () => {
  state.repositories = ["tv-goldviewfx-backend"];
  expect(await check("pull")).toMatchObject({
    verdict: "inconclusive",
    detail: expect.stringContaining("tv-goldviewfx-frontend, tv-goldviewfx-rl-service"),
    fix: expect.stringContaining("images/README.md"),
  });
});

test("the registry password is not sent to a token service that uses plain HTTP, and the pull check is inconclusive", async () => {
  state.realm = `${plain.url}/token`;
  plain.requests.length = 0;
  expect(await check("pull")).toMatchObject({
    verdict: "inconclusive",
    detail: expect.stringContaining(host(plain)),
  });
  expect(plain.requests).toEqual([]);
});

test("a plain HTTP registry fails the check if it needs a password, and passes if the environment says that it needs none", async () => {
  const env = doubledEnvironment({ registry: host(plain) });
  expect(await runCheck(env, "registry.answers", CREDENTIALS)).toMatchObject({
    verdict: "fail",
    detail: expect.stringContaining("plain HTTP"),
  });
  state.open = true;
  expect(await runCheck(open(env), "registry.answers")).toMatchObject({
    verdict: "pass",
    detail: expect.stringContaining("plain HTTP"),
  });
  expect(await runCheck(open(env), "registry.pull")).toMatchObject({ verdict: "pass" });
});

test("the pull check fails if the environment says that the registry needs no credentials but the registry requires them", async () => {
  expect(
    await runCheck(open(doubledEnvironment({ registry: host(secure) })), "registry.pull", {
      registryCa: certificates.ca,
    }),
  ).toMatchObject({ verdict: "fail", fix: expect.stringContaining("images.registry.credentials") });
});

test("the registry checks are inconclusive if the local machine does not trust the registry's CA", async () => {
  expect(await check("answers", {})).toMatchObject({
    verdict: "inconclusive",
    fix: expect.stringContaining("export REGISTRY_CACERT="),
  });
  expect(await check("pull", { registry: CREDENTIALS.registry })).toMatchObject({
    verdict: "inconclusive",
    fix: expect.stringContaining("registry.answers"),
  });
});

test("the pull check covers only the app's repositories on the configured registry, and fails if one of them denies access", () => {
  const env = productionEnvironment();
  expect(appRepositories(env)).toEqual(["tv-goldviewfx-backend", "tv-goldviewfx-frontend", "tv-goldviewfx-rl-service"]);
  expect(appRepositories({ images: { ...env.images, backend: "ghcr.io/example/backend" } })).toHaveLength(2);
  expect(
    checkImagePullAccess("registry.example.com", false, [
      { repository: "a", verdict: "refused" },
      { repository: "b", verdict: "no-such-repository" },
    ]),
  ).toMatchObject({ verdict: "fail", detail: expect.stringMatching(/ a$/) });
});

test("the check of an app image that was never built fails, and does not look up the `latest` tag", async () => {
  const env = doubledEnvironment({ registry: host(secure) });
  expect(await runCheck(env, "images.backend", CREDENTIALS)).toMatchObject({
    verdict: "fail",
    fix: expect.stringContaining("images build"),
  });
  expect(secure.requests).toEqual([]);
});
