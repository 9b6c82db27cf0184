/** The changes that releases and rollbacks make to the release history. No function here performs I/O. */
import { ProblemError } from "../../contracts/problem";
import {
  findLastDeployedRelease,
  formatRelease,
  hasSameImages,
  parseCommitFromImageSource,
  type AppImages,
  type Release,
  type ReleaseHistory,
} from "../systems/app/release-history";

/** Number of releases that are kept: about 40 KB, of the 512 KB that a Consul value may have. */
const MAX_RELEASES = 50;

export type ReleaseAuthorAndTime = Pick<Release, "at" | "by">;
export type PendingRelease = NonNullable<ReleaseHistory["pending"]>;

export function nextReleaseId({ releases, pending }: ReleaseHistory): number {
  return Math.max(0, pending?.id ?? 0, ...releases.map(({ id }) => id)) + 1;
}

/**
 * Adds images that were deployed outside a release to the release history, so that a rollback can restore them.
 * @param dataMoveFunctions the Convex functions to assume if neither a release nor the image tag identifies them
 * @throws ProblemError if the running functions are unknown
 */
export function recordDeployedImages(
  history: ReleaseHistory,
  images: AppImages,
  dataMoveFunctions: string | undefined,
  author: ReleaseAuthorAndTime,
): ReleaseHistory {
  const serving = findLastDeployedRelease(history);
  // Do not record the images of an unfinished release, which must not become a rollback target.
  if (serving && (history.pending || hasSameImages(serving.images, images))) return history;
  const commit = parseCommitFromImageSource(images.backend.source);
  // `gvfx deploy` does not deploy Convex functions, so those of the last release still run.
  const functions = serving?.functions ?? commit ?? dataMoveFunctions;
  if (functions === undefined)
    throw new ProblemError(
      "running-functions-unknown",
      {},
      "the commit of the running Convex functions is unknown\nA failed release could not restore them. Nothing was changed.\n" +
        'Fix: name it in the environment: dataMove.app = { from: "repository", repository, revision }',
    );
  const id = nextReleaseId(history);
  const found: Release = {
    id,
    kind: "deploy",
    commit,
    subject: "",
    images,
    functions,
    previous: serving?.id ?? null,
    ...author,
  };
  return { ...history, releases: [...history.releases, { ...found, outcome: "deployed" }] };
}

/** Records `pending` as the release in progress. Any other unfinished release is marked as failed or abandoned. */
export function beginRelease(history: ReleaseHistory, pending: PendingRelease): ReleaseHistory {
  const other = history.pending?.id === pending.id ? undefined : history.pending;
  return { ...(other ? finishRelease(history, other.failure ? "failed" : "abandoned") : history), pending };
}

/** Appends the release in progress to the history's finished releases, with its outcome. */
export function finishRelease(
  history: ReleaseHistory,
  outcome: ReleaseHistory["releases"][number]["outcome"],
): ReleaseHistory {
  const { baseline: _, ...release } = history.pending!;
  const serving = findLastDeployedRelease(history);
  // Deploying the current release again adds no history entry, which keeps the command idempotent.
  const repeats =
    outcome === "deployed" && serving?.functions === release.functions && hasSameImages(serving.images, release.images);
  const all = repeats ? history.releases : [...history.releases, { ...release, outcome }];
  const kept = findLastDeployedRelease({ version: 1, releases: all });
  const releases = all.filter(
    ({ id }, at) => at >= all.length - MAX_RELEASES || id === kept?.id || id === kept?.previous,
  );
  return { version: 1, releases };
}

/**
 * Returns the release that a rollback restores. By default, that is the one before the current release, or the current
 * release itself if a later one is unfinished.
 * @param list the command that lists the releases
 * @throws ProblemError if there is no such release, or it was never deployed successfully
 */
export function selectRollbackTarget(history: ReleaseHistory, id: number | undefined, list: string): Release {
  const serving = findLastDeployedRelease(history)!;
  const wanted = id ?? (history.pending ? serving.id : serving.previous);
  const target = history.releases.find((release) => release.id === wanted);
  if (target?.outcome === "deployed") return target;
  const reason = target
    ? `${formatRelease(target)} never passed its checks`
    : id === undefined
      ? `the history has no release before ${formatRelease(serving)}`
      : `the history has no finished release ${id}`;
  throw new ProblemError(
    "no-rollback-target",
    { id: wanted },
    `${reason}\nNothing was changed.\nFix: choose a deployed release from ${list}, or release an earlier commit`,
  );
}
