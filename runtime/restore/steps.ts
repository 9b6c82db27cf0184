/** The restore engine's steps: their order, and the verdict on what each one finds. */
import { formatAcceptDamageOption, type RestoredDataDefect, type RestoredDataDefectKind } from "./damage";
import type { DatabaseVerificationResult } from "./database";
import { findRestoredServerProblems } from "./fingerprint";
import { findDanglingReferences } from "./object-references";
import type { BackupStreamVerificationResult, RecoveryOperations, RestoredFilesVerificationResult } from "./operations";
import type { RestorePoint } from "./restore-point";
import { VerificationFailed } from "./verification-failed";

export type RecoveryStep = "check-files" | "check-stream" | "prove-database" | "prove-references";

/** The results of the steps so far. Each step adds its own, even if it then fails. */
export interface RecoveryFindings {
  files: RestoredFilesVerificationResult | undefined;
  stream?: BackupStreamVerificationResult;
  fingerprint: DatabaseVerificationResult | undefined;
  /** Defects that were accepted. */
  readonly damage: RestoredDataDefect[];
}

/** Lists the steps that turn a fetched recovery point into verified data, in order. */
export function listRecoverySteps({ replay }: RestorePoint): RecoveryStep[] {
  return ["check-files", ...(replay ? (["check-stream"] as const) : []), "prove-database", "prove-references"];
}

/**
 * Performs a step, and returns a short summary of its result.
 * @throws VerificationFailed if it finds a defect whose kind is not `accepted`
 */
export async function performRecoveryStep(
  step: RecoveryStep,
  accepted: readonly RestoredDataDefectKind[],
  operations: RecoveryOperations,
  found: RecoveryFindings,
  convexDatabase: string,
): Promise<string> {
  /** Records data defects if `--accept-damage` allows their kind. Otherwise throws VerificationFailed. */
  const tolerate = (kind: RestoredDataDefectKind, problems: readonly string[] = []): void => {
    if (problems.length > 0 && !accepted.includes(kind)) throw new VerificationFailed(problems, kind);
    for (const what of problems) found.damage.push({ kind, what });
  };
  switch (step) {
    case "check-files": {
      found.files = await operations.checkFiles();
      const { manifest, inventory, problems, objectProblems = [] } = found.files;
      if (problems.length > 0) throw new VerificationFailed([...problems, ...objectProblems]);
      tolerate("missing-objects", objectProblems);
      return `${manifest.postgres.files} files of Postgres, ${inventory.length} objects`;
    }
    case "check-stream": {
      found.stream = await operations.checkStream(found.files!);
      const { lastCommit, mirrored, objectProblems, unmarked } = found.stream;
      tolerate("missing-objects", objectProblems);
      if (unmarked && accepted.includes("unmarked-wal"))
        tolerate("unmarked-wal", [
          `${unmarked.commits} commits after the recovery point were replayed, up to ${unmarked.lastCommit.time}; ` +
            `the readable WAL ends there (${unmarked.end})`,
        ]);
      return `${lastCommit ? `last commit ${lastCommit.time}` : "no commit"}, ${mirrored} objects since the base backup`;
    }
    case "prove-database": {
      found.fingerprint = await operations.verifyDatabase(found.stream);
      const { version, tables, convex, corruption, unreadable } = found.fingerprint;
      // A failed query may mean corruption that no checksum detected, or another fault, so let the operator decide.
      if (unreadable.length > 0 && corruption.length === 0 && !accepted.includes("corrupt-pages"))
        throw new Error(
          `${unreadable[0]}; if the data is corrupt and you want to restore it anyway, add ${formatAcceptDamageOption(["corrupt-pages"], accepted)}`,
        );
      tolerate("corrupt-pages", [...corruption, ...unreadable]);
      if (unreadable.length > 0) return `Postgres ${version}, not all tables are readable`;
      const problems = findRestoredServerProblems(found.fingerprint, found.files!.manifest, convexDatabase);
      if (problems.length > 0) throw new VerificationFailed(problems);
      return `Postgres ${version}, ${tables.length} tables, ${convex.length} of Convex with ${sum(convex.map(({ rows }) => rows))} documents`;
    }
    case "prove-references": {
      const { references, layout } = found.fingerprint!;
      if (layout === undefined) return "not checked: Convex's tables are unreadable";
      const dangling = findDanglingReferences(references, (found.stream ?? found.files)!.inventory);
      tolerate("missing-objects", dangling);
      return `${references.length} rows reference an object, and ${dangling.length === 0 ? "each is there" : `${dangling.length} of them lack it`}`;
    }
  }
}

function sum(numbers: readonly number[]): number {
  return numbers.reduce((total, number) => total + number, 0);
}
