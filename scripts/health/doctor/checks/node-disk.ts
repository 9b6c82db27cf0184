/** Checks a node's disk space, inodes, synchronous write latency and volumes folder. */
import {
  forecastDisk,
  REFERENCE_WRITE_RATES,
  estimatePeakSizeToDailyGrowthRatio,
} from "../../../../contracts/disk-forecast";
import { Size, type Duration } from "../../../../contracts/units";
import { BACKUP_DISK_RESERVE } from "../../../../contracts/volumes";
import { hasExistingConsul, type Environment } from "../../../../environments/schema";
import { failedOutcome, inconclusiveOutcome, passedOutcome, type CheckOutcome } from "../../../command/outcome";
import { formatBytes } from "../../../command/format";
import type { DiskFacts, DockerFacts, NodeFacts } from "../probe/facts";
import { volumesRoot, type ProbedNode } from "../probe/plan";
import {
  DEFAULT_EXPECTED_APP_DATA_SIZE,
  ASSUMED_IMAGES_SIZE,
  BACKUP_SPACE_PER_DATA_BYTE,
  CONTAINERD_IMAGE_SIZE_MULTIPLIER,
  DISK_SPACE_PER_IMAGE_BYTE,
  MIN_CONSUL_DISK_SPACE,
  MIN_FREE_INODE_FRACTION,
  MIN_SYNC_WRITE_SAMPLES,
  MIN_NOMAD_DISK_SPACE,
  MAX_DISK_SYNC_LATENCY_P99,
  VOLUME_SPACE_PER_DATA_BYTE,
} from "../thresholds";
import { GRANT_SUDO_FIX, passWithWarning } from "../check";
import { percentile } from "../../../command/collections";

const expectedDataSize = ({ dataPlane }: Environment): Size => dataPlane.expectedSize ?? DEFAULT_EXPECTED_APP_DATA_SIZE;

/** Returns the free space required at each path on a node. */
export function requiredFreeSpace(
  env: Environment,
  node: ProbedNode,
  dockerRoot: string | undefined,
  docker?: DockerFacts,
): ReadonlyMap<string, Size> {
  const reserved = env.nodes.find(({ name }) => name === node.name)?.reserved.disk ?? Size.gibibytes(0);
  const volumes = volumesRoot(env, node);
  const { maxSlotWal } = env.dataPlane.backup;
  const data = expectedDataSize(env).mib;
  const images = (env.images.expectedSize ?? ASSUMED_IMAGES_SIZE).mib * DISK_SPACE_PER_IMAGE_BYTE;
  const keepsCompressed = docker?.state === "answers" && docker.usesContainerdStore;
  const forImages = Size.mebibytes(Math.ceil(images * (keepsCompressed ? CONTAINERD_IMAGE_SIZE_MULTIPLIER : 1)));
  const stored = node.holdsData
    ? data * VOLUME_SPACE_PER_DATA_BYTE
    : Math.ceil(data * BACKUP_SPACE_PER_DATA_BYTE) + maxSlotWal.mib;
  // Require at least `BACKUP_DISK_RESERVE` even for little data, because backups stop when less is free.
  const forVolumes = Size.mebibytes(Math.max(stored, BACKUP_DISK_RESERVE.mib)).plus(maxSlotWal);
  return new Map([
    [env.nomad.dataDir, Size.mebibytes(Math.max(data, MIN_NOMAD_DISK_SPACE.mib)).plus(reserved)],
    ...(hasExistingConsul(env, node.name) ? [] : ([[env.consul.dataDir, MIN_CONSUL_DISK_SPACE]] as const)),
    ...(dockerRoot ? ([[dockerRoot, forImages]] as const) : []),
    ...(volumes ? ([[volumes, forVolumes]] as const) : []),
  ]);
}

/** Returns the bytes that each path of a node is forecast to need at the app's measured write rates. */
function forecastSpace(env: Environment, node: ProbedNode, required: ReadonlyMap<string, Size>): Map<string, number> {
  const space = new Map([...required].map(([path, { bytes }]) => [path, bytes]));
  const volumes = volumesRoot(env, node);
  if (!volumes) return space;
  const { dataNode, backupNode } = forecastDisk(
    expectedDataSize(env).bytes,
    env.dataPlane.backup,
    REFERENCE_WRITE_RATES,
    estimatePeakSizeToDailyGrowthRatio(env.marketDataRetention),
  );
  if (node.holdsData) return space.set(volumes, dataNode.total);
  // Backup runs and restore rehearsals write their temporary copies to Nomad's data directory, not to the volumes.
  const copies = backupNode.runCopy + backupNode.rehearsalCopy;
  return space.set(volumes, backupNode.total - copies).set(env.nomad.dataDir, space.get(env.nomad.dataDir)! + copies);
}

/**
 * Checks free space and inodes. The requirements of paths on the same filesystem are added together. A disk that is
 * enough to start with, but smaller than the forecast, gets a warning.
 */
export function checkNodeDiskSpace(env: Environment, node: ProbedNode, facts: NodeFacts): CheckOutcome {
  const needed = requiredFreeSpace(env, node, facts.dockerRoot, facts.docker);
  const filesystems = new Map<string, { readonly disk: DiskFacts; readonly paths: string[]; needed: Size }>();
  for (const disk of facts.disks) {
    const size = needed.get(disk.path);
    if (!size) continue;
    const entry = filesystems.get(disk.filesystem) ?? { disk, paths: [], needed: Size.gibibytes(0) };
    filesystems.set(disk.filesystem, { ...entry, paths: [...entry.paths, disk.path], needed: entry.needed.plus(size) });
  }
  const measured = [...filesystems.values()];
  const unseen = [...needed.keys()].filter((path) => !facts.disks.some((disk) => disk.path === path));
  const short = measured.filter(({ disk, needed }) => disk.freeBytes < needed.bytes);
  const fewInodes = measured.filter(
    ({ disk }) => disk.freeInodes !== undefined && disk.freeInodes < MIN_FREE_INODE_FRACTION,
  );
  if (short.length > 0) {
    return failedOutcome(
      short
        .map(
          ({ disk, paths, needed }) =>
            `${formatBytes(disk.freeBytes)} free for ${paths.join(", ")}, which need ${formatBytes(needed.bytes)} (${disk.filesystem})`,
        )
        .join("; "),
      `On ${node.name}: df -h; docker system df; free space, or mount a dedicated disk at the path`,
    );
  }
  if (fewInodes.length > 0)
    return failedOutcome(
      fewInodes
        .map(
          ({ disk, paths }) =>
            `only ${Math.floor((disk.freeInodes ?? 0) * 100)} % of the inodes for ${paths.join(", ")} are free`,
        )
        .join("; "),
      `On ${node.name}: df -i; remove directories with many small files`,
    );
  if (unseen.length > 0)
    return inconclusiveOutcome(
      `the disk of ${unseen.join(", ")} could not be measured`,
      `On ${node.name}: df -h ${unseen.join(" ")}`,
    );
  const forecast = forecastSpace(env, node, needed);
  const outgrown = measured.flatMap(({ disk, paths }) => {
    const bytes = paths.reduce((sum, path) => sum + forecast.get(path)!, 0);
    // If the platform is already deployed on the node, count used space as available, because the forecast includes the
    // data that is already stored.
    const available = disk.freeBytes + (facts.marked ? disk.usedBytes : 0);
    const has = `${formatBytes(available)} ${facts.marked ? "in total" : "free"}`;
    return available < bytes ? `${has} for ${paths.join(", ")}, forecast to need ${formatBytes(bytes)}` : [];
  });
  if (outgrown.length > 0)
    return passWithWarning(
      outgrown.join("; "),
      `Enlarge the disk of ${node.name}, or keep less market data and fewer backups: docs/guides/maintenance.md#disk-space`,
    );
  return passedOutcome(
    measured.map(({ disk, paths }) => `${formatBytes(disk.freeBytes)} free for ${paths.join(", ")}`).join("; "),
  );
}

export function checkDiskSyncWriteLatency(
  node: ProbedNode,
  { syncs }: NodeFacts,
  limit: Duration = MAX_DISK_SYNC_LATENCY_P99,
): CheckOutcome {
  if (syncs.size === 0)
    return inconclusiveOutcome("write latency was not measured on any disk", "Run gvfx doctor again");
  const timed = [...syncs].map(([path, { folder, seconds }]) => ({
    path,
    folder,
    samples: seconds.length,
    p99: seconds.length > 0 ? percentile(seconds, 99) * 1_000 : undefined,
  }));
  const unmeasured = timed.filter(({ samples }) => samples === 0).map(({ folder }) => folder);
  if (unmeasured.length > 0) return inconclusiveOutcome(`could not write to ${unmeasured.join(", ")}`, GRANT_SUDO_FIX);
  const words = timed
    .map(({ path, p99, samples }) => `${path}: 99 % of ${samples} writes within ${p99?.toFixed(1)} ms`)
    .join(", ");
  const slow = timed.filter(
    ({ p99, samples }) => samples < MIN_SYNC_WRITE_SAMPLES || (p99 ?? Infinity) > limit.milliseconds,
  );
  if (slow.length === 0) return passedOutcome(words);
  return failedOutcome(
    `${words}: more than ${limit}, so Nomad's servers would lose their leader under load`,
    `On ${node.name}: put ${slow.map(({ path }) => path).join(" and ")} on a dedicated SSD or NVMe disk; ` +
      "iostat -x 1 shows what else writes. To accept the risk, raise nomad.maxSyncLatency",
  );
}

export function checkHostVolumesFolderExists(node: ProbedNode, root: string, { files }: NodeFacts): CheckOutcome {
  const facts = files.get(root);
  if (!facts || facts.state === "hidden") return inconclusiveOutcome(`${root} could not be inspected`, GRANT_SUDO_FIX);
  if (facts.state === "absent")
    return failedOutcome(
      `${root} does not exist: ${node.holdsData ? "Postgres and the object store keep everything" : "backups are kept"} below it`,
      `On ${node.name}: mount the disk there (/etc/fstab), or: sudo install -d -m 0755 ${root}`,
    );
  return facts.isFolder
    ? passedOutcome(root)
    : failedOutcome(
        `${root} is not a folder`,
        `On ${node.name}: ls -ld ${root}; correct nodes[].volumesRoot in the environment file`,
      );
}
