/** Checks a node's disk space, inodes, synchronous write latency and volumes folder. */
import {
  estimateGrowthDays,
  FORECAST_HORIZON_DAYS,
  forecastDisk,
  scaleWriteRates,
  type WriteRates,
} from "../../../../contracts/disk-forecast";
import { ingestedPairs } from "../../../../contracts/markets";
import { Duration, Size } from "../../../../contracts/units";
import { BACKUP_DISK_RESERVE } from "../../../../contracts/volumes";
import { quoteIfNeeded } from "../../../../contracts/shell";
import { hasExistingConsul, type Environment } from "../../../../environments/schema";
import { readNumericWorkerSetting } from "../../../../environments/worker-tuning";
import { failedOutcome, inconclusiveOutcome, passedOutcome, type CheckOutcome } from "../../../command/outcome";
import { formatBytes, pluralize } from "../../../command/format";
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

function estimateWriteRates(env: Environment): WriteRates {
  const flushInterval = Duration.ms(readNumericWorkerSetting(env, "BINGX_WS_FLUSH_INTERVAL_MS"));
  return scaleWriteRates({ pairs: ingestedPairs(env.markets).length, flushInterval });
}

/** Returns what the forecast assumes, such as "365 days of 8 pairs without marketDataRetention". */
function describeForecast({ markets, marketDataRetention: retention, binance }: Environment): string {
  const pairs = pluralize(ingestedPairs(markets).length, "pair");
  const basis = retention
    ? `${pairs} with a marketDataRetention of ${pluralize(Math.ceil(retention.hours / 24), "day")}`
    : `${FORECAST_HORIZON_DAYS} days of ${pairs} without marketDataRetention`;
  return binance ? `${basis}, not counting Binance's data` : basis;
}

/** Returns the bytes that each path of a node is forecast to need once the data has grown for `growthDays`. */
function forecastSpace(
  env: Environment,
  node: ProbedNode,
  required: ReadonlyMap<string, Size>,
  growthDays: number,
): Map<string, number> {
  const space = new Map([...required].map(([path, { bytes }]) => [path, bytes]));
  const volumes = volumesRoot(env, node);
  if (!volumes) return space;
  const { dataNode, backupNode } = forecastDisk(
    expectedDataSize(env).bytes,
    env.dataPlane.backup,
    estimateWriteRates(env),
    growthDays,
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
  const growthDays = estimateGrowthDays(env.marketDataRetention, estimateWriteRates(env));
  const outgrown = measured.flatMap(({ disk, paths }) => {
    const needAfter = (days: number): number => {
      const forecast = forecastSpace(env, node, needed, days);
      return paths.reduce((sum, path) => sum + forecast.get(path)!, 0);
    };
    // If the platform is already deployed on the node, count used space as available, because the forecast includes the
    // data that is already stored.
    const available = disk.freeBytes + (facts.marked ? disk.usedBytes : 0);
    const has = `${formatBytes(available)} ${facts.marked ? "in total" : "free"}`;
    if (available >= needAfter(growthDays)) return [];
    let days = 0;
    while (needAfter(days + 1) <= available) days += 1;
    return (
      `${has} for ${paths.join(", ")}, forecast to need ${formatBytes(needAfter(growthDays))} ` +
      `(room for ${pluralize(days, "day")} of market data)`
    );
  });
  const basis = volumesRoot(env, node) ? [`sized for ${describeForecast(env)}`] : [];
  if (outgrown.length > 0) {
    const trim = env.marketDataRetention
      ? "shorten marketDataRetention"
      : `set marketDataRetention${env.legacy.retired ? "" : " once legacy is retired"}`;
    return passWithWarning(
      [...outgrown, ...basis].join("; "),
      `Enlarge the disk of ${node.name}, or ${trim}, which deletes old market data permanently: docs/guides/maintenance.md#disk-space`,
    );
  }
  const free = measured.map(({ disk, paths }) => `${formatBytes(disk.freeBytes)} free for ${paths.join(", ")}`);
  return passedOutcome([...free, ...basis].join("; "));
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
      `On ${node.name}: mount the disk there (/etc/fstab), or: sudo install -d -m 0755 ${quoteIfNeeded(root)}`,
    );
  return facts.isFolder
    ? passedOutcome(root)
    : failedOutcome(
        `${root} is not a folder`,
        `On ${node.name}: ls -ld ${quoteIfNeeded(root)}; correct nodes[].volumesRoot in the environment file`,
      );
}
