/**
 * Loads restored objects into MinIO and reads them back through the S3 API, because MinIO's on-disk format is private.
 */
import { OBJECT_SERVER } from "../../../contracts/images";
import { quoted } from "../../../contracts/shell";
import { envFile, RUN_LABEL, script } from "./shell";

/** Startup timeout. MinIO normally responds within seconds, so a minute indicates an unhealthy machine. */
const START_SECONDS = 60;

export interface ObjectLoad {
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

const SERVE = `exec ${OBJECT_SERVER} server --address 127.0.0.1:9000 /data`;

/**
 * Script for the MinIO client's container. Credentials arrive as environment variables, and reach `mc` through standard
 * input.
 */
const LOAD = `set -eu
tries=0
until printf '%s\\n%s\\n' "$MINIO_ROOT_USER" "$MINIO_ROOT_PASSWORD" | mc --quiet alias set gvfx http://127.0.0.1:9000 --api S3v4 >/dev/null 2>&1; do
  tries=$((tries + 1))
  [ "$tries" -lt ${START_SECONDS * 5} ] || { echo "MinIO did not accept the root credentials within ${START_SECONDS} s" >&2; exit 1; }
  sleep 0.2
done
for bucket in $BUCKETS; do
  mc --quiet mb --ignore-existing "gvfx/$bucket" >/dev/null
  if [ -d "/from/$bucket" ]; then mc --quiet mirror --overwrite "/from/$bucket" "gvfx/$bucket" >/dev/null; fi
  mkdir -p "/back/$bucket"
  mc --quiet mirror --overwrite "gvfx/$bucket" "/back/$bucket" >/dev/null
  echo "loaded $bucket"
done
`;

/**
 * Returns a script that starts MinIO on a new volume without a network, loads every bucket, and prints "loaded BUCKET"
 * for each.
 */
export function loadObjectsScript({
  serverImage,
  clientImage,
  from,
  volume,
  readBack,
  buckets,
  rootUser,
  rootPassword,
}: ObjectLoad): string {
  const label = `${RUN_LABEL} --log-driver json-file`;
  return script(
    `server=gvfx-restore-minio-$$
client=gvfx-restore-mc-$$
rm -rf ${quoted(volume)} ${quoted(readBack)}
mkdir -p ${quoted(volume)} ${quoted(readBack)} ${quoted(from)}
chmod 0755 ${quoted(volume)}
docker run --detach --name "$server" ${label} --network none --env-file "$secrets/env" --env MINIO_BROWSER=off --env MINIO_UPDATE=off --volume ${quoted(volume)}:/data --entrypoint /bin/sh ${quoted(serverImage)} -c ${quoted(SERVE)} >/dev/null
if ! said=$(docker run --rm --name "$client" ${label} --network "container:$server" --env-file "$secrets/env" --env BUCKETS=${quoted(buckets.join(" "))} --env MC_CONFIG_DIR=/tmp/mc --volume ${quoted(from)}:/from:ro --volume ${quoted(readBack)}:/back --entrypoint /bin/sh ${quoted(clientImage)} -c ${quoted(LOAD)} 2>&1); then
  fail "the objects could not be loaded into MinIO: $(printf %s "$said" | tail -n 2 | tr '\\n' ' '); MinIO: $(docker logs --tail 2 "$server" 2>&1 | tr '\\n' ' ')"
fi
printf '%s\\n' "$said"
docker kill --signal TERM "$server" >/dev/null
docker wait "$server" >/dev/null`,
    { env: envFile({ MINIO_ROOT_USER: rootUser, MINIO_ROOT_PASSWORD: rootPassword }) },
    '[ -z "${client:-}" ] || docker rm --force "$client"; [ -z "${server:-}" ] || docker rm --force "$server"',
  );
}
