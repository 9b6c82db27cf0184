/** The kinds of missing or corrupt backup data that a restore tolerates with `--accept-damage`. */
import { ProblemError } from "../../contracts/problem";

export const RESTORED_DATA_DEFECT_KINDS = ["missing-objects", "unmarked-wal", "corrupt-pages"] as const;
export type RestoredDataDefectKind = (typeof RESTORED_DATA_DEFECT_KINDS)[number];

/** One defect in the restored data, such as a missing object or a corrupt page. */
export interface RestoredDataDefect {
  readonly kind: RestoredDataDefectKind;
  readonly what: string;
}

/**
 * Parses the values of `--accept-damage`, and returns the kinds in a fixed order.
 * @throws ProblemError that names every unknown kind
 */
export function parseAcceptDamageOption(values: readonly string[]): RestoredDataDefectKind[] {
  const names = values.flatMap((value) => value.split(",")).map((name) => name.trim());
  const unknown = names.filter((name) => !RESTORED_DATA_DEFECT_KINDS.some((kind) => kind === name));
  if (unknown.length > 0)
    throw new ProblemError(
      "unknown-damage",
      { unknown },
      `--accept-damage has no kind named "${unknown.join('", "')}". Nothing was changed.\n` +
        `Fix: name one or more of ${RESTORED_DATA_DEFECT_KINDS.join(",")}`,
    );
  return RESTORED_DATA_DEFECT_KINDS.filter((kind) => names.includes(kind));
}

/** Formats an `--accept-damage` option that lists the damage `kinds` plus those already accepted (`before`). */
export function formatAcceptDamageOption(
  kinds: readonly RestoredDataDefectKind[],
  before: readonly RestoredDataDefectKind[] = [],
): string {
  return `--accept-damage ${parseAcceptDamageOption([...before, ...kinds]).join(",")}`;
}
