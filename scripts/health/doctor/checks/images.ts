/** Checks, from this machine, that each image is in its registry for the nodes' platform. */
import {
  imageRolesOf,
  nodePlatform,
  pinnedRepository,
  SILO,
  type ImageRole,
  type LockedImage,
} from "../../../../contracts/images";
import { imageLock } from "../../../../environments/files";
import type { Environment } from "../../../../environments/schema";
import { gvfxFor } from "../../../command/invocation";
import { homeOf } from "../../../deploy/images/reference";
import { UnexpectedResponse } from "../../../systems/http";
import { registryName } from "../../../systems/registry";
import type { Check } from "../check";
import { fail, inconclusive, pass, type Outcome } from "../../../command/outcome";
import type { DoctorContext } from "../context";
import { checkService } from "../../../systems/service-check";

const BUILT_FROM_APP: readonly ImageRole[] = ["backend", "frontend", "rlService"];

export function imageChecks(env: Environment): Check[] {
  const lock = imageLock(env);
  return imageRolesOf(env).map((role) => {
    const image = pinnedRepository(env.images[role], lock[role]);
    const { host } = homeOf(image);
    const service = { name: host, address: `https://${host}`, public: true, checkCommand: `docker pull ${image}` };
    return {
      id: `images.${role}`,
      target: "Images",
      title: `${role} can be pulled`,
      needs: [host, ...(needsLogin(env, host) ? ["REGISTRY_USERNAME, REGISTRY_PASSWORD"] : [])],
      run: (context) =>
        checkService(
          service,
          () => checkImage(context, role, image, lock[role]),
          context.registryAt(host) === context.registry ? "registry.answers" : undefined,
        ),
    };
  });
}

async function checkImage(
  context: DoctorContext,
  role: ImageRole,
  image: string,
  { digest }: LockedImage,
): Promise<Outcome> {
  const { env, credentials } = context;
  const { host, repository } = homeOf(image);
  const registry = context.registryAt(host);
  const own = registry === context.registry;
  const fix = suggestFix(env, role, image);
  if (needsLogin(env, host) && !credentials.registry)
    return inconclusive(
      "not checked: REGISTRY_USERNAME and REGISTRY_PASSWORD are not set",
      "export REGISTRY_USERNAME=<name> REGISTRY_PASSWORD=<password>",
    );
  const denied = fail(`${image} was removed, or needs other credentials`, fix);

  if (digest === null) {
    const verdict = await registry.pull(repository);
    // The operator's own registry is empty until the first push.
    if (verdict === "refused" || (verdict === "no-such-repository" && !own)) return denied;
    return inconclusive(`${image} is not pinned yet`, fix);
  }
  try {
    const platforms = await registry.platforms(repository, digest);
    const wanted = nodePlatform(env);
    if (!platforms) return fail(`${image}@${digest} is not in the registry`, fix);
    return platforms.has(wanted)
      ? pass(`${image}, ${wanted}`)
      : fail(`${image} is pinned for ${[...platforms.keys()].join(", ")}, and the nodes are ${wanted}`, fix);
  } catch (error) {
    // Docker Hub answers 401 for a repository that does not exist.
    if (error instanceof UnexpectedResponse && [401, 403].includes(error.status)) return denied;
    throw error;
  }
}

function needsLogin({ images: { registry } }: Environment, host: string): boolean {
  return host === registryName(registry.host) && registry.credentials.delivery !== "none";
}

function suggestFix({ name }: Environment, role: ImageRole, image: string): string {
  const images = `${gvfxFor(name)} images`;
  if (BUILT_FROM_APP.includes(role)) return `${images} build --source <checkout>; ${images} push --source <checkout>`;
  if (/^((docker|quay)\.io\/)?minio\//.test(image))
    return `MinIO withdrew its images. Set images.${role} to "${SILO.image}", then: ${images} resolve ${role}=${SILO.tag}`;
  return `${images} resolve ${role}=${image === SILO.image ? SILO.tag : "<tag>"}`;
}
