/** Makes job files read the digests of the app's images from the lock file, so that a release changes no job file. */
import { createHash } from "node:crypto";
import { relative } from "node:path";
import {
  APP_IMAGE_ROLES,
  selectRuntimeImage,
  UNPINNED_DIGEST,
  type AppImageRole,
  type ImageLock,
} from "../../../../contracts/images";
import { quoteHclString } from "./syntax";

/** Returns a digest that no image has. It is well-formed, because the guardrails check it. */
const placeholder = (role: AppImageRole): string => `sha256:${createHash("sha256").update(role).digest("hex")}`;

/** Returns the image lock with each app image's digest replaced by a placeholder, for {@link insertLockFileDigestLookups}. */
export function withDigestPlaceholders(lock: ImageLock): ImageLock {
  const runtime = selectRuntimeImage(lock);
  return {
    ...lock,
    // Always give the runtime image a digest. Otherwise jobs would fall back to the backend image, whose digest is only
    // a placeholder here.
    runtime: { ...runtime, digest: runtime.digest ?? UNPINNED_DIGEST },
    ...Object.fromEntries(APP_IMAGE_ROLES.map((role) => [role, { digest: placeholder(role), source: null }])),
  };
}

/** Replaces each placeholder in a job file with an expression that reads the digest from `lockFile`. */
export function insertLockFileDigestLookups(hcl: string, lockFile: string): string {
  const lock = `jsondecode(file(${quoteHclString(relative(process.cwd(), lockFile))}))`;
  // Fall back to UNPINNED_DIGEST if the digest is null (`coalesce` fails) or the lock file is missing (`file` fails).
  const expression = (role: AppImageRole): string => `\${try(coalesce(${lock}.${role}.digest), "${UNPINNED_DIGEST}")}`;
  return APP_IMAGE_ROLES.reduce((text, role) => text.replaceAll(placeholder(role), () => expression(role)), hcl);
}
