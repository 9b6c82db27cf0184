/** Shell code that runs restic on a node, in the platform's restic image. */
import { loadShellScript } from "../../../../constructs/shell-script";
import { quoteShellWord, shellCode } from "../../../../contracts/shell";
import { BACKUP_MOUNT, LOCAL_REPOSITORY } from "../../../../contracts/backup";
import { JOBS } from "../../../../contracts/services";
import { hostVolume } from "../../../../contracts/volumes";
import { buildPullImageCommand, formatDockerEnvFile, DOCKER_RUN_LABEL_OPTION, type SecretFiles } from "./shell";

/** The location, credentials and image needed to open a restic repository on a node. */
export interface ResticRepository {
  /** Reference of restic's image. */
  readonly image: string;
  /** The repository's encryption key, from the secret store. */
  readonly key: string;
  /** The repository's location: under the node's volumesRoot, or in S3. */
  readonly place:
    | { readonly kind: "local"; readonly volumesRoot: string }
    | {
        readonly kind: "s3";
        readonly repository: string;
        readonly region: string;
        readonly accessKeyId: string;
        readonly secretAccessKey: string;
      };
}

/**
 * Time to wait for the exclusive lock that a pruning backup briefly holds. After that, the repository is read without a
 * lock.
 */
const LOCK_WAIT_SECONDS = 60;

export function buildResticSecretFiles({ key, place }: ResticRepository): SecretFiles {
  return {
    key,
    ...(place.kind === "s3"
      ? {
          env: formatDockerEnvFile({
            AWS_ACCESS_KEY_ID: place.accessKeyId,
            AWS_SECRET_ACCESS_KEY: place.secretAccessKey,
          }),
        }
      : {}),
  };
}

/**
 * Returns a `docker run` command for restic's image, configured for the repository. The caller appends the program's
 * arguments.
 */
export function resticDockerCommand({ image, place }: ResticRepository, entrypoint: string, mount = ""): string {
  const at =
    place.kind === "local"
      ? `--network none --volume ${quoteShellWord(`${place.volumesRoot}/${hostVolume(JOBS.backup)}`)}:${BACKUP_MOUNT} --env RESTIC_REPOSITORY=${LOCAL_REPOSITORY}`
      : `--env-file "$secrets/env" --env AWS_DEFAULT_REGION=${quoteShellWord(place.region)} --env RESTIC_REPOSITORY=${quoteShellWord(place.repository)}`;
  return (
    `docker run --rm --log-driver none ${DOCKER_RUN_LABEL_OPTION} --volume "$secrets":/run/gvfx:ro --env ` +
    `RESTIC_PASSWORD_FILE=/run/gvfx/key ${at} ${mount} --entrypoint ${entrypoint} ${quoteShellWord(image)}`
  );
}

/** Shell code that fails the script with an explanation of restic's error. Requires the error in $problem. */
export const FAIL_WITH_RESTIC_ERROR_SCRIPT =
  `case $problem in
    *"wrong password"* | *"no key found"*) fail "the stored key (ops/backup, BACKUP_KEY) does not open this ` +
  `repository: it was created with another key. ` +
  `Fix: use that key, from the history of ops/backup (docs/guides/secrets.md)" ;;
    *) fail "the repository cannot be read: $(printf %s "$problem" | tail -n 1)" ;;
  esac`;

/**
 * Returns shell code that checks access to the restic repository and defines read_repository(), which runs a read-only
 * restic command and fails the script if restic fails. A backup may lock the repository at any time, so each command
 * waits for the lock. If no lock can be taken (a read-only disk, a killed prune), the command reads without one; restic
 * detects data that is pruned meanwhile. --quiet keeps restic's lock messages off standard output, where they would
 * corrupt a streamed archive. --retry-lock is not relied on, because restic before 0.16 lacks it.
 * @param mount additional arguments for docker run
 */
export function buildOpenRepositoryCommands(repository: ResticRepository, mount = ""): string {
  const { place } = repository;
  // Test whether the disk is writable, so that the script can pass --no-lock if it is not. On a read-only disk, restic
  // keeps retrying its lock instead of failing.
  const writable =
    place.kind === "local" ? `[ -w ${quoteShellWord(`${place.volumesRoot}/${hostVolume(JOBS.backup)}`)} ]` : "true";
  return loadShellScript("scripts/data/restore/node/open-repository.sh", {
    RUN_RESTIC: shellCode(resticDockerCommand(repository, "restic", mount)),
    IS_WRITABLE: shellCode(writable),
    LOCK_WAIT_SECONDS,
    IMAGE: repository.image,
    PULL_IMAGE: shellCode(buildPullImageCommand(repository.image)),
    FAIL_WITH_RESTIC_ERROR: shellCode(FAIL_WITH_RESTIC_ERROR_SCRIPT),
  });
}
