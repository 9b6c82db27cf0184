/** Classifies restic's errors, for which it has no distinct exit codes. */

/** Returns whether the snapshot lacks the requested path. */
export const isPathMissingInSnapshot = ({ message }: Error): boolean => /not found in snapshot/.test(message);

/** Returns whether a file was missing, as happens if it is pruned or renamed during a transfer. */
export const isRepositoryFileMissing = ({ message }: Error): boolean =>
  /does not exist|not found in index|no such file/i.test(message);
