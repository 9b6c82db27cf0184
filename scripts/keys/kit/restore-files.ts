/** Restores a recovery kit's files to disk. Checks for conflicts with existing files before writing any. */
import { existsSync, readFileSync } from "node:fs";
import { basename, dirname, isAbsolute, join } from "node:path";
import { ProblemError } from "../../../contracts/problem";
import { errorMessage } from "../../command/format";
import { replaceFile } from "../../systems/replace-file";
import { decodeTextBytes } from "../../../contracts/text-file";
import type { Environment } from "../../../environments/schema";
import type { RecoveryKit } from "./archive";
import { createRecoveryKitConflictError, type RecoveryKitConflictPolicy } from "./conflict";
import {
  isEmptyTerraformState,
  isTerraformStatePath,
  listRecoveryKitPaths,
  listStateFiles,
  parseTerraformState,
} from "./files";
import { migrateEnvironmentFile } from "./migrate-environment";

/**
 * Writes a recovery kit's files to disk. The environment file may be one of them, so it is loaded lazily: to check that
 * a path outside the working directory is allowed, and to report restored files that are unused.
 * @returns one status line per file
 * @throws ProblemError if a file was not written, after writing all the others
 */
export function restoreFiles(
  kit: RecoveryKit,
  onConflict: RecoveryKitConflictPolicy,
  environment: () => Environment,
  now: Date,
): string[] {
  const failures: { readonly path: string; readonly error: unknown }[] = [];
  const attempt = <T>(path: string, work: () => T): T[] => {
    try {
      return [work()];
    } catch (error) {
      failures.push({ path, error });
      return [];
    }
  };
  // A kit lists its environment file directly after the states.
  const environmentFile = [...kit.files.keys()].find((path) => !isTerraformStatePath(path));
  const files = [...kit.files].flatMap(([path, stored]) =>
    attempt(path, () => {
      const content = path === environmentFile ? migrateEnvironmentFile(path, stored) : stored;
      return { path, stored, content, found: compareWithDisk(path, content) };
    }),
  );
  const conflicts = files.flatMap(({ path, found }) => (typeof found === "object" ? `${path}: ${found.differs}` : []));
  if (conflicts.length > 0 && onConflict === "refuse") throw createRecoveryKitConflictError(conflicts);

  const stamp = now.toISOString().replace(/[-:]|\.\d+/g, "");
  // Write files outside the working directory last. Their paths must appear in the environment file, which may itself
  // have to be restored first.
  files.sort((a, b) => Number(isAbsolute(a.path)) - Number(isAbsolute(b.path)));
  const restore = ({ path, stored, content, found }: (typeof files)[number]): string => {
    if (found === "same") return `unchanged  ${path}`;
    if (found !== "absent" && onConflict === "keep") return `kept       ${path}: ${found.differs}`;
    if (isAbsolute(path)) requirePathInEnvironment(path, environment);
    const options = { secret: true, committed: !isTerraformStatePath(path) };
    const migrated = content === stored ? "" : `; migrated to this release from ${path}.from-kit`;
    if (migrated) replaceFile(`${path}.from-kit`, stored, { secret: true });
    if (found === "absent") {
      replaceFile(path, content, options);
      return `written    ${path}${migrated}`;
    }
    const former = `${path}.before-kit-${stamp}`;
    replaceFile(former, readFileSync(path), { secret: true, exclusive: true });
    replaceFile(path, content, options);
    return `replaced   ${path} (${found.differs}); the previous file is ${former}${migrated}`;
  };
  const lines = files.flatMap((file) => attempt(file.path, () => restore(file)));
  const present = [...kit.files.keys()].filter((path) => !failures.some((failure) => failure.path === path));
  lines.push(...describeUnusedFiles(kit, present, environment));
  if (failures.length === 0) return lines;
  const [first] = failures;
  throw new ProblemError(
    first.error instanceof ProblemError ? first.error.id : "kit-file-not-written",
    { path: first.path },
    [
      ...lines,
      ...failures.map(({ path, error }) =>
        error instanceof ProblemError
          ? error.message
          : `${path} was not written: ${errorMessage(error)}.\nFix: correct the cause, and repeat the command`,
      ),
    ].join("\n"),
  );
}

/** Lists the restored files that are no longer used, because the environment file changed after the kit was made. */
function describeUnusedFiles(kit: RecoveryKit, paths: readonly string[], environment: () => Environment): string[] {
  let env: Environment;
  try {
    env = environment();
  } catch {
    // If the environment file cannot be loaded, report no unused files. The restore itself does not need the
    // environment.
    return [];
  }
  if (env.name !== kit.environment) return [];
  const used = listRecoveryKitPaths(env);
  const foundation = [...kit.files.keys()].find((path) => basename(path) === "foundation.tfstate");
  // Only a synth shows whether a state with a backend of its own is still used.
  const hasOwnBackend = (path: string): boolean =>
    isTerraformStatePath(path) && (!foundation || dirname(path) !== dirname(foundation));
  return paths
    .filter((path) => !used.includes(path) && !hasOwnBackend(path))
    .map((path) => {
      const moved = findStatePath(env, path);
      return `not in use ${path}: the environment ${moved ? `reads ${moved}; move it there` : "no longer names this path"}`;
    });
}

/** Returns where the environment's backend keeps a state of this name. Undefined for another file, or a remote backend. */
function findStatePath(env: Environment, path: string): string | undefined {
  const [foundation] = listStateFiles(env);
  return foundation && isTerraformStatePath(path) ? join(dirname(foundation), basename(path)) : undefined;
}

function compareWithDisk(path: string, content: Buffer): "absent" | "same" | { readonly differs: string } {
  if (!existsSync(path)) return "absent";
  const present = readFileSync(path);
  if (isTerraformStatePath(path) && isEmptyTerraformState(present)) return "absent";
  const textOf = (bytes: Buffer): string => decodeTextBytes(bytes).replaceAll("\r\n", "\n");
  if (textOf(present) === textOf(content)) return "same";
  const [here, kept] = [parseTerraformState(present), parseTerraformState(content)];
  if (!here || !kept || (here.lineage === kept.lineage && here.serial === kept.serial))
    return { differs: "differs from the kit's" };
  if (here.lineage !== kept.lineage) return { differs: "the state of another deployment" };
  const age = here.serial > kept.serial ? "NEWER" : "older";
  return { differs: `${age} than the kit's, serial ${here.serial} against ${kept.serial}` };
}

function requirePathInEnvironment(path: string, environment: () => Environment): void {
  let why = "the environment does not name it";
  try {
    const env = environment();
    if (listRecoveryKitPaths(env).includes(path) || findStatePath(env, path) === path) return;
  } catch (error) {
    why = `the environment cannot be loaded (${(error as Error).message.split("\n")[0]})`;
  }
  throw new ProblemError(
    "kit-path-outside",
    { path },
    `${path} was not written: it is outside the working directory, and ${why}.\n` +
      `Fix: set GVFX_ENV and repeat the command, or extract the entry "outside${path}" from the kit's archive (docs/guides/restore.md#the-recovery-kit)`,
  );
}
