/** Reads a restic repository's snapshot list as a catalog of base backups and stream snapshots. */
import * as z from "zod";
import { SNAPSHOT_TAG } from "../../contracts/backup";
import { RESTIC_STREAM_TAG_PREFIXES, STREAM_SNAPSHOT_TAG } from "../../contracts/backup-stream";
import { ProblemError } from "../../contracts/problem";
import { parseClockStep } from "./clock-step";
import type { BackupCatalog, BackupStreamSource, BaseBackup } from "./ranges";

interface ResticSnapshot {
  readonly id: string;
  readonly time: Date;
  readonly tags: readonly string[];
  readonly paths: readonly string[];
  /** If the snapshot was copied from another repository, its id there. */
  readonly original: string | undefined;
  readonly bytes: number | undefined;
}

const snapshotsSchema = z
  .array(
    z.object({
      id: z.string().regex(/^[0-9a-f]{64}$/),
      time: z.string(),
      hostname: z.string(),
      tags: z.array(z.string()).nullish(),
      paths: z.array(z.string()).default([]),
      original: z.string().optional(),
      /** restic reports a snapshot's summary only since version 0.17. */
      summary: z.object({ total_bytes_processed: z.number().optional() }).nullish(),
    }),
  )
  .nullable();

/**
 * Parses the output of `restic snapshots --json`, and returns this platform's snapshots, newest first.
 * @param namespace the backup job uses it as restic's host name
 * @throws ProblemError if restic printed no snapshot list
 */
export function parseSnapshots(printed: string, namespace: string): ResticSnapshot[] {
  try {
    return (snapshotsSchema.parse(JSON.parse(printed)) ?? [])
      .filter(({ hostname }) => hostname === namespace)
      .map(({ id, time, tags, paths, original, summary }) => ({
        id,
        time: new Date(time),
        tags: tags ?? [],
        paths,
        original,
        bytes: summary?.total_bytes_processed,
      }))
      .sort((a, b) => +b.time - +a.time);
  } catch (error) {
    throw new ProblemError(
      "no-snapshot-list",
      {},
      `restic printed no list of snapshots, so the backups cannot be listed: ${error instanceof z.ZodError ? z.prettifyError(error) : (error as Error).message}`,
    );
  }
}

/** Returns the rest of the first tag that has a prefix, or "" if none has it. */
export function findTagValue(tags: readonly string[], prefix: string): string {
  return tags.find((tag) => tag.startsWith(prefix))?.slice(prefix.length) ?? "";
}

export function catalogSnapshots(snapshots: readonly ResticSnapshot[]): BackupCatalog {
  const bases: BaseBackup[] = [];
  const streams: BackupStreamSource[] = [];
  for (const { id, time, tags, original, bytes } of snapshots) {
    const tag = (name: keyof typeof RESTIC_STREAM_TAG_PREFIXES): string =>
      findTagValue(tags, RESTIC_STREAM_TAG_PREFIXES[name]);
    const step = parseClockStep(tag("step"));
    const link = { stream: tag("stream"), run: tag("run"), from: new Date(tag("from")), step };
    const until = new Date(tag("until"));
    if (tags.includes(SNAPSHOT_TAG))
      bases.push({
        id,
        time,
        ...(original && { original }),
        ...(link.stream && link.run && !Number.isNaN(+link.from) && { link }),
      });
    else if (tags.includes(STREAM_SNAPSHOT_TAG) && !Number.isNaN(+until))
      streams.push({ stream: link.stream, base: tag("base"), source: { kind: "snapshot", id }, until, step, bytes });
  }
  return { bases, streams };
}
