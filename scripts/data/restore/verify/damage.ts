/** The kinds of missing or corrupt backup data that a restore tolerates with `--accept-damage`. */
import { ProblemError } from "../../../../contracts/problem";

export const DAMAGE_KINDS = ["missing-objects", "unmarked-wal", "corrupt-pages"] as const;
export type DamageKind = (typeof DAMAGE_KINDS)[number];

/** One defect in the restored data, such as a missing object or a corrupt page. */
export interface RestoredDataDefect {
  readonly kind: DamageKind;
  readonly what: string;
}

/**
 * Parses the values of `--accept-damage`, and returns the kinds in a fixed order.
 * @throws ProblemError that names every unknown kind
 */
export function parseDamageKinds(values: readonly string[]): DamageKind[] {
  const names = values.flatMap((value) => value.split(",")).map((name) => name.trim());
  const unknown = names.filter((name) => !DAMAGE_KINDS.some((kind) => kind === name));
  if (unknown.length > 0)
    throw new ProblemError(
      "unknown-damage",
      { unknown },
      `--accept-damage has no kind named "${unknown.join('", "')}". Nothing was changed.\n` +
        `Fix: name one or more of ${DAMAGE_KINDS.join(",")}`,
    );
  return DAMAGE_KINDS.filter((kind) => names.includes(kind));
}

/** Formats an `--accept-damage` option that lists the damage `kinds` plus those already accepted (`before`). */
export function formatAcceptDamageOption(kinds: readonly DamageKind[], before: readonly DamageKind[] = []): string {
  return `--accept-damage ${parseDamageKinds([...before, ...kinds]).join(",")}`;
}
