/** Collects and writes a recovery kit. Only ciphertext reaches the disk. */
import { existsSync, readFileSync, statSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import type { Environment } from "../../../environments/schema";
import { UserError } from "../../command/errors";
import { gvfxInvocation } from "../../command/invocation";
import type { Connection } from "../../systems/connection";
import { replaceFile, replaceFileWith } from "../../systems/replace-file";
import { run } from "../../systems/run";
import { decryptWithAge, encryptWithAge, type EncryptionKey } from "./age";
import { zipRecoveryKit, unzipRecoveryKit, type RecoveryKit } from "./archive";
import { readCutoverStateForKit } from "./cutover";
import { listOwnStateFiles, listStateFiles, parseTerraformState, readFilesForRecoveryKit } from "./files";
import { readSecrets } from "./secrets";

/**
 * Checks that the output file does not exist and that its folder does. An earlier kit is never replaced, because it may
 * hold the only copy of a key.
 */
export function requireUnusedOutputPath(file: string): void {
  if (existsSync(file))
    throw new UserError(
      `${file} already exists, and was not overwritten.\nFix: choose a new name, such as one with today's date`,
    );
  if (!statSync(dirname(file), { throwIfNoEntry: false })?.isDirectory())
    throw new UserError(`${dirname(file)} is not a folder.\nFix: create it, or mount its disk`);
}

/** Reads the files, secrets and cutover state for a new kit. @throws UserError if the kit would be incomplete */
export async function collectRecoveryKitContents(connection: Connection, now: Date): Promise<RecoveryKit> {
  const { env } = connection;
  const files = readCompleteFiles(env);
  const { secrets, lacking } = await readSecrets(env, connection.secrets("read every secret"));
  if (lacking.length > 0)
    throw incompleteKitError(
      `the secret store lacks ${lacking.join(", ")}`,
      `see ${gvfxInvocation(env.name)} secrets check. If the store was lost: docs/runbooks/secret-store-lost.md`,
    );
  const cutover = await readCutoverStateForKit(connection);
  const revision = await readGitRevision();
  // Verify that the kit's files have not changed since they were read. Terraform or cdktf could have modified them if
  // run directly, because that bypasses this CLI's lock in Consul.
  if (!isDeepStrictEqual(files, readCompleteFiles(env)))
    throw incompleteKitError(
      "the files changed while they were being read",
      "wait for the deploy, and repeat the command",
    );
  return {
    environment: env.name,
    createdAt: now.toISOString(),
    ...(revision && { revision }),
    files,
    secrets,
    cutover,
  };
}

function readCompleteFiles(env: Environment): Map<string, Buffer> {
  const [foundation] = listStateFiles(env);
  const states = [...listStateFiles(env), ...listOwnStateFiles(env)];
  const lock = states.map((state) => join(dirname(state), `.${basename(state)}.lock.info`)).find(existsSync);
  if (lock)
    throw incompleteKitError(
      "Terraform has locked a state",
      `wait for it. If no Terraform runs: deploy again, or remove ${lock}`,
    );
  const files = readFilesForRecoveryKit(env);
  if (foundation && !files.has(foundation))
    throw incompleteKitError(
      `${foundation} is missing or empty`,
      "create the kit on the machine that deployed the platform",
    );
  const damaged = states.find((state) => files.has(state) && !parseTerraformState(files.get(state)!));
  if (damaged) throw incompleteKitError(`${damaged} is not a Terraform state`, `restore it from ${damaged}.backup`);
  return files;
}

function incompleteKitError(why: string, fix: string): UserError {
  return new UserError(`no kit was written, because it would be incomplete: ${why}.\nFix: ${fix}`, { problems: [why] });
}

/** Runs git and returns its output, or an empty string if it fails, as it does outside a repository. */
const readGitOutput = (...args: string[]): Promise<string> =>
  run("git", args).then(
    ({ output }) => output.trimEnd(),
    () => "",
  );

export const readGitRevision = (): Promise<string> => readGitOutput("rev-parse", "HEAD");

/** Lists the modified files and untracked TypeScript files that are in neither the kit nor its git revision. */
export async function listUncommittedFiles({ files }: RecoveryKit): Promise<string[]> {
  const changed = await readGitOutput("ls-files", "-z", "--others", "--exclude-standard", "--", "*.ts");
  const edited = await readGitOutput("diff", "-z", "--name-only", "--relative", "HEAD");
  return `${changed}\0${edited}`.split("\0").filter((path) => path !== "" && !files.has(path));
}

/** Encrypts and writes a kit. The file gets its final name only after it has been read back, decrypted and compared. */
export async function writeRecoveryKit(file: string, kit: RecoveryKit, lock: EncryptionKey): Promise<void> {
  const { sealed, key } = await encryptWithAge(await zipRecoveryKit(kit), lock);
  const writeAndVerify = async (temporary: string): Promise<void> => {
    replaceFile(temporary, sealed, { secret: true });
    const readBack = await unzipRecoveryKit(file, await decryptWithAge(file, readFileSync(temporary), async () => key));
    if (!isDeepStrictEqual(readBack, kit))
      throw new Error(`${file} did not read back as it was written.\nFix: write it to another disk`);
    requireUnusedOutputPath(file);
  };
  await replaceFileWith(file, writeAndVerify, { secret: true, exclusive: true });
}
