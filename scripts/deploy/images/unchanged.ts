/**
 * Keeps an image's digest while its build inputs are unchanged, so that a commit restarts only the jobs that it
 * changes.
 */
import { readEnvironmentImageLock } from "../../../environments/files";
import type { ImageRole, LockedImage } from "../../../contracts/images";
import type { Environment } from "../../../environments/schema";
import { INPUTS_LABEL } from "../../../images/inputs.cjs";
import { formatImageLockSourceField } from "../../systems/app/release-history";
import type { PushOptions } from "./push";
import { parseImageLocation } from "./reference";

/**
 * Returns the image lock file's entries for pushed images. Every commit gives an image a new digest, because an image
 * label names the commit. So if the pinned image has the same build inputs, its digest is kept, as in `gvfx release`.
 */
export async function keepDigestsOfUnchangedImages(
  env: Environment,
  pushed: ReadonlyMap<ImageRole, LockedImage>,
  { registry, platform, say }: PushOptions,
): Promise<Map<ImageRole, LockedImage>> {
  const [lock, entries] = [readEnvironmentImageLock(env), new Map(pushed)];
  for (const [role, { digest, source }] of pushed) {
    const pinned = lock[role];
    if (pinned.digest === null || pinned.digest === digest) continue;
    const { host, repository } = parseImageLocation(env.images[role]);
    const readInputs = async (of: string): Promise<string | undefined> =>
      (await registry(host).imageLabels(repository, of, platform))[INPUTS_LABEL];
    const inputs = await readInputs(digest!);
    if (inputs === undefined || inputs !== (await readInputs(pinned.digest))) continue;
    say(`${role}: the image's build inputs are unchanged, so its pinned digest is kept`);
    entries.set(role, {
      digest: pinned.digest,
      source: formatImageLockSourceField(pinned.source?.split(" ")[0], source!),
    });
  }
  return entries;
}
