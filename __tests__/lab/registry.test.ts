import { chmodSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { APP_IMAGE_ROLES, IMAGE_ROLES, parseImageLock } from "../../contracts/images";
import { serviceJobs } from "../../constructs/jobs/service";
import { loadEnvironment } from "../../environments/load";
import { LabDockerClient } from "../../lab/systems/docker";
import { LabRegistry } from "../../lab/commands/registry";
import { withServices } from "../jobs/support/service-examples";

const base = loadEnvironment("lab");
const folder = mkdtempSync(join(tmpdir(), "gvfx-registry-"));
const calls = join(folder, "calls");
const digest = (n: number) => `sha256:${String(n).repeat(64)}`;

/** A double of the Docker CLI that records its calls and responds like a real engine. */
const program = join(folder, "docker");
writeFileSync(
  program,
  `#!/bin/sh
echo "$*" >>${calls}
case "$*" in
  *"image inspect"*missing*) echo "No such image" >&2; exit 1 ;;
  *"image inspect"*) echo "sha256:\${IMAGE_ID:-aaaaaaaaaaaa}bbbb" ;;
  push*)
    if rm ${folder}/reset 2>/dev/null; then echo "read: connection reset by peer" >&2; exit 1; fi
    echo "latest: digest: ${digest(1)} size: 1" ;;
  pull*missing*) exit 1 ;;
esac
`,
);
chmodSync(program, 0o755);

let server: Server;
let lab = base.lab!;
/** Whether the registry still has what was pushed. */
let kept = true;

beforeAll(async () => {
  server = createServer(
    (request, response) => void response.writeHead(kept || request.url === "/v2/" ? 200 : 404).end(),
  ).listen(0, "127.0.0.1");
  await new Promise((done) => server.once("listening", done));
  lab = {
    ...lab,
    published: [
      { machine: "registry", port: 5000, on: (server.address() as AddressInfo).port },
    ] as unknown as typeof lab.published,
  };
});
afterAll(() => {
  server.close();
  rmSync(folder, { recursive: true });
});
beforeEach(() => writeFileSync(calls, ""));

const environment = { ...base, images: { ...base.images, lockFile: join(folder, "images.lock.json") } };
const requested = (what: string) =>
  readFileSync(calls, "utf8")
    .split("\n")
    .filter((line) => line.includes(what));
const registry = (sources = lab.sources, variables: Record<string, string> = {}) =>
  new LabRegistry(environment, lab, sources, new LabDockerClient([program], { ...process.env, ...variables }));

test("a pushed image is pinned by the registry's digest, and both nodes pull it by that digest", async () => {
  expect(await registry().distribute(() => undefined)).toBe(`${IMAGE_ROLES.length} of ${IMAGE_ROLES.length} pushed`);
  const lock = parseImageLock(JSON.parse(readFileSync(environment.images.lockFile, "utf8")));
  expect(new Set(Object.values(lock).map((image) => image?.digest))).toEqual(new Set([digest(1)]));
  for (const node of ["gvfx-lab-server-1", "gvfx-lab-server-2"])
    expect(requested(`exec ${node} docker pull`)).toHaveLength(IMAGE_ROLES.length);
  expect(requested("push 127.0.0.1:")).toHaveLength(IMAGE_ROLES.length);
});

test("an image is pushed again only if the registry lost it or it was rebuilt", async () => {
  expect(await registry().distribute(() => undefined)).toMatch(/^0 of/);
  kept = false;
  expect(await registry().distribute(() => undefined)).toMatch(new RegExp(`^${IMAGE_ROLES.length} of`));
  kept = true;
  expect(await registry(lab.sources, { IMAGE_ID: "cccccccccccc" }).distribute(() => undefined)).toMatch(
    new RegExp(`^${IMAGE_ROLES.length} of`),
  );
});

test("pushing fails with the name and build command of an image that was never built, and the image lock file is unchanged", async () => {
  const before = readFileSync(environment.images.lockFile, "utf8");
  await expect(
    registry({ ...lab.sources, backend: "gvfx-lab/missing:lab" }).distribute(() => undefined),
  ).rejects.toThrow(/ gvfx-lab\/missing:lab \(backend\) .*: node lab\/commands\/images\.mjs$/);
  expect(readFileSync(environment.images.lockFile, "utf8")).toBe(before);
});

test("missing official images are listed all at once, with how to obtain them", async () => {
  await expect(
    registry({ ...lab.sources, postgres: "postgres:missing", haproxy: "haproxy:missing" }).pullMissingImages(
      () => undefined,
    ),
  ).rejects.toThrow(/^2 .*: postgres:missing, haproxy:missing\n.*docker load/);
});

test("the lab registry refuses an environment without images.lockFile, because a push would overwrite the committed image lock file", () => {
  expect(() => new LabRegistry({ ...base, images: { ...base.images, lockFile: undefined } }, lab)).toThrow(
    /images\.lockFile/,
  );
});

test("an image push is retried when its connection to the registry is reset", async () => {
  writeFileSync(join(folder, "reset"), "");
  await registry().publish(() => undefined);
  expect(requested("push 127.0.0.1:")).toHaveLength(IMAGE_ROLES.length - APP_IMAGE_ROLES.length + 1);
  expect(requested("push 127.0.0.1:").join()).not.toContain("tv-goldviewfx");
}, 20_000);

test("a service's image is copied from the local daemon, and its job runs the copy", async () => {
  const env = { ...environment, services: withServices({ redis: { image: "redis:8" } }).services };
  const own = new LabRegistry(env, lab, lab.sources, new LabDockerClient([program]));
  await own.distribute(() => undefined);
  const copy = `${env.images.registry.host}/svc-redis@${digest(1)}`;
  expect(requested("tag redis:8 127.0.0.1:")).toHaveLength(1);
  expect(requested(`docker pull --quiet ${copy}`)).toHaveLength(2);
  expect(serviceJobs(env, own.lock())[0].group.tasks[0].image).toBe(copy);
});
