/** The restore guide's advice for an image that cannot be pulled, with a real Docker daemon and registries. */
import { execFileSync, spawnSync } from "node:child_process";
import { randomUUID } from "node:crypto";
import { buildPullImageCommand, wrapRemoteShellScript } from "../../../scripts/data/restore/node/shell";
import { RegistryClient } from "../../../scripts/systems/registry";
import { isRegistryUp } from "../../../lab/systems/registry";
import { waitFor } from "../../jobs/support/nomad-agent";
import { describeUnless } from "../../systems/terraform/support/terraform";
import { readCommands } from "../backup/support/off-site-guide";

const GUIDE = "docs/guides/restore.md";
const REGISTRY_IMAGE = "registry:3";

const run = (script: string, variables: NodeJS.ProcessEnv = {}): string =>
  execFileSync("sh", ["-ec", script], { env: { ...process.env, ...variables }, encoding: "utf8" }).trim();
const hasImage = (image: string): boolean => spawnSync("docker", ["image", "inspect", image]).status === 0;
const pullAsRestore = (image: string) =>
  spawnSync("sh", { input: wrapRemoteShellScript(buildPullImageCommand(image)), encoding: "utf8" });

describeUnless(
  hasImage(REGISTRY_IMAGE) ? undefined : `needs Docker and ${REGISTRY_IMAGE}`,
  "a container image that a restore needs",
  () => {
    const name = `gvfx-test-${randomUUID()}`;
    const containers: string[] = [];
    const removeImages = () => run(`docker images -q '127.0.0.1:*/${name}' | sort -u | xargs -r docker rmi --force`);
    afterAll(() => {
      spawnSync("docker", ["rm", "--force", "--volumes", ...containers]);
      removeImages();
    });

    async function startRegistry(): Promise<string> {
      containers.push(run(`docker run --detach --publish 127.0.0.1::5000 ${REGISTRY_IMAGE}`));
      const host = run(`docker port ${containers.at(-1)} 5000`);
      await waitFor("the registry", () => isRegistryUp(host, {}));
      return host;
    }
    const resolve = async (host: string) => `${host}/${name}@${await new RegistryClient(host).digest(name, "1")}`;
    const readLayers = (image: string) => run(`docker image inspect --format '{{.RootFS.Layers}}' ${image}`);

    test("is found by digest after it is copied to another registry as the guide says, but not after docker save and load", async () => {
      const [lost, other] = [await startRegistry(), await startRegistry()];
      const tagged = `${lost}/${name}:1`;
      run(`tar -c package.json | docker import --change 'LABEL test=${name}' - ${tagged}; docker push ${tagged}`);
      const pinned = await resolve(lost);
      const layers = readLayers(pinned);
      run(`docker kill ${containers[0]}`);

      const variables = { IMAGE: pinned, COPY: `${other}/${name}`, TAG: "1" };
      run(readCommands(GUIDE, "Copy it to another registry").split("docker run")[0], variables);
      const archive = execFileSync("docker", ["save", pinned]);
      removeImages();
      const loaded = execFileSync("docker", ["load"], { input: archive, encoding: "utf8" });
      const isFound = hasImage(pinned);
      run(`docker rmi ${loaded.trim().split(" ").at(-1)}`);
      expect(isFound).toBe(false);
      expect(pullAsRestore(pinned)).toMatchObject({
        status: 1,
        stderr: expect.stringContaining(`Fix: ${GUIDE}#an-image-cannot-be-pulled`),
      });

      const copy = await resolve(other);
      expect([hasImage(copy), pullAsRestore(copy).status, readLayers(copy)]).toEqual([false, 0, layers]);
    }, 120_000);
  },
);
