/** Writes a kit's files. All conflicts are found before the first write. */
import { copyFileSync, chmodSync, constants, existsSync, readFileSync } from "node:fs";
import { isAbsolute } from "node:path";
import { ProblemError } from "../../../contracts/problem";
import { replaceFile } from "../../systems/replace-file";
import { decoded } from "../../../contracts/text-file";
import type { Environment } from "../../../environments/schema";
import type { RecoveryKit } from "./archive";
import { conflictError, type KitConflictPolicy } from "./conflict";
import { isEmptyTerraformState, isTerraformStatePath, listKitPaths, parseTerraformState } from "./files";

/**
 * Writes a kit's files to disk. The environment file may itself be in the kit, so it is loaded only when needed: to
 * authorize a path outside the working directory.
 * @returns one status line per file
 */
export function restoreFiles(
  kit: RecoveryKit,
  onConflict: KitConflictPolicy,
  environment: () => Environment,
  now: Date,
): string[] {
  const files = [...kit.files].map(([path, content]) => ({ path, content, found: compareWithDisk(path, content) }));
  const conflicts = files.flatMap(({ path, found }) => (typeof found === "object" ? `${path}: ${found.differs}` : []));
  if (conflicts.length > 0 && onConflict === "refuse") throw conflictError(conflicts);

  const stamp = now.toISOString().replace(/[-:]|\.\d+/g, "");
  // Write files outside the working directory last. Their paths must appear in the environment file, which may itself
  // have to be restored first.
  files.sort((a, b) => Number(isAbsolute(a.path)) - Number(isAbsolute(b.path)));
  return files.map(({ path, content, found }) => {
    if (found === "same") return `unchanged  ${path}`;
    if (found !== "absent" && onConflict === "keep") return `kept       ${path}: ${found.differs}`;
    if (isAbsolute(path)) requirePathInEnvironment(path, environment);
    if (found === "absent") {
      replaceFile(path, content, { secret: true });
      return `written    ${path}`;
    }
    const former = `${path}.before-kit-${stamp}`;
    copyFileSync(path, former, constants.COPYFILE_EXCL);
    chmodSync(former, 0o600);
    replaceFile(path, content, { secret: true });
    return `replaced   ${path} (${found.differs}); the previous file is ${former}`;
  });
}

function compareWithDisk(path: string, content: Buffer): "absent" | "same" | { readonly differs: string } {
  if (!existsSync(path)) return "absent";
  const present = readFileSync(path);
  if (isTerraformStatePath(path) && isEmptyTerraformState(present)) return "absent";
  const textOf = (bytes: Buffer): string => decoded(bytes).replaceAll("\r\n", "\n");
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
    if (listKitPaths(environment()).includes(path)) return;
  } catch (error) {
    why = `the environment cannot be loaded (${(error as Error).message.split("\n")[0]})`;
  }
  throw new ProblemError(
    "kit-path-outside",
    { path },
    `${path} was not written: it is outside this folder, and ${why}. The kit's files inside this folder are restored.\n` +
      `Fix: set GVFX_ENV and repeat the command, or take outside${path} from the archive (docs/guides/recovery-kit.md)`,
  );
}
