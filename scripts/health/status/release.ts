/** Reports which commit of the app runs, and whether a release was left unfinished. */
import { UNPINNED_IMAGES, type ImageLock } from "../../../contracts/images";
import { readEnvironmentImageLock } from "../../../environments/files";
import { formatTable } from "../../command/format";
import { gvfxInvocation } from "../../command/invocation";
import { describeMinioImageAdvisory } from "../../deploy/image-advisory";
import {
  abbreviateCommit,
  findLastDeployedRelease,
  formatRelease,
  formatUnfinishedReleaseHint,
  openReleaseHistory,
  parseCommitFromImageSource,
  type ReleaseHistory,
} from "../../systems/app/release-history";
import type { Connection } from "../../systems/connection";
import { NomadApi } from "../../systems/nomad/api";
import { readAppJobImages, type AppJobImages } from "../../systems/nomad/app-images";
import type { ObservedProceduresInProgress } from "./claims";
import { tryQuery } from "./observation";
import type { StatusProblem } from "./report";
import { STATUS_REQUEST_OPTIONS } from "./sources";
import { quoteValue } from "../../command/plain-text";

export interface ReleaseStatus {
  /** The app's running git commits: one, or two during a deploy. `commit` is null if an image's commit is unknown. */
  readonly running: readonly {
    readonly commit: string | null;
    readonly subject?: string;
    readonly jobs: readonly string[];
  }[];
  /**
   * Whether the app's Nomad jobs use the images that are pinned in this machine's image lock file; null if the lock
   * file is invalid.
   */
  readonly pinned: boolean | null;
  /** Describes an app release that has started but not finished, if there is one. */
  readonly pending?: StatusProblem;
}

export interface ObservedRelease {
  /** The app's release status. Absent if the app is not deployed, or its jobs could not be read. */
  readonly release?: ReleaseStatus;
  /** Warning about a vulnerable image in the lock file, with its fix. */
  readonly imageAdvisory?: string;
  /** Why the images of the app's jobs could not be read from Nomad, or from the lock file. */
  readonly appImagesError?: string;
  /** Why the release history, the only record of an unfinished release, could not be read from Consul. */
  readonly releaseHistoryError?: string;
}

export async function readReleaseStatus(connection: Connection): Promise<ObservedRelease> {
  const { env } = connection;
  const [jobs, history, lock] = await Promise.all([
    tryQuery(async () => {
      const endpoint = connection.nomad("reader");
      return readAppJobImages(
        new NomadApi({ ...endpoint, transport: { ...endpoint.transport, ...STATUS_REQUEST_OPTIONS } }),
        env,
      );
    }),
    tryQuery(async () => openReleaseHistory(connection).read()),
    tryQuery(async () => readEnvironmentImageLock(env)),
  ]);
  const recorded = "value" in history ? history.value : undefined;
  const deployed = "value" in jobs ? jobs.value : undefined;
  return {
    release:
      deployed && assessRelease(deployed, "value" in lock ? lock.value : undefined, recorded, gvfxInvocation(env.name)),
    ...("value" in lock && { imageAdvisory: describeMinioImageAdvisory(lock.value, gvfxInvocation(env.name)) }),
    ...("error" in lock && { appImagesError: `the pinned images: ${lock.error}` }),
    ...("error" in jobs && { appImagesError: `the running commit: ${jobs.error}` }),
    ...("error" in history && { releaseHistoryError: `unfinished releases: ${history.error}` }),
  };
}

/**
 * Derives the app's release status. Looks up the commit of each running image digest in the release history, or else in
 * the image lock file.
 */
export function assessRelease(
  jobs: readonly AppJobImages[],
  lock: ImageLock | undefined,
  history: ReleaseHistory | undefined,
  gvfx: string,
): ReleaseStatus {
  const { pending, releases = [] } = history ?? {};
  const recorded = [...releases, ...(pending ? [pending] : [])];
  // List the currently deployed release last. An image digest can appear in several releases, and the commit lookup
  // below uses the last match.
  const current = [pending, history && findLastDeployedRelease(history)].flatMap((release) => release?.images ?? []);
  const candidates = [...releases.map(({ images }) => images), lock ?? UNPINNED_IMAGES, ...current];
  const running = new Map<string | null, Set<string>>();
  for (const { job, role, allocations } of jobs)
    for (const { digest } of allocations) {
      const image = candidates.findLast(
        (images) => images[role].digest === digest && parseCommitFromImageSource(images[role].source),
      )?.[role];
      const commit = parseCommitFromImageSource(image?.source ?? null);
      running.set(commit, (running.get(commit) ?? new Set<string>()).add(job));
    }
  return {
    running: [...running].map(([commit, names]) => ({
      commit,
      subject: recorded.find((release) => commit !== null && release.commit === commit && release.subject)?.subject,
      jobs: [...names],
    })),
    pinned: lock ? jobs.every(({ role, registered }) => lock[role].digest === registered) : null,
    ...(pending && {
      pending: { what: `${formatRelease(pending)} is unfinished`, help: formatUnfinishedReleaseHint(pending, gvfx) },
    }),
  };
}

/**
 * Reports an unfinished app release as a problem if the gvfx command that was deploying it is not running, because
 * nothing else will roll the release back.
 */
export function findReleaseProblems(
  release: ReleaseStatus | undefined,
  claims: ObservedProceduresInProgress["claims"],
): StatusProblem[] {
  const inProgress =
    "value" in claims && claims.value.some(({ kind, state }) => kind === "deploy" && state === "running");
  return release?.pending && !inProgress ? [release.pending] : [];
}

export function formatReleaseSection(release: ReleaseStatus | undefined): string[] {
  if (!release) return [];
  const { running, pinned, pending } = release;
  const rows = running.map(({ commit, subject, jobs }) => [
    "commit",
    [
      commit ? abbreviateCommit(commit) : "unknown: no release or commit tag names the images",
      ...(subject ? [quoteValue(subject)] : []),
      ...(running.length > 1 ? [`(${jobs.join(", ")})`] : []),
    ].join(" "),
  ]);
  if (pending) rows.push(["release", pending.what]);
  else if (pinned === false)
    rows.push(["lock file", "Warning: it pins other images, which the next deploy of app would start"]);
  return rows.length === 0 ? [] : ["", "App", ...formatTable(rows)];
}
