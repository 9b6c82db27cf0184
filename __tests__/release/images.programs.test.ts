/** Which images a release builds, with real Docker, Git and registry. Small Dockerfiles stand in for the platform's. */
import { cpSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { APP_IMAGE_ROLES } from "../../contracts/images";
import { listBuildArguments, localImageName, runImageBuild } from "../../scripts/deploy/images/build";
import { ReleaseImageBuilder } from "../../scripts/release/images";
import { parseCommitFromImageSource, type AppImages } from "../../scripts/systems/app/release-history";
import { connect } from "../../scripts/systems/connect";
import { LabDockerClient } from "../../lab/systems/docker";
import { problem } from "../command/support/problem";
import { environment } from "../jobs/support/example-environment";
import { describeWithEngine } from "../lab/frontend/support/double-container";
import { waitUntil } from "../support/wait";
import { AppRepository } from "./support/app-repository";
import { imagesOf } from "./support/platform-double";

let mockRoot: string;
jest.mock("../../scripts/command/invocation", () => ({
  ...jest.requireActual("../../scripts/command/invocation"),
  resolveSourceFile: (path: string) => `${mockRoot}/${path}`,
}));

const NAME = `gvfx-release-test-${process.pid}`;

describeWithEngine("the images of a release", ["registry:3"], () => {
  const engine = new LabDockerClient();
  let app: AppRepository;
  let env: typeof environment;
  let first: AppImages;
  const open = (serving: AppImages) => new ReleaseImageBuilder(connect(env, {}), app.git("rev-parse", "HEAD"), serving);
  const changed = (images: AppImages) => APP_IMAGE_ROLES.filter((role) => images[role].digest !== first[role].digest);
  async function build(serving: AppImages) {
    const built: string[] = [];
    const report = (line: string) => void built.push(...(/^tv-goldviewfx-(\S+):\S+ +built/.exec(line)?.slice(1) ?? []));
    return {
      built,
      images: await open(serving).build({ folder: app.folder, report, signal: new AbortController().signal }),
    };
  }

  beforeAll(async () => {
    await engine.text(["run", "--detach", "--name", NAME, "--publish", "127.0.0.1::5000", "registry:3"]);
    const [host] = await engine.lines(["port", NAME, "5000"]);
    await waitUntil(async () => (await fetch(`http://${host}/v2/`)).ok, "the registry answers", {
      ms: 20_000,
      everyMs: 200,
      retryErrors: true,
    });
    const repositories = Object.fromEntries(APP_IMAGE_ROLES.map((role) => [role, `${host}/${role.toLowerCase()}`]));
    env = { ...environment, images: { ...environment.images, ...repositories } };
    mockRoot = mkdtempSync(join(tmpdir(), "gvfx-images-"));
    cpSync("images", join(mockRoot, "images"), { recursive: true });
    for (const name of ["backend", "frontend", "rl-service"])
      writeFileSync(
        join(mockRoot, "images", name, "Dockerfile"),
        `FROM scratch\nLABEL ${NAME}=1\nCOPY ${name} /app\nARG REVISION\nLABEL org.opencontainers.image.revision=$REVISION\n`,
      );
    app = new AppRepository();
    app.commit("Start", { "bun.lock": "", "backend/package.json": "{}", "frontend/a": "", "rl-service/a": "" });
    first = (await build(imagesOf("a".repeat(40)))).images;
  }, 180_000);
  afterAll(async () => {
    await engine.call(["rm", "--force", "--volumes", NAME]);
    await engine.call(["image", "prune", "--all", "--force", "--filter", `label=${NAME}`]);
    for (const folder of [mockRoot, app.folder]) rmSync(folder, { recursive: true });
  });

  test("only the image whose inputs changed is built, a second build reuses it, and all three images record the new commit", async () => {
    const commit = app.commit("Change the backend", { "backend/a": "" });
    const { built, images } = await build(first);
    expect([built, changed(images)]).toEqual([["backend"], ["backend"]]);
    expect(Object.values(images).map(({ source }) => parseCommitFromImageSource(source))).toEqual([
      commit,
      commit,
      commit,
    ]);
    expect(await build(first)).toEqual({ built: [], images });
  }, 120_000);

  test("prebuilt images must exist and match the commit, and replace only the images whose inputs have changed", async () => {
    await expect(open(first).findPrebuilt(NAME)).rejects.toThrow(problem("image-not-pushed"));
    await runImageBuild(
      listBuildArguments(env, { folder: app.folder, tag: NAME, only: APP_IMAGE_ROLES }),
      () => undefined,
    );
    for (const role of APP_IMAGE_ROLES) {
      await engine.text(["tag", localImageName(role, NAME), `${env.images[role]}:${NAME}`]);
      await engine.text(["push", `${env.images[role]}:${NAME}`]);
    }
    expect(changed(await open(first).findPrebuilt(NAME))).toEqual(["backend"]);
    app.commit("Later");
    await expect(open(first).findPrebuilt(NAME)).rejects.toThrow(problem("image-of-another-commit"));
  }, 120_000);
});
