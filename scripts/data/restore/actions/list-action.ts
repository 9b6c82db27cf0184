/** `gvfx data backups`: prints the recoverable time ranges, the backup lag, and the base backups. */
import { formatColumns, formatDuration, pluralize } from "../../../command/format";
import type { RestoreCommandContext } from "../context";
import { findNewestRestorePoint } from "../../../../runtime/restore/points";
import { findBackups, readManifests } from "../select/points-source";
import { formatRange, recoverableRanges } from "../../../../runtime/restore/ranges";
import { FUTURE_RECOVERY_POINT_WARNING } from "./report";
import { formatRestorePoints } from "./format-restore";
import { recoveryTargetTime } from "../../../../runtime/restore/restore-point";
import { formatVolumeBackups, listVolumeBackups } from "../volumes/snapshots";

/** Number of backups listed without `--all`, chosen to fit one terminal screen. */
const MAX_LISTED_BACKUPS = 12;

export async function printBackupList(
  context: RestoreCommandContext,
  { from, all }: { readonly from: string; readonly all: boolean },
): Promise<number> {
  const { env, progress, now, json, write, gvfx } = context;
  const listing = progress.step("list the backups");
  const backups = await findBackups(context, from);
  const { source, bases } = backups;
  const shown = all ? bases : bases.slice(0, MAX_LISTED_BACKUPS);
  const manifests = await readManifests(context, backups, shown);
  listing.done(`${pluralize(bases.length, "base backup")} ${source.kind === "s3" ? "in S3" : `on ${source.node}`}`);
  const points = shown.map(({ id, time }) => ({ id, time, manifest: manifests.get(id) ?? null }));
  const ranges = recoverableRanges(backups);
  const volumes = listVolumeBackups(env, backups.volumes);
  const newest = findNewestRestorePoint(backups);
  // If there is no WAL stream to replay, report the base backup's start time as the recovery point. The restic
  // snapshot's time would overstate it, because the snapshot is stored after the data was copied.
  const dumpedAt = newest && !newest.replay ? manifests.get(newest.id)?.postgres.startedAt : undefined;
  const recoveryPoint = dumpedAt ? new Date(dumpedAt) : newest ? recoveryTargetTime(newest) : null;
  const lagSeconds = recoveryPoint && Math.max(0, +backups.at - +recoveryPoint) / 1_000;
  if (recoveryPoint && +recoveryPoint - +backups.at > env.dataPlane.backup.maxLag.milliseconds)
    context.logError(`Warning: ${FUTURE_RECOVERY_POINT_WARNING}`);
  if (json)
    write(
      JSON.stringify(
        {
          environment: env.name,
          source,
          total: bases.length,
          recoveryPoint,
          lagSeconds,
          ranges,
          points,
          ...(volumes.length > 0 && { volumes }),
        },
        null,
        2,
      ),
    );
  else {
    const listed = points.map(({ manifest, ...point }) => ({ point, manifest }));
    const summary = formatColumns([
      ...ranges.map((range) => ["recoverable", formatRange(range)]),
      ...(ranges.length === 0 ? [["recoverable", "no range: each backup below restores one moment only"]] : []),
      [
        "lag",
        `${formatDuration((lagSeconds ?? 0) * 1_000)}: the newest recovery point is ${recoveryPoint?.toISOString()}`,
      ],
    ]);
    write(
      [
        ...(newest ? [...summary, ""] : []),
        formatRestorePoints(listed, bases.length, now(), `${gvfx} data backups`, env.nomad.namespace),
        ...(volumes.length > 0 ? ["", ...formatVolumeBackups(volumes, backups.at, all)] : []),
      ].join("\n"),
    );
  }
  return bases.length > 0 ? 0 : 1;
}
