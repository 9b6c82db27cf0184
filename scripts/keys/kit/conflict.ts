/** How `kit restore` handles a file or secret that already exists with different content. */
import { UserError } from "../../command/errors";

export type RecoveryKitConflictPolicy = "refuse" | "keep" | "overwrite";

export function createRecoveryKitConflictError(conflicts: readonly string[]): UserError {
  return new UserError(
    [
      "nothing was restored, because the following already exist with different content, which may be newer than the recovery kit:",
      ...conflicts.map((conflict) => `  ${conflict}`),
      "Fix: add --keep-existing to restore only what is missing, or --overwrite to replace them and keep a copy",
    ].join("\n"),
    { problems: conflicts },
  );
}
