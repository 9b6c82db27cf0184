/**
 * Loads restored objects into MinIO and reads them back through the S3 API, because MinIO's on-disk format is private.
 */
import { loadShellScript } from "../../../../constructs/shell-script";
import { OBJECT_STORE_EXECUTABLE } from "../../../../contracts/images";
import { shellCode } from "../../../../contracts/shell";
import { formatDockerEnvFile, DOCKER_RUN_LABEL_OPTION, wrapRemoteShellScript } from "../node/shell";

/** Timeout for MinIO to start. It normally responds within seconds, so a minute indicates an unhealthy machine. */
const START_TIMEOUT_SECONDS = 60;

interface LoadObjectsOptions {
  readonly serverImage: string;
  readonly clientImage: string;
  /** Source folder, with one subfolder per bucket. */
  readonly from: string;
  /** Folder of the new MinIO volume. The script creates it. */
  readonly volume: string;
  /** Folder into which all objects are downloaded for verification. The script creates it. */
  readonly readBack: string;
  readonly buckets: readonly string[];
  /**
   * MinIO's root user, from the secret store. The Nomad job later starts MinIO on this volume with the same
   * credentials.
   */
  readonly rootUser: string;
  readonly rootPassword: string;
}

const MINIO_SERVER_COMMAND = `exec ${OBJECT_STORE_EXECUTABLE} server --address 127.0.0.1:9000 /data`;

/**
 * Returns a script that starts MinIO on a new volume without a network, loads every bucket, and prints "loaded BUCKET"
 * for each.
 */
export function buildLoadObjectsIntoMinioScript({
  serverImage,
  clientImage,
  from,
  volume,
  readBack,
  buckets,
  rootUser,
  rootPassword,
}: LoadObjectsOptions): string {
  const clientScript = loadShellScript("scripts/data/restore/verify/load-buckets.sh", {
    MAX_TRIES: START_TIMEOUT_SECONDS * 5,
    START_TIMEOUT_SECONDS,
  });
  return wrapRemoteShellScript(
    loadShellScript("scripts/data/restore/verify/load-objects.sh", {
      VOLUME: volume,
      SOURCE_FOLDER: from,
      READ_BACK_FOLDER: readBack,
      BUCKETS: buckets.join(" "),
      RUN_LABEL: shellCode(DOCKER_RUN_LABEL_OPTION),
      SERVER_IMAGE: serverImage,
      SERVER_COMMAND: MINIO_SERVER_COMMAND,
      CLIENT_IMAGE: clientImage,
      CLIENT_SCRIPT: clientScript,
    }),
    { env: formatDockerEnvFile({ MINIO_ROOT_USER: rootUser, MINIO_ROOT_PASSWORD: rootPassword }) },
    '[ -z "${client:-}" ] || docker rm --force "$client"; [ -z "${server:-}" ] || docker rm --force "$server"',
  );
}
