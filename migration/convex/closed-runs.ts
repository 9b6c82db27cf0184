/** Recognizes the ingestion runs that were closed after an import, so that a comparison accepts their changes. */
import {
  ABANDONED_RUN_STATUS,
  OPTIONAL_RUN_FIELDS,
  RUN_CLOSED_BY_IMPORT_ERROR_SUMMARY,
} from "../../scripts/data/convex/runs";
import { listDifferingFields } from "../systems/convex-values";
import { type ConvexDocument } from "../../scripts/systems/convex/instance";

/** Fields of an ingestion run that change when it is marked as ended after an import. */
const CLOSED_FIELDS: ReadonlySet<string> = new Set([
  "status",
  "finished_at",
  "error_count",
  "error_summary",
  "updated_at",
]);

/** Returns whether a run differs from its version in the snapshot only by having been closed after the import. */
export function isIngestionRunClosedByImport(before: ConvexDocument, now: ConvexDocument): boolean {
  return (
    before.status === "running" &&
    // Earlier releases closed runs with the status "failed".
    [ABANDONED_RUN_STATUS, "failed"].includes(String(now.status)) &&
    now.error_summary === RUN_CLOSED_BY_IMPORT_ERROR_SUMMARY &&
    listDifferingFields(before, now).every(
      (field) =>
        CLOSED_FIELDS.has(field) ||
        ((OPTIONAL_RUN_FIELDS as readonly string[]).includes(field) &&
          (before[field] ?? null) === (now[field] ?? null)),
    )
  );
}
