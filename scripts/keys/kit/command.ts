/**
 * `gvfx kit`: creates and restores the encrypted recovery kit, which holds the Terraform states and secrets that the
 * off-site backup lacks.
 */
import { readFileSync } from "node:fs";
import password from "@inquirer/password";
import { Command, Option } from "commander";
import { quoteShellWord } from "../../../contracts/shell";
import { rejectCheckoutSubdirectory } from "../../../environments/source-root";
import type { Environment } from "../../../environments/schema";
import { CommandInterrupted, UserError } from "../../command/errors";
import { errorMessage } from "../../command/format";
import type { CommandIo } from "../../command/io";
import { declareModes } from "../../command/modes";
import { withLocks } from "../../procedure/lock-lifetime";
import { connectToProcedureClaimStore } from "../../procedure/open-claims";
import { createCommandActionFactory, type CommandContext } from "../../systems/command-context";
import { SecretValueSource, formatInputFileName, type SecretValueSourceDependencies } from "../secrets/value-source";
import { validateAgeRecipients, decryptWithAge, parseIdentities, type EncryptionKey } from "./age";
import { unzipRecoveryKit, type RecoveryKit } from "./archive";
import type { RecoveryKitConflictPolicy } from "./conflict";
import {
  collectRecoveryKitContents,
  listUncommittedFiles,
  readGitRevision,
  requireUnusedOutputPath,
  writeRecoveryKit,
} from "./create";
import { restoreCutoverStateFromKit } from "./cutover";
import { restoreFiles } from "./restore-files";
import { restoreSecrets } from "./secrets";
import { checkConsulSnapshotToken } from "./snapshot-token";
import { saveRecoveryKitDigests } from "./status";

export interface RecoveryKitCommandDependencies
  extends CommandIo, Pick<SecretValueSourceDependencies, "prompt" | "readInput"> {
  /** Whether output goes to a terminal, where `kit keys` refuses to print secrets. @default process.stdout.isTTY */
  readonly terminal?: boolean;
}

interface OpenFlags {
  readonly identity?: string;
}

interface RestoreFlags extends OpenFlags {
  readonly secrets: boolean;
  readonly keepExisting?: boolean;
  readonly overwrite?: boolean;
}

const PASSPHRASE_VARIABLE = "GVFX_KIT_PASSPHRASE";
/** Minimum passphrase length, because a stolen kit can be brute-forced offline. */
const MIN_PASSPHRASE_LENGTH = 12;
/**
 * Secrets that `gvfx data restore` and `gvfx data backups` can read from environment variables of the same name,
 * instead of from the secret store.
 */
const DATA_RESTORE_SECRETS = [
  "BACKUP_KEY",
  "BACKUP_S3_KEY_ID",
  "BACKUP_S3_SECRET_KEY",
  "MINIO_ROOT_USER",
  "MINIO_ROOT_PASSWORD",
];

export function recoveryKitCommand(environment: () => Environment, io: RecoveryKitCommandDependencies = {}): Command {
  const { variables = process.env, terminal = process.stdout.isTTY } = io;
  const given = new SecretValueSource({ prompt: process.stdin.isTTY ? promptOnStderr : undefined, ...io }, variables);
  const run = createCommandActionFactory(environment, io);
  const identityOption = (): Option =>
    new Option("--identity <file>", "the private key of a recipient, as age-keygen wrote it; - is standard input");

  async function promptForPassphrase(question: string): Promise<string> {
    if (variables[PASSPHRASE_VARIABLE]) return variables[PASSPHRASE_VARIABLE];
    if (given.prompt) return given.prompt(question);
    throw new UserError(`there is no terminal to prompt for the passphrase.\nFix: set ${PASSPHRASE_VARIABLE}`);
  }

  async function chooseEncryptionKey(recipients: readonly string[]): Promise<EncryptionKey> {
    await validateAgeRecipients(recipients);
    if (recipients.length > 0) return { recipients };
    const passphrase = await promptForPassphrase("Passphrase of the new kit:");
    if (passphrase.trim().length < MIN_PASSPHRASE_LENGTH)
      throw new UserError(
        `the passphrase is shorter than ${MIN_PASSPHRASE_LENGTH} characters, which is too weak to protect all of the platform's secrets.\nFix: use six random words, or --recipient`,
      );
    if (passphrase !== (await promptForPassphrase("Repeat it:")))
      throw new UserError("the passphrases differ, so no kit was written.\nFix: repeat the command");
    return { passphrase };
  }

  async function openKit(file: string, { identity }: OpenFlags): Promise<RecoveryKit> {
    const archive = await decryptWithAge(file, readKitFile(file), async (byPassphrase) => {
      if (byPassphrase) return { passphrase: await promptForPassphrase("Passphrase of the kit:") };
      if (identity === undefined)
        throw new UserError(`${file} is encrypted to a recipient's key.\nFix: add --identity KEY_FILE`);
      const text = given.readText(identity);
      return { identities: parseIdentities(formatInputFileName(identity), text) };
    });
    return unzipRecoveryKit(file, archive);
  }

  const command = new Command("kit")
    .description("create or restore the encrypted recovery kit: states, secrets and backup keys")
    .addHelpText(
      "after",
      `\nA passphrase is prompted for without echo, or read from ${PASSPHRASE_VARIABLE}. See docs/guides/restore.md#the-recovery-kit.`,
    );

  declareModes(command.command("create"), "writes")
    .description("write a new kit, encrypted with age")
    .argument("<file>", "output file; must not exist")
    .option(
      "--recipient <key>",
      "encrypt to an age public key instead of a passphrase; may be repeated",
      (key: string, keys: readonly string[] = []) => [...keys, key.trim()],
    )
    .addHelpText(
      "after",
      "\nNeeds the operator's NOMAD_TOKEN, the cutover operator's CONSUL_HTTP_TOKEN and, with Vault, VAULT_TOKEN. A local state provides the first two.",
    )
    .action(
      run(async ({ env, connection, write, logError, now }, file: string, flags: { recipient?: string[] }) => {
        requireUnusedOutputPath(file);
        const lock = await chooseEncryptionKey(flags.recipient ?? []);
        const claim = () => connectToProcedureClaimStore(connection, logError).take("kit");
        const kit = await withLocks({ claim }, () => collectRecoveryKitContents(connection, now()));
        await writeRecoveryKit(file, kit, lock);
        saveRecoveryKitDigests(kit);
        write(formatKitSummary(env, file, kit));
        const uncommitted = await listUncommittedFiles(kit);
        if (uncommitted.length > 0)
          logError(
            `these files are in neither the kit nor its git revision: ${uncommitted.join(", ")}.\nFix: commit and push them`,
          );
      }),
    );

  declareModes(command.command("restore"), "writes")
    .description("restore the kit's files to this folder, or its secrets to the secret store")
    .argument("<file>", "the kit")
    .option(
      "--secrets",
      "instead of the files: store the secrets, and the cutover's missing switches and ledger",
      false,
    )
    .addOption(identityOption())
    .addOption(new Option("--keep-existing", "on a conflict, keep the existing content").conflicts("overwrite"))
    .option("--overwrite", "on a conflict, replace the existing content and keep a copy")
    .action(
      run(async (context, file: string, flags: RestoreFlags) => {
        const onConflict: RecoveryKitConflictPolicy = flags.overwrite
          ? "overwrite"
          : flags.keepExisting
            ? "keep"
            : "refuse";
        const kit = await openKit(file, flags);
        context.write(`${file}: the kit of "${kit.environment}", created ${kit.createdAt}`);
        if (flags.secrets) return restoreToCluster(context, kit, onConflict);
        rejectCheckoutSubdirectory();
        context.write(restoreFiles(kit, onConflict, environment, context.now()).join("\n"));
        saveRecoveryKitDigests(kit);
        if (kit.revision && kit.revision !== (await readGitRevision()))
          context.logError(
            `The kit was created at another revision. To deploy what ran then: git checkout ${kit.revision}`,
          );
      }),
    );

  declareModes(command.command("keys"), "reads")
    .description("print shell exports of the keys that `data restore` needs while the secret store is lost")
    .argument("<file>", "the kit")
    .addOption(identityOption())
    .action(
      run(async ({ writeData }, file: string, flags: OpenFlags) => {
        if (terminal)
          throw new UserError(
            `this would show secrets on the terminal.\nFix: run it inside eval "$(…)", with npm's --silent`,
          );
        const fields = Object.values((await openKit(file, flags)).secrets).flatMap((path) => Object.entries(path));
        const keys = fields.filter(([field]) => DATA_RESTORE_SECRETS.includes(field));
        writeData(keys.map(([field, value]) => `export ${field}=${quoteShellWord(value)}`).join("\n"));
      }),
    );
  return command;
}

async function restoreToCluster(
  { env, connection, write }: CommandContext,
  kit: RecoveryKit,
  onConflict: RecoveryKitConflictPolicy,
): Promise<void> {
  if (kit.environment !== env.name)
    throw new UserError(
      `the kit belongs to "${kit.environment}", not to "${env.name}". Nothing was written.\nFix: set GVFX_ENV, or name another kit`,
    );
  const store = connection.secrets("read, create and update the secrets");
  const secrets = await restoreSecrets(env, store, kit.secrets, onConflict);
  for (const line of secrets.lines) write(line);
  const cutover = await restoreCutoverStateFromKit(connection, kit.cutover);
  for (const line of cutover.lines) write(line);
  const tokenWarning = await checkConsulSnapshotToken(connection, store);
  if (tokenWarning) write(tokenWarning);

  const section = (title: string, items: readonly string[], fix: string): string[] =>
    items.length === 0 ? [] : [title, ...items.map((item) => item.replace(/^/gm, "  ")), `Fix: ${fix}`];
  const message = [
    ...section(
      "these secrets were not restored, because the environment no longer declares them:",
      secrets.undeclared,
      "none, if you removed them on purpose. For a renamed one, see docs/guides/restore.md#the-recovery-kit",
    ),
    ...section("these secrets were not restored:", secrets.failures, "correct the cause, and repeat the command"),
    ...section(
      "these records of the cutover were not restored:",
      cutover.failures,
      "repeat the command with the management tokens of Consul and Nomad",
    ),
  ].join("\n");
  if (secrets.failures.length + cutover.failures.length > 0) throw new Error(message);
  if (secrets.undeclared.length > 0) throw new UserError(message, { problems: secrets.undeclared });
}

function formatKitSummary({ backend }: Environment, file: string, { files, secrets, revision }: RecoveryKit): string {
  const count = Object.values(secrets).flatMap((fields) => Object.keys(fields)).length;
  return [
    `${file} was written and verified. It contains:`,
    ...[...files.keys()].map((path) => `  ${path}`),
    `  ${count} secrets, and the cutover's switches and ledger`,
    ...(revision ? [`  the git commit id, ${revision.slice(0, 12)}`] : []),
    ...(backend.kind === "hcp" ? ["The Terraform states are not in it: they stay in HCP Terraform."] : []),
    "Store it off this machine, apart from its passphrase or private key.",
  ].join("\n");
}

function readKitFile(file: string): Buffer {
  try {
    return readFileSync(file);
  } catch (error) {
    throw new UserError(`the kit cannot be read: ${errorMessage(error)}.\nFix: check its path`);
  }
}

/** Prompts for a password on standard error, because standard output may be captured by `eval`. */
function promptOnStderr(message: string): Promise<string> {
  return password({ message, mask: false }, { output: process.stderr }).catch((error: Error) => {
    throw error.name === "ExitPromptError" ? new CommandInterrupted() : error;
  });
}
