/** Describes a changed image, with the version or commit behind each digest. */
import { TESTED_TAGS } from "../../../contracts/images";
import { UPGRADE_GUIDE } from "../../../contracts/postgres";
import { abbreviateCommit, parseCommitFromImageSource } from "../../systems/app/release-history";
import { formatRedactedValue } from "./value-changes";

/**
 * Each image's tag or commit (`source` in the image lock file), by digest. Stacks deployed by earlier platform releases
 * do not record these.
 */
export type ImageTagOrCommitByDigest = Readonly<Record<string, unknown>>;

/** Number of hex digits in an abbreviated image digest. */
const SHORT_DIGEST_LENGTH = 12;
const UNPINNED_DIGEST = /^sha256:0{64}$/;

/** Describes an image change, such as "image tv-goldviewfx-backend: sha256:1234… (v1) to sha256:abcd… (v2)". */
export function describeImageChange(before: unknown, after: unknown, versions: ImageTagOrCommitByDigest = {}): string {
  const [was, is] = [parseImage(before, versions), parseImage(after, versions)];
  if (!was) return `image ${formatImage(is)}`;
  if (!is) return `image ${formatImage(was)} is removed`;
  if (was.repository === is.repository)
    return `image ${was.repository}: ${formatImageVersion(was)} to ${formatImageVersion(is)}`;
  return `image ${formatImage(was)} to ${formatImage(is)}`;
}

interface Image {
  readonly repository: string;
  /** The digest or the tag. */
  readonly version: string;
  readonly source: string | undefined;
}

function parseImage(image: unknown, versions: ImageTagOrCommitByDigest): Image | undefined {
  if (typeof image !== "string") return undefined;
  const [, repository, pinned, tag] = /^(.*?)(?:@(sha256:[0-9a-f]+)|:([^/:@]+))?$/.exec(image)!;
  const source = versions[pinned];
  return { repository, version: pinned ?? tag ?? "", source: typeof source === "string" ? source : undefined };
}

const formatImage = (image: Image | undefined): string =>
  image ? `${image.repository} ${formatImageVersion(image)}` : "none";

function formatImageVersion({ version, source }: Image): string {
  if (UNPINNED_DIGEST.test(version)) return "no digest (not pinned)";
  if (!version.startsWith("sha256:")) return version || "no tag";
  const commit = parseCommitFromImageSource(source ?? null);
  const name = commit ? `commit ${abbreviateCommit(commit)}` : formatRedactedValue(source ?? "version not recorded");
  return `sha256:${version.slice(7, 7 + SHORT_DIGEST_LENGTH)}… (${name})`;
}

/** Matches the major version and the distribution in a tag such as "17.6-bookworm" or "postgres:17". */
const POSTGRES_TAG = /(?:^|[: ]|pg)(\d\d)(?:\.\d+|(?:beta|rc)\d)?(?:-([a-z]+)[\d.]*)?(?=$|[@ ,])/;

/** Returns why the new Postgres image cannot read the existing data, judging only by the image tags. */
export function describePostgresIncompatibility(
  before: unknown,
  after: unknown,
  versions: ImageTagOrCommitByDigest,
): string | undefined {
  const [recorded, is] = [before, after].map((image) => POSTGRES_TAG.exec(parseImage(image, versions)?.source ?? ""));
  if (!is)
    return `the new image's tag names no major version, and only the current one can open the data (${UPGRADE_GUIDE})`;
  const was = recorded ?? POSTGRES_TAG.exec(TESTED_TAGS.postgres)!;
  const assumption = recorded ? "" : `, assuming that ${TESTED_TAGS.postgres} is deployed`;
  if (was[1] !== is[1])
    return `Postgres ${is[1]} cannot open the data of Postgres ${was[1]}${assumption} (${UPGRADE_GUIDE})`;
  return was[2] === is[2]
    ? undefined
    : `another distribution may sort text differently, so indexes would miss rows${assumption} (${UPGRADE_GUIDE})`;
}
