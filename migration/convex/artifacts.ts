/** Verifies the checksum of each model artefact that a Convex row references, where its bytes are accessible. */
import { createHash } from "node:crypto";
import type { ConvexDocument } from "../../scripts/systems/convex/instance";

/** Tables whose rows reference a model artefact: model_artifacts stores it, and agent_versions uses it. */
export const ARTIFACT_TABLES = ["model_artifacts", "agent_versions"] as const;

/** Hash and size of a file that was downloaded from Convex's storage. */
export interface DownloadedFileDigest {
  /** Base64-encoded SHA-256 of the content. */
  readonly sha256: string;
  /** Size in bytes. */
  readonly size: number;
}

export interface StoredFileLookup {
  /** Looks up a file by its `_id` in _storage. */
  byId(id: string): DownloadedFileDigest | undefined;
  /** Looks up a file by the UUID in its storage URL. */
  byInternalId(internalId: string): DownloadedFileDigest | undefined;
}

/**
 * Result of checking a row's artefact. "whole": the bytes match the row's checksum. "none": the row references no
 * artefact.
 */
type ArtifactVerdict =
  { readonly verdict: "whole" | "none" } | { readonly verdict: "damaged" | "uncheckable"; readonly why: string };

/**
 * Verifies the artefact that a row references. Depending on the app's version, the bytes are in the row
 * (artifact_base64), in Convex's storage (convex://storage/<id>, or the file's URL), or outside Convex, where they
 * cannot be checked.
 */
export function verifyModelArtifact(row: ConvexDocument, files: StoredFileLookup): ArtifactVerdict {
  const uri = nonEmptyString(row.artifact_uri);
  const inline = nonEmptyString(row.artifact_base64);
  if (uri === undefined && inline === undefined) return { verdict: "none" };
  const checksum = nonEmptyString(row.artifact_checksum)?.toLowerCase();
  const size =
    row.artifact_size_bytes === undefined || row.artifact_size_bytes === null
      ? undefined
      : Number(row.artifact_size_bytes);

  if (inline !== undefined) {
    const bytes = Buffer.from(inline, "base64");
    return verifyChecksumAndSize(
      { sha256: createHash("sha256").update(bytes).digest("base64"), size: bytes.length },
      checksum,
      size,
      "its own bytes (artifact_base64)",
    );
  }
  const named = /^convex:\/\/storage\/(.+)$/.exec(uri!)?.[1];
  const addressed = /\/api\/storage\/([0-9a-fA-F-]{36})(?:$|[?#])/.exec(uri!)?.[1];
  if (named !== undefined || addressed !== undefined) {
    const file = named !== undefined ? files.byId(named) : files.byInternalId(addressed!);
    if (!file)
      return named !== undefined
        ? { verdict: "damaged", why: `${uri} is not among the stored files` }
        : { verdict: "uncheckable", why: `${uri} points to another instance's storage` };
    return verifyChecksumAndSize(file, checksum, size, `the stored file ${named ?? addressed}`);
  }
  if (uri!.startsWith("timescale://"))
    return { verdict: "uncheckable", why: `${uri} is kept in Postgres, outside of Convex (TIMESCALE_RL_OPS_ENABLED)` };
  if (uri!.startsWith("file://"))
    return { verdict: "uncheckable", why: `${uri} is on the disk of the machine that wrote it: copy it by hand` };
  return { verdict: "uncheckable", why: `${uri} is outside of Convex` };
}

function verifyChecksumAndSize(
  file: DownloadedFileDigest,
  checksum: string | undefined,
  size: number | undefined,
  where: string,
): ArtifactVerdict {
  const sha256 = Buffer.from(file.sha256, "base64").toString("hex");
  if (checksum === undefined) return { verdict: "uncheckable", why: "the row has no artifact_checksum" };
  if (sha256 !== checksum)
    return { verdict: "damaged", why: `${where} has SHA-256 ${sha256}, the row's artifact_checksum is ${checksum}` };
  if (size !== undefined && size !== file.size)
    return { verdict: "damaged", why: `${where} has ${file.size} bytes, the row's artifact_size_bytes is ${size}` };
  return { verdict: "whole" };
}

function nonEmptyString(value: ConvexDocument[string]): string | undefined {
  return typeof value === "string" && value !== "" ? value : undefined;
}
