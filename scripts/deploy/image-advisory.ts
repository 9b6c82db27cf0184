/** Warns of a pinned image that has a known critical vulnerability. It does not block a deploy. */
import { MINIO_FORK_IMAGE, type ImageLock } from "../../contracts/images";

/** The first release of Silo (the object store) that fixes advisory SN-2026-020. All MinIO releases are older. */
const FIXED_RELEASE = "RELEASE.2026-11-12T00-00-00Z";

/**
 * Returns a warning with its fix, or undefined if the lock file names no affected release.
 * @param gvfx the command that runs gvfx
 */
export function describeMinioImageAdvisory({ minio }: ImageLock, gvfx: string): string | undefined {
  const release = /RELEASE\.\d{4}-[\dT-]+Z/.exec(minio.source ?? "")?.[0];
  if (release === undefined || release >= FIXED_RELEASE) return undefined;
  return (
    `Warning: the object store is pinned to ${release}, which has the critical advisory SN-2026-020: ` +
    "a key that may delete in one bucket can erase object versions in all.\n" +
    `Fix: ${gvfx} images resolve minio=${MINIO_FORK_IMAGE.tag} minioClient=${MINIO_FORK_IMAGE.tag} && ${gvfx} deploy data-plane app\n` +
    "For MinIO or a mirrored image, see CHANGELOG.md#upgrade-the-object-store"
  );
}
