/**
 * Chooses the Postgres image for a restore. Another major version cannot read a backup's files, and another collation
 * version silently misreads its text indexes.
 */
import { COLLATION_VERSION_COMMAND, type BackupManifest } from "../../../../contracts/backup";
import { imageReference } from "../../../../contracts/images";
import { DATA_PLANE_JOBS, JOBS } from "../../../../contracts/services";
import { quoteShellWord } from "../../../../contracts/shell";
import { imageLockPath } from "../../../systems/image-lock";
import { runScript } from "../../../systems/ssh";
import type { RestoreCommandContext } from "../context";
import { buildPullImageCommand, wrapRemoteShellScript } from "../node/shell";
import type { RestoreFacts, RestorePlan, RestoreProblem } from "../types";
import { allowInDryRun } from "../../../command/write-guard";

type ImageContext = Pick<RestoreCommandContext, "env" | "access" | "signal">;

export interface PostgresImageMatch {
  readonly image: string;
  readonly warnings: readonly string[];
}

/**
 * Returns the pinned image if it matches the backup, and otherwise the image that made the backup. For an in-place
 * restore, the image that will run on the restored data must match too.
 * @param mayPull whether images may be pulled. If not, an image that the node lacks yields a warning
 */
export async function matchPostgresImage(
  context: ImageContext,
  { request: { mode, target }, begun }: RestorePlan,
  { postgres: backup }: BackupManifest,
  jobs: RestoreFacts["jobs"],
  mayPull: boolean,
): Promise<PostgresImageMatch | { readonly problems: readonly RestoreProblem[] }> {
  const { env, access } = context;
  const pinned = imageReference(env.images.postgres, access.images.postgres);
  // Skip the image check when resuming a restore that has begun to replace the volumes: the first run passed the check,
  // and the replacement must be completed.
  if (begun) return { image: pinned, warnings: [] };
  const major = Number.parseInt(backup.version);
  const needed = `Postgres ${major}${backup.collation ? ` with ${backup.collation}` : ""}`;
  const warnings = backup.collation
    ? []
    : [
        "the backup records no collation version, so the image is matched by PG_VERSION alone; " +
          "if its C library has changed since, run reindexdb --all before you start the app",
      ];
  const job =
    jobs && !("unknown" in jobs) ? jobs.find(({ id, node }) => id === JOBS.postgres && node === target) : undefined;
  const image = job?.image ?? pinned;
  if (image === backup.image) return { image, warnings };

  const found = await readImageVersions(context, target, image, mayPull);
  if (!found)
    return { image, warnings: [...warnings, `${image} is not on ${target}, so it was not compared with the backup`] };
  if (found.major === major && (backup.collation ?? found.collation) === found.collation) return { image, warnings };

  const mismatch = `the backup needs ${needed}, but ${image} is Postgres ${found.major} with ${found.collation}`;
  const pin = `pin ${backup.image ? `${backup.image} or another` : "an"} image of ${needed} in ${imageLockPath(env)}`;
  if (mode === "in-place") {
    const purge = `, unregister the jobs (nomad job stop -purge -namespace ${env.nomad.namespace} ${DATA_PLANE_JOBS.join(" ")})`;
    const what = `${mismatch}: ${JOBS.postgres} cannot run on the restored data`;
    return { problems: [{ what, fix: `${pin}${job ? purge : ""}, repeat this command, and deploy data-plane` }] };
  }
  if (!backup.image) return { problems: [{ what: mismatch, fix: `${pin}, and repeat this command` }] };
  if (mayPull) await readImageVersions(context, target, backup.image, true);
  return { image: backup.image, warnings: [...warnings, `${mismatch}, so the restore uses ${backup.image}`] };
}

/** Runs an image on a node to read its versions. Returns undefined if it is not there and may not be pulled. */
async function readImageVersions(
  { access, signal }: ImageContext,
  node: string,
  image: string,
  mayPull: boolean,
): Promise<{ readonly major: number; readonly collation: string } | undefined> {
  const print = quoteShellWord(`postgres --version && { ${COLLATION_VERSION_COMMAND}; }`);
  const script = `docker image inspect ${quoteShellWord(image)} >/dev/null 2>&1 || ${mayPull ? buildPullImageCommand(image) : "{ echo absent; return; }"}
docker run --rm --log-driver none --network none --entrypoint /bin/sh ${quoteShellWord(image)} -c ${print}`;
  const inspect = (): Promise<string[]> =>
    runScript(access.machine(node), wrapRemoteShellScript(script), {
      variables: access.sshVariables,
      signal,
    });
  const [version, collation] = await (mayPull ? inspect() : allowInDryRun("temporary", inspect));
  return version === "absent" ? undefined : { major: Number(/\d+/.exec(version)), collation };
}
