/** The error of a restore that fails a check. */
import type { RestoredDataDefectKind } from "./damage";

/** Thrown when a verification step finds that the backup is damaged or incomplete. */
export class VerificationFailed extends Error {
  /**
   * @param problems every mismatch between the restored data and the backup. The error message quotes the first
   * @param kind the `--accept-damage` value that would tolerate these problems, if there is one
   */
  constructor(
    readonly problems: readonly string[],
    readonly kind?: RestoredDataDefectKind,
  ) {
    super(
      `${problems.length} ${problems.length === 1 ? "item does" : "items do"} not match the backup; the first: ${problems[0]}`,
    );
    this.name = "VerificationFailed";
  }
}
