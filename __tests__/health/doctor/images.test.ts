/** Doctor's image checks, against a double of a third party's registry. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pinned } from "../../jobs/support/example-environment";
import { doubledEnvironment } from "./doubles/environment";
import { runCheck } from "./doubles/run-check";
import { startDouble, type Respond } from "./doubles/server";

async function check(respond: Respond, digest = pinned.haproxy.digest) {
  const files = mkdtempSync(join(tmpdir(), "gvfx-lock-"));
  const double = await startDouble((request) => (request.path === "/v2/" ? { body: {} } : respond(request)));
  try {
    writeFileSync(join(files, "images.lock.json"), JSON.stringify({ ...pinned, haproxy: { digest, source: "lts" } }));
    const env = doubledEnvironment({ files });
    const images = { ...env.images, haproxy: `${new URL(double.url).host}/haproxy` };
    const { verdict } = await runCheck({ ...env, images }, "images.haproxy", {
      registry: { username: "a", password: "b" },
    });
    // The password is for the environment's own registry.
    expect(double.requests.filter(({ headers }) => headers.authorization)).toEqual([]);
    return verdict;
  } finally {
    await double.close();
    rmSync(files, { recursive: true });
  }
}

const index =
  (...architectures: string[]): Respond =>
  () => ({
    body: {
      manifests: architectures.map((architecture) => ({ digest: "sha256:1", platform: { os: "linux", architecture } })),
    },
  });
const single =
  (architecture: string): Respond =>
  ({ path }) => {
    if (path.includes("/manifests/")) return { body: { config: { digest: "sha256:2" } } };
    return path === "/cdn" ? { body: { os: "linux", architecture } } : { status: 307, headers: { location: "/cdn" } };
  };
const removed: Respond = () => ({ status: 401, headers: { "www-authenticate": 'Basic realm="hub"' } });

test.each<[string, string, Respond]>([
  ["an index with amd64", "pass", index("arm64", "amd64")],
  ["an amd64 image behind a redirect", "pass", single("amd64")],
  ["an index without amd64", "fail", index("arm64")],
  ["an arm64 image", "fail", single("arm64")],
  ["a deleted digest", "fail", () => ({ status: 404 })],
  ["a removed repository", "fail", removed],
  ["a rate limit", "inconclusive", () => ({ status: 429 })],
])("checking %s in the registry gives the verdict %s", async (_, verdict, respond) =>
  expect(await check(respond)).toBe(verdict),
);

test("an image without a pinned digest passes only if the registry has an amd64 image under its configured tag", async () => {
  const tagged: Respond = (request) =>
    request.path.endsWith("/manifests/lts") ? index("amd64")(request) : { status: 404 };
  expect(await check(tagged, null)).toBe("pass");
  expect(await check(index("arm64"), null)).toBe("fail");
  expect(await check(() => ({ status: 404 }), null)).toBe("fail");
  expect(await check(removed, null)).toBe("fail");
});
