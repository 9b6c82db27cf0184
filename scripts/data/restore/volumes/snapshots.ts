/** The snapshots of the services' volumes in a repository: which one to restore, and how `gvfx data backups` shows them. */
import { ProblemError } from "../../../../contracts/problem";
import { listStatefulServices, VOLUME_SNAPSHOT_TAG, VOLUME_TAG_PREFIXES } from "../../../../contracts/service-volumes";
import type { Environment } from "../../../../environments/schema";
import { formatBytes, formatColumns, formatDuration, pluralize } from "../../../command/format";

export interface VolumeSnapshot {
  readonly id: string;
  readonly service: string;
  readonly time: Date;
  /** The volume's folder within the snapshot. */
  readonly path: string;
  /** Unknown before restic 0.17. */
  readonly bytes: number | undefined;
}

export interface VolumeBackups {
  readonly service: string;
  /** Why no new snapshots are taken. */
  readonly excluded?: string;
  /** Newest first. */
  readonly snapshots: readonly VolumeSnapshot[];
}

/** Returns nothing for any other restic snapshot. */
export function parseVolumeSnapshot(
  snapshot: Omit<VolumeSnapshot, "service" | "path">,
  tags: readonly string[],
  [path]: readonly string[],
): VolumeSnapshot[] {
  const { service: prefix } = VOLUME_TAG_PREFIXES;
  const service = tags.find((tag) => tag.startsWith(prefix))?.slice(prefix.length) ?? "";
  // The name becomes part of a path on the node.
  return tags.includes(VOLUME_SNAPSHOT_TAG) && /^[a-z0-9-]+$/.test(service) ? [{ ...snapshot, service, path }] : [];
}

/** Lists every volume that the environment declares or the repository holds. */
export function listVolumeBackups(env: Environment, snapshots: readonly VolumeSnapshot[]): VolumeBackups[] {
  const names = new Set([...listStatefulServices(env).map(({ name }) => name), ...snapshots.map((it) => it.service)]);
  return [...names].map((service) => {
    const volume = env.services?.[service]?.volume;
    const excluded = typeof volume === "string" ? undefined : (volume?.reason ?? "no service has this volume now");
    return { service, excluded, snapshots: snapshots.filter((snapshot) => snapshot.service === service) };
  });
}

export function describeVolumeSnapshot({ id, time, bytes }: VolumeSnapshot, now: Date): string {
  const size = bytes === undefined ? "" : `, ${formatBytes(bytes)}`;
  return `${id.slice(0, 8)} of ${time.toISOString()} (${formatDuration(Math.max(0, +now - +time))} ago${size})`;
}

/** @param all also list the snapshots before each volume's newest */
export function formatVolumeBackups(volumes: readonly VolumeBackups[], now: Date, all: boolean): string[] {
  return formatColumns(
    volumes.flatMap(({ service, excluded, snapshots }) => {
      const [newest, ...older] = snapshots.map((snapshot) => describeVolumeSnapshot(snapshot, now));
      const held = newest && `${pluralize(snapshots.length, "snapshot")}; the newest is ${newest}`;
      const state = excluded ? [`NOT backed up: ${excluded}`, held] : [held ?? "NO snapshot in this repository"];
      return [[`volume ${service}`, state.filter(Boolean).join(". ")], ...(all ? older : []).map((it) => ["", it])];
    }),
  );
}

/**
 * Returns the newest snapshot that matches.
 * @throws ProblemError if there is none
 */
export function chooseVolumeSnapshot(
  snapshots: readonly VolumeSnapshot[],
  { service, id = "", at }: { readonly service: string; readonly id?: string; readonly at?: Date },
  gvfx: string,
): VolumeSnapshot {
  const found = snapshots.find((it) => it.service === service && it.id.startsWith(id) && (!at || it.time <= at));
  if (found) return found;
  const which = id ? ` ${JSON.stringify(id)}` : at ? ` up to ${at.toISOString()}` : "";
  throw new ProblemError(
    "no-volume-snapshot",
    { service },
    `This repository has no snapshot${which} of the volume of ${JSON.stringify(service)}. Nothing was changed.\n` +
      `Fix: choose one from ${gvfx} data backups --all; add --from s3 or --from NODE for another repository`,
  );
}
