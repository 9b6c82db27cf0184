/** Checks that each container image exists in its registry, built for the nodes' OS and CPU architecture. */
import {
  APP_IMAGE_ROLES,
  RUNTIME_IMAGE,
  nodePlatform,
  MINIO_FORK_IMAGE,
  type LockRole,
} from "../../../../contracts/images";
import { readEnvironmentImageLock } from "../../../../environments/files";
import type { Environment } from "../../../../environments/schema";
import { gvfxInvocation } from "../../../command/invocation";
import { formatImageBuildCommands, listUsedImages } from "../../../deploy/first-deploy/pin-images";
import { parseImageLocation } from "../../../deploy/images/reference";
import { UnexpectedResponse } from "../../../systems/http";
import { canonicalRegistryName } from "../../../systems/registry";
import type { DoctorCheck } from "../check";
import { failedOutcome, passedOutcome, type CheckOutcome } from "../../../command/outcome";
import { errorMessage } from "../../../command/format";
import type { DoctorContext } from "../context";
import { checkService } from "../../../systems/service-check";
import { REGISTRY_CREDENTIALS_HINT, missingRegistryLoginResult } from "./registry";

const BUILT_FROM_APP: readonly LockRole[] = APP_IMAGE_ROLES;

export function imageChecks(env: Environment): DoctorCheck[] {
  let lock: ReturnType<typeof readEnvironmentImageLock>;
  try {
    lock = readEnvironmentImageLock(env);
  } catch (error) {
    const [what, fix = "correct the lock file"] = errorMessage(error).split("\nFix: ");
    return [
      {
        id: "images.lock",
        target: "Images",
        title: "the lock file is valid",
        needs: [],
        run: async () => failedOutcome(what, fix),
      },
    ];
  }
  return listUsedImages(env, lock).map(({ role, repository: image, pin, tag }) => {
    const { host } = parseImageLocation(image);
    const service = { name: host, address: `https://${host}`, public: true, checkCommand: `docker pull ${image}` };
    const reference = pin.digest ?? tag;
    return {
      id: `images.${role}`,
      target: "Images",
      title: `${role} can be pulled`,
      needs: [host, ...(needsLogin(env, host) ? [REGISTRY_CREDENTIALS_HINT] : [])],
      run: async (context) =>
        reference === undefined
          ? failedOutcome("no commit of the app has been built and pinned", suggestFix(env, role, image))
          : checkService(
              service,
              () => checkImage(context, role, image, reference),
              context.registryAt(host) === context.registry ? "registry.answers" : undefined,
            ),
    };
  });
}

/**
 * Checks that an image exists in its registry for the nodes' OS and CPU architecture.
 * @param reference the image's digest, or the tag that the first deploy resolves to a digest
 */
async function checkImage(
  context: DoctorContext,
  role: LockRole,
  image: string,
  reference: string,
): Promise<CheckOutcome> {
  const { env } = context;
  const { host, repository } = parseImageLocation(image);
  const registry = context.registryAt(host);
  const fix = suggestFix(env, role, image);
  if (needsLogin(env, host) && !(await context.hasRegistryLogin())) return missingRegistryLoginResult(host);
  const pinned = reference.startsWith("sha256:");
  const name = `${image}${pinned ? "@" : ":"}${reference}`;
  const denied = failedOutcome(`${image} was removed from its registry, or needs other credentials`, fix);
  try {
    const platforms = await registry.platforms(repository, reference);
    const wanted = nodePlatform(env);
    if (!platforms) return failedOutcome(`${name} is not in the registry`, fix);
    return platforms.has(wanted)
      ? passedOutcome(pinned ? `${image}, ${wanted}` : `${name}, ${wanted}; the deploy pins it`)
      : failedOutcome(`${name} is built for ${[...platforms.keys()].join(", ")}, and the nodes are ${wanted}`, fix);
  } catch (error) {
    // Treat 401 and 403 as denied access. Docker Hub also responds with 401 for a repository that does not exist.
    if (error instanceof UnexpectedResponse && [401, 403].includes(error.status)) return denied;
    throw error;
  }
}

function needsLogin({ images: { registry } }: Environment, host: string): boolean {
  return host === canonicalRegistryName(registry.host) && registry.credentials.delivery !== "none";
}

function suggestFix({ name }: Environment, role: LockRole, image: string): string {
  const images = `${gvfxInvocation(name)} images`;
  if (BUILT_FROM_APP.includes(role)) return formatImageBuildCommands(gvfxInvocation(name));
  if (role.startsWith("svc-"))
    return `check services.${role.slice("svc-".length)}.image, then: ${images} resolve ${role}`;
  if (role === "runtime") return `${images} resolve runtime=${RUNTIME_IMAGE.tag}`;
  if (/^((docker|quay)\.io\/)?minio\//.test(image))
    return `MinIO withdrew its images. Set images.${role} to "${MINIO_FORK_IMAGE.image}", then: ${images} resolve ${role}=${MINIO_FORK_IMAGE.tag}`;
  return `${images} resolve ${role}=${image === MINIO_FORK_IMAGE.image ? MINIO_FORK_IMAGE.tag : "<tag>"}`;
}
