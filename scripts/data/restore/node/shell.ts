/**
 * Builds the shell scripts that a restore runs on a node. They are sent on standard input, so no secret appears in a
 * command line.
 */
import { loadShellScript } from "../../../../constructs/shell-script";
import { hereDocument, quoteShellWord, sh, shellCode } from "../../../../contracts/shell";

/** Contents of secret files, by name. "key" is written to $secrets/key on the node. */
export type SecretFiles = Readonly<Record<string, string>>;

/**
 * Path prefix of a run's secrets folder; the run's id is appended. It is on tmpfs, so that secrets never reach a disk.
 */
export const SECRETS_FOLDER_PREFIX = "/dev/shm/gvfx-restore.";
const CREATE_SECRETS_FOLDER = `secrets=$(mktemp -d "${SECRETS_FOLDER_PREFIX}$gvfx_run.XXXXXX") || fail "there is no /dev/shm on this node, where secrets are kept temporarily"`;

/** Here-document delimiter that cannot occur in base64 text. */
const SECRET_DELIMITER = "GVFX_END_OF_SECRET";

/**
 * Wraps shell code in a complete script with error handling, secret files and cleanup.
 *
 * The script exits explicitly, so the sender may leave standard input open. Its containers are labelled with $gvfx_run:
 * the run's id (see prefixScriptWithRunId in owner.ts), or a one-off id. If $gvfx_owner is set, the script fails unless
 * the run still holds the lock.
 * @param body runs with standard input from /dev/null, because the script itself arrives on standard input
 * @param secrets written to tmpfs, readable only by root, and removed on any exit
 * @param cleanUp runs on any exit
 */
export function wrapRemoteShellScript(body: string, secrets: SecretFiles = {}, cleanUp = ":"): string {
  const files = Object.entries(secrets);
  return loadShellScript("scripts/data/restore/node/node-script.sh", {
    CLEAN_UP: shellCode(cleanUp),
    CREATE_SECRETS_FOLDER: shellCode(files.length === 0 ? "" : CREATE_SECRETS_FOLDER),
    WRITE_SECRETS: shellCode(files.map(([name, content]) => writeSecretCommand(name, content)).join("\n")),
    BODY: shellCode(body),
  });
}

/**
 * Returns shell code that writes a secret to a file. Base64 keeps the secret from ending the here-document, or gaining
 * a newline.
 */
function writeSecretCommand(name: string, content: string): string {
  return sh`base64 -d >"$secrets/${name}" ` + hereDocument(SECRET_DELIMITER, Buffer.from(content).toString("base64"));
}

/**
 * Formats variables as a Docker env-file.
 * @throws Error if a value contains a newline, which the format cannot represent
 */
export function formatDockerEnvFile(values: Readonly<Record<string, string>>): string {
  return Object.entries(values)
    .map(([name, value]) => {
      if (/[\r\n]/.test(value))
        throw new Error(
          `${name} contains a newline and cannot be passed to a container. Fix: correct it in the secret store`,
        );
      return `${name}=${value}\n`;
    })
    .join("");
}

/** Returns shell code that pulls an image, or fails with advice. */
export function buildPullImageCommand(image: string): string {
  const advice =
    `${image} cannot be pulled, and the restore runs images only by digest. ` +
    "Fix: docs/guides/restore.md#an-image-cannot-be-pulled";
  return `docker pull --quiet ${quoteShellWord(image)} >/dev/null || fail ${quoteShellWord(advice)}`;
}

/** Label of every container that a restore starts, with the run's id as the value. */
export const RESTORE_CONTAINER_LABEL = "gvfx.restore";
/** The `docker run` option that labels a container with the current run's id. */
export const DOCKER_RUN_LABEL_OPTION = `--label ${RESTORE_CONTAINER_LABEL}="$gvfx_run"`;
