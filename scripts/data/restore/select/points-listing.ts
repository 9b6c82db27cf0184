/** Scripts that list a node's backup repository and live streams, and the parsers for their output. */
import { BACKUP_PATHS, parseBackupManifest, SNAPSHOT_TAG, type BackupManifest } from "../../../../contracts/backup";
import {
  STREAM_FILES,
  STREAM_SNAPSHOT_TAG,
  streamRecoveryPointSchema,
  STREAMS_FOLDER,
} from "../../../../contracts/backup-stream";
import { VOLUME_SNAPSHOT_TAG } from "../../../../contracts/service-volumes";
import { JOBS } from "../../../../contracts/services";
import { quoteShellWord, sh } from "../../../../contracts/shell";
import { hostVolume } from "../../../../contracts/volumes";
import { parseClockStep } from "../../../../runtime/restore/clock-step";
import { resticRepositoryFolder } from "../plan/node-facts";
import { catalogSnapshots, parseSnapshots } from "../../../../runtime/restore/snapshots";
import type { BackupCatalog, BackupStreamSource } from "../../../../runtime/restore/ranges";
import {
  resticDockerCommand,
  buildResticSecretFiles,
  FAIL_WITH_RESTIC_ERROR_SCRIPT,
  type ResticRepository,
} from "../node/repository";
import { wrapRemoteShellScript } from "../node/shell";
import { parseVolumeSnapshot, type VolumeSnapshot } from "../volumes/snapshots";
import { isDryRun } from "../../../command/write-guard";

/**
 * Folder in the backup volume that caches manifests as `<snapshot id>.json`. The cache avoids starting restic, which
 * spends half a second deriving its key each time.
 */
const MANIFEST_CACHE_FOLDER = "manifests";
/**
 * Limit on parallel `restic dump` processes. Each uses a core and up to 64 MiB for key derivation, on a node that may
 * be trading.
 */
const CONCURRENT_DUMPS = 4;
export const NO_REPOSITORY_OUTPUT = "no repository";

/**
 * Returns the first lines of the scripts that list backups. They trap SIGPIPE so that secrets are still removed when
 * the caller disconnects because another node answered first.
 */
const scriptPreamble = (volumesRoot: string): string => `trap 'exit 141' PIPE
volume=${quoteShellWord(`${volumesRoot}/${hostVolume(JOBS.backup)}`)}`;

/**
 * Shell code that prints the latest position of each backup stream that the node is receiving. It runs before `restic
 * snapshots`, so that the snapshot list is sure to include the base backup of every printed stream.
 */
const PRINT_STREAMS = `for folder in "$volume"/${STREAMS_FOLDER}/*; do
  base=$(cat "$folder/${STREAM_FILES.base}" 2>/dev/null) && mark=$(tr -d ' \\n' 2>/dev/null <"$folder/${STREAM_FILES.mark}") || continue
  printf 'live %s %s %s %s\\n' "$(basename "$folder")" "$base" "$(du -sk "$folder" 2>/dev/null | cut -f 1)" "$mark"
done`;

/**
 * Returns a script that prints the node's time, live streams, snapshots and cached manifests. It starts restic once,
 * and takes no lock.
 */
export function buildListBackupsScript(repository: ResticRepository, volumesRoot: string): string {
  const local = `[ -e ${quoteShellWord(`${resticRepositoryFolder(volumesRoot)}/config`)} ] || { echo ${NO_REPOSITORY_OUTPUT}; return; }\n${PRINT_STREAMS}`;
  return wrapRemoteShellScript(
    `${scriptPreamble(volumesRoot)}
echo connected
${repository.place.kind === "local" ? local : ""}
echo "now $(date +%s.%N)"
if ! snapshots=$(${resticDockerCommand(repository, "restic")} --no-cache --no-lock snapshots --json --tag ${SNAPSHOT_TAG} --tag ${STREAM_SNAPSHOT_TAG} --tag ${VOLUME_SNAPSHOT_TAG} 2>"$secrets/errors"); then
  problem=$(cat "$secrets/errors")
  ${FAIL_WITH_RESTIC_ERROR_SCRIPT}
fi
printf 'snapshots %s\\n' "$snapshots"
awk 'FNR == 1 { id = FILENAME; sub(/.*\\//, "", id); sub(/\\.json$/, "", id); print "point " id } { print }' "$volume"/${MANIFEST_CACHE_FOLDER}/*.json 2>/dev/null || true`,
    buildResticSecretFiles(repository),
  );
}

/**
 * Returns a script that prints each backup's manifest after a line "point ID", or "none ID" if it has none. It caches
 * the manifests if the disk is writable, except in a dry run.
 */
export function buildPrintManifestsScript(
  repository: ResticRepository,
  volumesRoot: string,
  ids: readonly string[],
): string {
  const dump = sh`cd "$(mktemp -d)"
printf '%s\\n' ${ids} | xargs -n 1 -P ${CONCURRENT_DUMPS} sh -c 'restic --no-cache --no-lock dump "$0" ${BACKUP_PATHS.manifest} >"$0" 2>/dev/null || : >"$0"'
for id in *; do printf '%s %s\\n' "$id" "$(tr -d '\\n' <"$id")"; done
rm -r "$PWD"`;
  const store = `mkdir "$cache" 2>/dev/null || true
  { printf '%s\\n' "$manifest" >"$cache/$id.$$" && mv "$cache/$id.$$" "$cache/$id.json" || rm -f "$cache/$id.$$"; } 2>/dev/null || true`;
  return wrapRemoteShellScript(
    `${scriptPreamble(volumesRoot)}
cache=$volume/${MANIFEST_CACHE_FOLDER}
${resticDockerCommand(repository, "sh")} -ec ${quoteShellWord(dump)} >"$secrets/manifests"
while read -r id manifest; do
  [ -n "$manifest" ] || { echo "none $id"; continue; }
  printf 'point %s\\n%s\\n' "$id" "$manifest"
  ${isDryRun() ? "" : store}
done <"$secrets/manifests"`,
    buildResticSecretFiles(repository),
  );
}

export interface BackupListing extends BackupCatalog {
  /**
   * The node's time when it read the backup streams' latest positions, from which the backup lag is computed. The
   * operator's clock is not used, because its skew may exceed that lag.
   */
  readonly at: Date;
  /** Manifests that the node has cached, by snapshot id. */
  readonly cached: ReadonlyMap<string, BackupManifest | null>;
  /** Snapshots of the services' volumes, newest first. */
  readonly volumes: readonly VolumeSnapshot[];
}

/**
 * Parses the output of buildListBackupsScript.
 * @param namespace selects this platform's snapshots: the backup job uses it as restic's host name
 * @throws ProblemError if restic printed no snapshot list
 */
export function parseBackupListing(lines: readonly string[], node: string, namespace: string): BackupListing {
  const values = (word: string): string[] =>
    lines.filter((line) => line.startsWith(`${word} `)).map((line) => line.slice(word.length + 1));
  const snapshots = parseSnapshots(values("snapshots")[0] ?? "", namespace);
  const { bases, streams } = catalogSnapshots(snapshots);
  return {
    bases,
    streams: [...values("live").flatMap((line) => parseLiveStream(line, node)), ...streams],
    volumes: snapshots.flatMap(({ id, time, bytes, tags, paths }) =>
      parseVolumeSnapshot({ id, time, bytes }, tags, paths),
    ),
    at: new Date(Number.parseFloat(values("now")[0]) * 1_000),
    cached: parseManifests(lines),
  };
}

/**
 * Parses the output line that describes a backup stream that the node is still receiving. Skips a stream whose latest
 * WAL position is unreadable; its restic snapshots remain restorable.
 */
function parseLiveStream(line: string, node: string): BackupStreamSource[] {
  const [stream, base, kibibytes, mark] = line.split(" ");
  try {
    const { time, step } = streamRecoveryPointSchema.parse(JSON.parse(mark));
    const position = { until: new Date(time), step: parseClockStep(step) };
    return [{ stream, base, source: { kind: "live", node }, ...position, bytes: Number(kibibytes) * 1_024 }];
  } catch {
    return [];
  }
}

/** Parses the printed manifests, keyed by snapshot id. An unreadable manifest is null. */
export function parseManifests(lines: readonly string[]): ReadonlyMap<string, BackupManifest | null> {
  const texts = new Map<string, string[] | null>();
  let current: string[] | undefined;
  for (const line of lines) {
    const [, kind, id] = /^(point|none) ([0-9a-f]{64})$/.exec(line) ?? [];
    if (kind === undefined) current?.push(line);
    else if (kind === "none") texts.set(id, null);
    else texts.set(id, (current = []));
  }
  const readable = (text: string[] | null): BackupManifest | null => {
    try {
      return text && parseBackupManifest(text.join("\n"));
    } catch {
      return null;
    }
  };
  return new Map([...texts].map(([id, text]) => [id, readable(text)]));
}
