/** What a restore does where a file or a secret exists with other content than the kit's. */
import { UserError } from "../../command/errors";

export type OnConflict = "refuse" | "keep" | "overwrite";

export function conflictError(conflicts: readonly string[]): UserError {
  return new UserError(
    [
      "nothing was restored, because these exist with other content, which may be newer than the kit:",
      ...conflicts.map((conflict) => `  ${conflict}`),
      "Fix: add --keep-existing to restore only what is missing, or --overwrite to replace them and keep a copy",
    ].join("\n"),
    { problems: conflicts },
  );
}
