/**
 * The metadata (record) saved in a verified restore's folder: which backup it holds, and that backup's manifest. With
 * it, the folder can replace the live data even if the backup repository is lost.
 */
import { quoteShellWord } from "../../../../contracts/shell";
import { z } from "zod";
import { parseBackupManifest } from "../../../../contracts/backup";
import { RESTORED_DATA_DEFECT_KINDS, type RestoredDataDefectKind } from "../../../../runtime/restore/damage";
import {
  isUnreachableNode,
  restoreFolderSuffix,
  type NodeFacts,
  type RestorePointWithSource,
  type UnreachableNode,
} from "../types";

/** Subfolder of a verified restore for everything but the volumes: the backup's id, manifest and other files. */
export const RESTORE_METADATA_FOLDER = "backup";
const POINT_FILE = "point.json";

/**
 * Length of the backup ids that commands print. A shorter prefix may match several backups, so it must be resolved in
 * the repository.
 */
const SHORT_ID_DIGITS = 8;

const snapshotIdSchema = z.string().regex(/^[0-9a-f]{64}$/);
const isoDateSchema = z.iso.datetime().transform((text) => new Date(text));

const pointSchema = z.object({
  id: snapshotIdSchema,
  time: isoDateSchema,
  replay: z
    .object({
      stream: z.string(),
      base: z.string(),
      source: z.discriminatedUnion("kind", [
        z.object({ kind: z.literal("snapshot"), id: z.string() }),
        z.object({ kind: z.literal("live"), node: z.string() }),
      ]),
      until: isoDateSchema,
      to: isoDateSchema,
    })
    .optional(),
  accept: z.array(z.enum(RESTORED_DATA_DEFECT_KINDS)).readonly().optional(),
  damage: z
    .array(z.object({ kind: z.enum(RESTORED_DATA_DEFECT_KINDS), what: z.string() }))
    .readonly()
    .optional(),
  from: z.discriminatedUnion("kind", [
    z.object({ kind: z.literal("local"), node: z.string().min(1) }),
    z.object({ kind: z.literal("s3") }),
  ]),
});

/** Returns shell code that records which backup a restore's folder holds. */
export function buildWriteRestoreRecordCommand(
  folder: string,
  { point: { id, time, replay, accept }, from, damage }: Omit<RestorePointWithSource, "manifest">,
): string {
  const content: z.output<typeof pointSchema> = { id, time, replay, accept, damage, from };
  return `printf '%s\\n' ${quoteShellWord(JSON.stringify(content))} >${quoteShellWord(`${folder}/${RESTORE_METADATA_FOLDER}/${POINT_FILE}`)}`;
}

/**
 * Shell code that prints "record FOLDER POINT MANIFEST" for $folder. POINT and MANIFEST are the saved restore point and
 * backup manifest, in base64. Prints nothing if either is missing.
 */
export const PRINT_RESTORE_RECORD_SCRIPT =
  `if [ -f "$folder/${RESTORE_METADATA_FOLDER}/${POINT_FILE}" ] && [ -f ` +
  `"$folder/${RESTORE_METADATA_FOLDER}/manifest.json" ]; ` +
  `then echo "record $folder $(base64 -w 0 <"$folder/${RESTORE_METADATA_FOLDER}/${POINT_FILE}") $(base64 -w 0 ` +
  `<"$folder/${RESTORE_METADATA_FOLDER}/manifest.json")"; fi`;

/**
 * Parses a restore's saved metadata, as printed by PRINT_RESTORE_RECORD_SCRIPT.
 * @param name the suffix of the restore folder's name, as built by `restoreFolderSuffix`
 * @param printed the POINT and MANIFEST fields of the printed line
 * @returns undefined if the metadata is unreadable or does not match the name. The caller then reads the backup
 * repository
 */
export function parseRestoreRecord(name: string, printed: string | undefined): RestorePointWithSource | undefined {
  const [point, manifest] = (printed ?? "").split(" ").map((part) => Buffer.from(part, "base64").toString("utf8"));
  try {
    const { from, damage, ...recorded } = pointSchema.parse(JSON.parse(point));
    return restoreFolderSuffix(recorded) === name
      ? { point: recorded, from, damage, manifest: parseBackupManifest(manifest) }
      : undefined;
  } catch {
    return undefined;
  }
}

/** Returns the saved metadata (restore point and backup manifest) of each verified restore on a node. */
export function listVerifiedRestoreRecords(
  nodes: readonly (NodeFacts | UnreachableNode)[],
  name: string,
): readonly RestorePointWithSource[] {
  const node = nodes.find((candidate) => candidate.name === name);
  return node && !isUnreachableNode(node) ? node.restored.flatMap(({ record }) => (record ? [record] : [])) : [];
}

/**
 * Finds the saved metadata of an already verified restore of the requested backup.
 * @param snapshot the backup's id, or at least its first eight digits
 * @param time the target time; undefined means the base backup alone
 * @returns undefined if there is none, or the newest backup is requested. The caller then reads the repository
 */
export function findRestoreRecord(
  records: readonly RestorePointWithSource[],
  snapshot: string | undefined,
  time?: Date,
  accept?: readonly RestoredDataDefectKind[],
): RestorePointWithSource | undefined {
  return snapshot === undefined || snapshot.length < SHORT_ID_DIGITS
    ? undefined
    : records.find(
        ({ point }) =>
          point.id.startsWith(snapshot) &&
          point.replay?.to.getTime() === time?.getTime() &&
          point.accept?.join() === accept?.join(),
      );
}
