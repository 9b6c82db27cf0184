/** `gvfx images` over doubles of the engine and of a registry. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { ImageLock } from "../../../contracts/images";
import type { Environment } from "../../../environments/schema";
import { INPUTS_LABEL } from "../../../images/inputs.cjs";
import { imagesCommand, type ImagesCommandDependencies } from "../../../scripts/deploy/images/command";
import { parseImageLocation } from "../../../scripts/deploy/images/reference";
import { deriveImageTagFromCommit } from "../../../scripts/deploy/images/revision";
import { pinMissingImages } from "../../../scripts/deploy/first-deploy/pin-images";
import { parseCommitFromImageSource } from "../../../scripts/systems/app/release-history";
import { parsed } from "../../command/support/parsed";
import { problem } from "../../command/support/problem";
import { expectTranscript, type Said } from "../../command/support/transcript";
import { environment, pinned } from "../../jobs/support/example-environment";
import { SERVICES, withServices } from "../../jobs/support/service-examples";

const COMMIT = "1a2b3c4d5e6f7a8b9c0d1a2b3c4d5e6f7a8b9c0d";
const digestOf = (n: number) => `sha256:${String(n).repeat(64)}`;
const BACKEND = "registry.example.com/tv-goldviewfx-backend";

/** A double of the engine and of every registry: images by reference, digests by repository and tag. */
class Fixture {
  readonly local = new Map<string, { digest: string; pushedTo: Set<string> }>();
  readonly remote = new Map<string, string>();
  /** The label of the inputs, by the digest of an image in a registry. */
  readonly inputs = new Map<string, string>();
  readonly calls: string[] = [];
  readonly pauses: number[] = [];
  /** Errors with which the next pushes fail, in order. */
  readonly broken: string[] = [];
  /** Digest that the registry stores instead of the pushed one. */
  keeps: string | undefined;

  /** Platform of the engine's images. `platforms` lists those in the registries. */
  platform = "linux/amd64";
  platforms = new Map([
    ["linux/arm64", digestOf(6)],
    ["linux/amd64", digestOf(4)],
  ]);

  engine = {
    call: async (args: readonly string[]) => {
      this.calls.push(args.slice(0, 3).join(" "));
      const answer = (status: number, output = "", stderr = "") => ({ status, output, stderr });
      if (args[3]?.includes(".Architecture")) return answer(0, this.platform);
      if (args[0] === "images") {
        const found = [...this.local.keys()].filter((name) => name.startsWith(args[3].replace("*", "")));
        return answer(0, found.map((name) => `${name.split(":").at(-1)}\n`).join(""));
      }
      if (args[0] === "image") {
        const image = this.local.get(args.at(-1)!);
        return image
          ? answer(0, JSON.stringify([...image.pushedTo].map((repository) => `${repository}@${image.digest}`)))
          : answer(1, "", "No such image");
      }
      if (args[0] === "tag") {
        const image = this.local.get(args[1]);
        if (!image) return answer(1, "", `No such image: ${args[1]}`);
        this.local.set(args[2], image);
        return answer(0);
      }
      if (args[0] === "pull") {
        this.local.set(args[1], { digest: digestOf(7), pushedTo: new Set() });
        return answer(0);
      }
      const why = this.broken.shift();
      if (why) return answer(1, "", why);
      const reference = args[1];
      const at = reference.lastIndexOf(":");
      const image = this.local.get(reference)!;
      image.pushedTo.add(reference.slice(0, at));
      const { host, repository } = parseImageLocation(reference.slice(0, at));
      this.remote.set(`${host}/${repository}:${reference.slice(at + 1)}`, this.keeps ?? image.digest);
      return answer(0, `${reference.slice(at + 1)}: digest: ${image.digest} size: 1`);
    },
  };

  /** Whether the registries are reachable. */
  reached = true;

  registry = (_env: unknown, host: string) => ({
    platforms: async () => this.platforms,
    imageLabels: async (_repository: string, digest: string) => ({ [INPUTS_LABEL]: this.inputs.get(digest) }),
    digest: async (repository: string, reference: string) => {
      if (!this.reached) throw new Error(`${host}: getaddrinfo ENOTFOUND ${host}`);
      return this.remote.get(`${host}/${repository}:${reference}`);
    },
  });
}

let fixture: Fixture;
let folder: string;
let lockFile: string;
beforeEach(() => {
  fixture = new Fixture();
  folder = mkdtempSync(join(tmpdir(), "gvfx-images-"));
  lockFile = join(folder, "images.lock.json");
});
afterEach(() => rmSync(folder, { recursive: true }));

const lock = (): ImageLock => JSON.parse(readFileSync(lockFile, "utf8")) as ImageLock;

async function images(
  args: readonly string[],
  { env = environment, ...io }: ImagesCommandDependencies & { readonly env?: Environment } = {},
): Promise<Said> {
  const [written, errorOutput]: string[][] = [[], []];
  const command = imagesCommand(() => ({ ...env, images: { ...env.images, lockFile } }), {
    variables: {},
    write: (text) => written.push(text),
    logError: (text) => errorOutput.push(text),
    engine: fixture.engine,
    registry: fixture.registry,
    build: async (of) => {
      for (const name of of[of.indexOf("--only") + 1].split(","))
        fixture.local.set(`tv-goldviewfx-${name}:${COMMIT}`, {
          digest: digestOf(name.length % 9),
          pushedTo: new Set(),
        });
    },
    tagOf: () => COMMIT,
    wait: async (ms) => void fixture.pauses.push(ms),
    ...io,
  });
  await parsed(command, args, (text) => void errorOutput.push(text));
  const status = process.exitCode;
  process.exitCode = undefined;
  return { written: written.join("\n"), errorOutput: errorOutput.join("\n"), status };
}
const expectSaid = (name: string, args: readonly string[], said: Said, scene?: string): void =>
  expectTranscript(`images ${name}`, args, said, [[folder, "‹folder›"]], scene);
const pushes = async (scene: string, args: readonly string[] = ["--source", "/app"]): Promise<void> =>
  expectSaid("push", args, await images(["push", ...args]), scene);

const built = () => images(["build", "--source", "/app"]);

test("builds and pushes the three images under the commit's tag, and pins the registry's digests", async () => {
  const args = ["--source", "/app"];
  expectSaid("build", args, await built());
  expectSaid("push", args, await images(["push", ...args]));
  expect(lock().backend).toEqual({ digest: fixture.local.get(`${BACKEND}:${COMMIT}`)!.digest, source: COMMIT });
  expect([lock().frontend.source, lock().rlService.source, lock().postgres.digest]).toEqual([COMMIT, COMMIT, null]);
  // A second run pushes nothing and changes nothing.
  const sent = () => fixture.calls.filter((call) => call.startsWith("push")).length;
  expect(sent()).toBe(3);
  await pushes("there already");
  expect(sent()).toBe(3);
});

test.each([
  ["the same inputs keep", "a", "a", 1],
  ["other inputs replace", "a", "b", 2],
  ["unknown inputs replace", undefined, undefined, 2],
])(
  "when a new commit's image is pushed, its build inputs decide the pin (%s the pinned digest), and the lock file names the new commit",
  async (_, before, after, pinned) => {
    const next = "f".repeat(40);
    for (const [n, tag, inputs] of [
      [1, COMMIT, before],
      [2, next, after],
    ] as const) {
      fixture.local.set(`${BACKEND}:${tag}`, { digest: digestOf(n), pushedTo: new Set() });
      if (inputs) fixture.inputs.set(digestOf(n), inputs);
      await images(["push", "--source", "/app", "--only", "backend"], { tagOf: () => tag });
    }
    expect([lock().backend.digest, parseCommitFromImageSource(lock().backend.source)]).toEqual([
      digestOf(pinned),
      next,
    ]);
    // `release --image-tag` needs every image under the commit's tag.
    expect(fixture.remote.get(`${BACKEND}:${next}`)).toBe(digestOf(2));
  },
);

test("push --allow-dirty pushes the newest image already built from the checkout, instead of expecting a tag with the current time", async () => {
  const tag = (second: number) => `${COMMIT}-dirty-2026030405060${second}`;
  for (const n of [2, 1]) fixture.local.set(`${BACKEND}:${tag(n)}`, { digest: digestOf(n), pushedTo: new Set() });
  await images(["push", "--source", "/app", "--allow-dirty", "--only", "backend"], { tagOf: () => tag(9) });
  expect(lock().backend).toEqual({ digest: digestOf(2), source: tag(2) });
});

test("images build passes the environment's trading pairs to the build script, and builds only the requested images", async () => {
  let given: readonly string[] = [];
  const args = ["--source", "/app", "--only", "frontend", "--build-arg", "NODE_IMAGE=node:22"];
  const said = await images(["build", ...args], { build: async (of) => void (given = of) });
  expectSaid("build", args, said, "not in the engine afterwards");
  expect(given).toEqual([
    "--source",
    "/app",
    "--tag",
    COMMIT,
    "--only",
    "frontend",
    "--catalog",
    JSON.stringify({ gold: environment.markets.gold, crypto: environment.markets.crypto }),
    "--api-base-url",
    "http://gvfx-api.service.consul:8787",
    "--platform",
    "linux/amd64",
    "--build-arg",
    "NODE_IMAGE=node:22",
  ]);
});

test("push never overwrites a registry tag that points to a different image, and then pins nothing", async () => {
  await built();
  fixture.remote.set(`${BACKEND}:${COMMIT}`, digestOf(5)).set(`${BACKEND}:gvfx-${COMMIT}`, digestOf(6));
  await pushes("another image there");
  expect(() => lock()).toThrow(/ENOENT/);
});

test("an interrupted push is retried after a delay; a refused one is not", async () => {
  await built();
  fixture.broken.push("unexpected EOF", "received unexpected HTTP status: 502");
  await images(["push", "--source", "/app", "--only", "backend"]);
  expect([fixture.pauses, lock().backend.source]).toEqual([[2_000, 4_000], COMMIT]);

  fixture.broken.push("denied: requested access to the resource is denied");
  await pushes("denied", ["--source", "/app", "--only", "frontend"]);
  fixture.broken.push("EOF", "EOF", "EOF", "EOF");
  await pushes("breaks off each time", ["--source", "/app", "--only", "frontend"]);
  expect(fixture.pauses).toHaveLength(5);
});

test("nothing is pinned when the registry's image differs from the pushed one", async () => {
  await built();
  fixture.keeps = digestOf(9);
  await pushes("another image afterwards", ["--source", "/app", "--only", "backend"]);
  expect(() => lock()).toThrow(/ENOENT/);
});

test("an image that was not built is not pushed", () => pushes("not built"));

test("images resolve pins the current digest of each given tag, and pins none if any tag cannot be resolved", async () => {
  fixture.remote.set("docker.io/library/postgres:17-bookworm", digestOf(1));
  fixture.remote.set("docker.io/pgsty/silo:RELEASE.1", digestOf(2));
  const args = ["postgres=17-bookworm", "minio=RELEASE.1"];
  expectSaid("resolve", args, await images(["resolve", ...args]));
  expect([lock().postgres, lock().minio]).toEqual([
    { digest: digestOf(1), source: "17-bookworm" },
    { digest: digestOf(2), source: "RELEASE.1" },
  ]);
  for (const [scene, ...refused] of [
    ["tags that are not there", "postgres=17-bookworm", "haproxy=lts", "convex=none"],
    ["no such role", "postgers=17"],
    ["no tag", "postgres"],
  ])
    expectSaid("resolve", refused, await images(["resolve", ...refused]), scene);
  fixture.reached = false;
  expectSaid("resolve", ["haproxy=lts"], await images(["resolve", "haproxy=lts"]), "a registry that does not answer");
  expect(lock().haproxy.digest).toBeNull();
});

test("an arm64-only image is neither pushed, mirrored nor pinned for amd64 nodes", async () => {
  await built();
  fixture.platform = "linux/arm64";
  fixture.platforms.delete("linux/amd64");
  fixture.remote.set("docker.io/library/haproxy:lts", digestOf(1));
  for (const [name, ...args] of [
    ["push", "--source", "/app"],
    ["resolve", "haproxy=lts"],
    ["mirror", "--role", "backend", "--from", `theirs@${digestOf(1)}`],
  ])
    expectSaid(name, args, await images([name, ...args]), "another platform");
  expect(fixture.calls.filter((call) => call.startsWith("push"))).toEqual([]);
  // When the engine reports no platform, the registry's is used.
  fixture.platform = "/";
  await images(["push", "--source", "/app"]);
  expect(() => lock()).toThrow(/ENOENT/);
});

describe("images mirror", () => {
  const from = `postgres@${digestOf(3)}`;
  const mirrored = {
    ...environment,
    images: { ...environment.images, postgres: "registry.example.com/mirror/postgres" },
  };
  const run = (args: readonly string[], env = mirrored) => images(["mirror", ...args], { env });

  test("copies by digest to the environment's repository, and pins the copy", async () => {
    const args = ["--role", "postgres", "--from", from];
    expectSaid("mirror", args, await run(args));
    expect(fixture.calls).toEqual([
      `pull postgres@${digestOf(4)} --platform=linux/amd64`,
      `tag postgres@${digestOf(4)} registry.example.com/mirror/postgres:444444444444`,
      "image inspect --format",
      "image inspect --format",
      "push registry.example.com/mirror/postgres:444444444444",
    ]);
    expect(lock().postgres).toEqual({ digest: digestOf(7), source: `copy of ${from}` });
  });

  test("refuses a source given by tag instead of digest, and a source that is already the destination repository", async () => {
    const tag = ["--role", "postgres", "--from", "postgres:17"];
    expectSaid("mirror", tag, await run(tag), "from a tag");
    const itself = ["--role", "postgres", "--from", from];
    expectSaid("mirror", itself, await run(itself, environment), "onto itself");
    expect(fixture.calls).toEqual([]);
  });
});

describe("the image tag derived from a checkout", () => {
  const runCommand =
    (head: string | undefined, status = "") =>
    (_folder: string, [command]: readonly string[]) =>
      command === "rev-parse" ? head : status;
  const now = new Date("2026-03-04T05:06:07Z");

  test("is the commit hash for a clean checkout", () =>
    expect(deriveImageTagFromCommit("/app", { allowDirty: false, now, runCommand: runCommand(COMMIT) })).toBe(COMMIT));
  test("a checkout with changes is refused, and the first change is named", () =>
    expect(() =>
      deriveImageTagFromCommit("/app", { allowDirty: false, now, runCommand: runCommand(COMMIT, " M a.ts\n?? b.ts") }),
    ).toThrow(problem("uncommitted", { changes: [" M a.ts", "?? b.ts"] })));
  test("with uncommitted changes allowed, the tag is the commit hash plus -dirty and a timestamp", () =>
    expect(deriveImageTagFromCommit("/app", { allowDirty: true, now, runCommand: runCommand(COMMIT, " M a.ts") })).toBe(
      `${COMMIT}-dirty-20260304050607`,
    ));
  test("a folder without a commit is refused", () =>
    expect(() =>
      deriveImageTagFromCommit("/app", { allowDirty: true, now, runCommand: runCommand(undefined) }),
    ).toThrow(problem("no-checkout")));
});

test.each([
  ["postgres", "docker.io", "library/postgres"],
  ["docker.io/postgres", "docker.io", "library/postgres"],
  ["index.docker.io/minio/mc", "docker.io", "minio/mc"],
  ["minio/minio", "docker.io", "minio/minio"],
  ["ghcr.io/get-convex/convex-backend", "ghcr.io", "get-convex/convex-backend"],
  ["100.64.0.41:5000/backend", "100.64.0.41:5000", "backend"],
  ["localhost/a/b", "localhost", "a/b"],
])("the image %s resolves to the registry %s", (image, host, repository) =>
  expect(parseImageLocation(image)).toEqual({ host, repository }),
);

describe("the image of a service", () => {
  const withRedis = (image: string): Environment =>
    withServices({ redis: { image }, postgres: { image: "postgres:16" }, bot: SERVICES.bot });
  const env = withRedis("redis:8");
  beforeEach(() => {
    for (const [n, name] of ["redis:8", "redis:7", "postgres:16"].entries())
      fixture.remote.set(`docker.io/library/${name}`, digestOf(n + 1));
  });

  test.each([[[]], [["redis"]], [["svc-redis"]], [["redis=8"]]])("is pinned by resolve %j", async (args) => {
    expect((await images(["resolve", ...args], { env })).status ?? 0).toBe(0);
    expect(lock()["svc-redis"]).toEqual({ digest: digestOf(1), source: "redis:8" });
  });

  test("keeps its pin when its tag moves, until it is named", async () => {
    await images(["resolve"], { env });
    fixture.remote.set("docker.io/library/redis:8", digestOf(9));
    await images(["resolve"], { env });
    expect(lock()["svc-redis"]?.digest).toBe(digestOf(1));
    await images(["resolve", "redis"], { env });
    expect(lock()["svc-redis"]?.digest).toBe(digestOf(9));
  });

  test("does not replace the platform's image of the same name", async () => {
    await images(["resolve", "postgres"], { env });
    expect([lock().postgres.digest, lock()["svc-postgres"]?.digest]).toEqual([null, digestOf(3)]);
  });

  test.each([
    ["redis=7", "services.redis.image has the tag 8"],
    ["bot", "runs the app's backend image"],
  ])("resolve %s is refused", async (argument, reason) => {
    expect(await images(["resolve", argument], { env })).toMatchObject({
      status: 1,
      errorOutput: expect.stringContaining(reason),
    });
  });

  test("is pinned again by a deploy after its block names another tag", async () => {
    writeFileSync(lockFile, JSON.stringify(pinned));
    await images(["resolve"], { env });
    const changed = { ...withRedis("redis:7"), images: { ...env.images, lockFile } };
    expect(await pinMissingImages(changed, (host) => fixture.registry(changed, host))).toEqual([
      `redis:7 is ${digestOf(2)}`,
    ]);
    expect(lock()["svc-redis"]).toEqual({ digest: digestOf(2), source: "redis:7" });
  });

  test("can be mirrored into the repository that its block names", async () => {
    const own = withRedis("registry.example.com/redis:8");
    await images(["mirror", "--role", "redis", "--from", `redis@${digestOf(1)}`], { env: own });
    await images(["resolve"], { env: own });
    expect(lock()["svc-redis"]).toEqual({
      digest: digestOf(7),
      source: `registry.example.com/redis:8 copy of redis@${digestOf(1)}`,
    });
  });
});
