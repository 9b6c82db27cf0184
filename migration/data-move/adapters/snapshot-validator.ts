/**
 * Caches successful snapshot validations while the file's size and modification time are unchanged, because
 * revalidating a large snapshot lengthens the trading halt.
 */
import { stat } from "node:fs/promises";
import type { SnapshotValidationReport } from "../../snapshot/types";
import { validateSnapshot, type ValidateOptions } from "../../snapshot/validate";

export type SnapshotValidator = (
  file: string,
  options?: Pick<ValidateOptions, "filesRequired">,
) => Promise<SnapshotValidationReport>;

/**
 * Returns a snapshot validator that caches successful results.
 * @param check the underlying validator
 */
export function createCachingSnapshotValidator(
  options: ValidateOptions,
  check: typeof validateSnapshot = validateSnapshot,
): SnapshotValidator {
  const validReports = new Map<
    string,
    { readonly size: number; readonly mtimeMs: number; readonly report: SnapshotValidationReport }
  >();
  return async (file, more = {}) => {
    const { size, mtimeMs } = await stat(file);
    const known = validReports.get(file);
    if (known && known.size === size && known.mtimeMs === mtimeMs) return known.report;
    const report = await check(file, { ...options, ...more });
    if (report.problems.length === 0) validReports.set(file, { size, mtimeMs, report });
    return report;
  };
}
