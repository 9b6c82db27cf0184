/** Extra steps of `gvfx lab up` when it runs the real Convex backend (GVFX_LAB_CONVEX) instead of a test double. */
import type { Environment } from "../../environments/schema";
import { connect } from "../../scripts/systems/connect";
import { createConvexAccess } from "../../scripts/systems/convex/access";
import { createConvexCli } from "../../scripts/systems/convex/cli";
import { ConvexInstance } from "../../scripts/systems/convex/instance";
import { DockerClient } from "../../scripts/systems/docker";
import { run } from "../../scripts/systems/run";
import type { CutoverSide } from "../../scripts/systems/sides";

/** Builds the legacy host's image with the Convex backend from `convexImage`, which Docker must already have. */
export async function buildLegacyHostImageWithConvex(
  convexImage: string,
  onLine: (line: string) => void,
): Promise<void> {
  // The Dockerfile does not use CONVEX_IMAGE_ID. Passing it forces a rebuild when the tag points to a new image.
  const id = (await new DockerClient().text(["image", "inspect", "--format", "{{.Id}}", convexImage])).trim();
  const buildArgs = ["--build-arg", `CONVEX_IMAGE=${convexImage}`, "--build-arg", `CONVEX_IMAGE_ID=${id}`];
  await run(process.execPath, ["lab/commands/images.mjs", ...buildArgs, "legacy"], {
    onLine,
    log: ".gvfx/lab/logs/legacy-image.log",
  });
}

/** Deploys the Convex functions and schema from a checkout of the app to the legacy or the Nomad Convex instance. */
export async function deployConvexFunctions(
  env: Environment,
  side: CutoverSide,
  checkout: string,
  onLine: (line: string) => void,
): Promise<void> {
  const access = createConvexAccess(connect(env, {}), side);
  // Query Convex before running the Convex CLI. The query waits for Convex to start, and gives a clear error if the
  // admin key is rejected.
  await new ConvexInstance(access).tables();
  await createConvexCli(access, { variables: process.env, onLine }).deploy(checkout);
}
