/** Pushes images with a real Docker engine to a real registry, and checks the registry's responses. */
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { INPUTS_LABEL } from "../../../images/inputs.cjs";
import { RegistryClient } from "../../../scripts/systems/registry";
import { imagesCommand } from "../../../scripts/deploy/images/command";
import { DockerClient } from "../../../scripts/systems/docker";
import type { ImageLock } from "../../../contracts/images";
import { problem } from "../../command/support/problem";
import { environment } from "../../jobs/support/example-environment";
import { describeWithEngine } from "../../lab/frontend/support/double-container";
import { waitUntil } from "../../support/wait";

const NAME = `gvfx-images-test-${process.pid}`;
const BUILT = "tv-goldviewfx-backend";

describeWithEngine("gvfx images against a registry", ["registry:3"], () => {
  const engine = new DockerClient();
  let folder: string;
  let host: string;

  beforeAll(async () => {
    folder = mkdtempSync(join(tmpdir(), "gvfx-images-"));
    await engine.text(["run", "--detach", "--name", NAME, "--publish", "127.0.0.1::5000", "registry:3"]);
    host = (await engine.text(["port", NAME, "5000"])).trim().split("\n")[0];
    const isReady = async () => (await fetch(`http://${host}/v2/`)).ok;
    await waitUntil(isReady, "the registry answers", { ms: 20_000, everyMs: 200, retryErrors: true });
  }, 120_000);
  afterAll(async () => {
    await engine.call(["rm", "--force", "--volumes", NAME]);
    for (const tag of ["one", "two", "three", "four", "five", "six"])
      await engine.call(["image", "rm", "--force", `${BUILT}:${tag}-${NAME}`, `${host}/backend:${tag}-${NAME}`]);
    rmSync(folder, { recursive: true, force: true });
  });

  const lock = () => (JSON.parse(readFileSync(join(folder, "lock.json"), "utf8")) as ImageLock).backend;
  /** Runs `gvfx images` for a tag. @param content the image's inputs */
  async function images(args: readonly string[], tag: string, content = tag): Promise<string> {
    const lines: string[] = [];
    const env = {
      ...environment,
      images: { ...environment.images, backend: `${host}/backend`, lockFile: join(folder, "lock.json") },
    };
    const build = () =>
      engine.text(["build", "--platform", "linux/amd64", "--tag", `${BUILT}:${tag}`, "-"], {
        input: `FROM scratch\nLABEL tag="${tag}" ${INPUTS_LABEL}="${content}"\n`,
      });
    await imagesCommand(() => env, {
      variables: {},
      write: (text) => lines.push(text),
      logError: (text) => lines.push(text),
      build,
      tagOf: () => tag,
    }).parseAsync([...args, "--source", ".", "--only", "backend"], { from: "user" });
    return lines.join("\n");
  }

  test("a built image is pushed, pinned by the registry's digest, and found by that digest", async () => {
    const tag = `one-${NAME}`;
    await images(["build"], tag);
    await images(["push"], tag);
    expect(lock().source).toBe(tag);
    const client = new RegistryClient(host);
    expect(await client.digest("backend", tag)).toBe(lock().digest);
    expect(await client.digest("backend", lock().digest!)).toBe(lock().digest);
    expect(await client.digest("backend", "another")).toBeUndefined();
    expect(await client.platforms("backend", tag)).toEqual(new Map([["linux/amd64", lock().digest]]));
    const before = lock();
    await images(["push"], tag);
    expect(lock()).toEqual(before);
  }, 120_000);

  test("a commit changes the pinned digest only if it changes the image's inputs", async () => {
    const digests: (string | null)[] = [];
    for (const [name, inputs] of Object.entries({ four: "same", five: "same", six: "changed" })) {
      await images(["build"], `${name}-${NAME}`, inputs);
      await images(["push"], `${name}-${NAME}`);
      digests.push(lock().digest);
    }
    expect(digests.map((digest) => digests.indexOf(digest))).toEqual([0, 0, 2]);
  }, 120_000);

  test("if the app's CI already pushed an image under the commit's tag, that tag is untouched and the new image is pinned under gvfx-<tag>", async () => {
    const tag = `three-${NAME}`;
    await images(["build"], tag, "built by CI");
    await engine.text(["push", `${host}/backend:${tag}`]);
    const client = new RegistryClient(host);
    const theirs = await client.digest("backend", tag);
    await images(["build"], tag);
    await images(["push"], tag);
    await engine.call(["image", "rm", `${host}/backend:gvfx-${tag}`]);
    expect(lock()).toEqual({ source: `gvfx-${tag}`, digest: await client.digest("backend", `gvfx-${tag}`) });
    expect(lock().digest).not.toBe(theirs);
    expect(await client.digest("backend", tag)).toBe(theirs);
  }, 120_000);

  test("pushing a different image under an existing tag is refused, and the registry keeps the original", async () => {
    const tag = `two-${NAME}`;
    await images(["build"], tag);
    await images(["push"], tag);
    const { digest } = lock();
    await images(["build"], tag, "changed since");
    await expect(images(["push"], tag)).rejects.toMatchObject({ cause: problem("tag-of-another-image", { tag }) });
    expect(await new RegistryClient(host).digest("backend", tag)).toBe(digest);
  }, 120_000);
});
