/** Scripts that run the restore engine's Postgres programs in containers on a node. */
import { FINGERPRINT_FUNCTIONS, POSTGRES_PROGRAMS } from "../../../../constructs/jobs/restore-programs";
import { sh, shellCode } from "../../../../contracts/shell";
import { REMOVE_WORK_FOLDER, type PostgresProgram, type RestoreHost } from "../../../../runtime/restore/host";
import { buildPostgresContainerLookupScript } from "../../../systems/platform-postgres";
import { DOCKER_RUN_LABEL_OPTION, wrapRemoteShellScript } from "../node/shell";

/** Mount path of the data volume in the Postgres container, the same as in the Nomad job. */
const POSTGRES_MOUNT = "/var/lib/postgresql/data";

/** @param runOnNode runs a complete script as root on the node */
export function createNodeRestoreHost(
  runOnNode: (script: string) => Promise<string[]>,
  postgresImage: string,
): RestoreHost {
  return {
    run: (script) => runOnNode(wrapRemoteShellScript(script, {}, REMOVE_WORK_FOLDER)),
    runInPostgresImage: (...call) => runOnNode(buildPostgresProgramScript(postgresImage, ...call)),
  };
}

/**
 * Returns a script that runs a program in a container without a network. The script waits for it in the background, so
 * that a signal removes the container at once.
 */
export function buildPostgresProgramScript(
  image: string,
  program: PostgresProgram,
  volume: string,
  variables: Readonly<Record<string, string>>,
): string {
  const mount = `${volume}:${POSTGRES_MOUNT}${program === "recover" ? "" : ":ro"}`;
  const environment = Object.entries({ ...variables, PGDATA: `${POSTGRES_MOUNT}/pgdata` });
  const options = environment.flatMap(([name, value]) => ["--env", `${name}=${value}`]);
  return wrapRemoteShellScript(
    sh`container=gvfx-restore-postgres-$$
docker run --rm --name "$container" ${shellCode(DOCKER_RUN_LABEL_OPTION)} --log-driver none --network none ${options} \
--volume ${mount} --entrypoint /bin/sh ${image} -c ${POSTGRES_PROGRAMS[program]} &
wait $!
container=`,
    {},
    '[ -z "${container:-}" ] || docker rm --force "$container"',
  );
}

/** Returns a script that prints each table's row count and hash in the live Postgres, to compare with a restore. */
export function buildLiveDatabaseFingerprintScript(volume: string, convexDatabase: string): string {
  const program = `${FINGERPRINT_FUNCTIONS}print_fingerprint "$1" fail`;
  return wrapRemoteShellScript(
    sh`${shellCode(buildPostgresContainerLookupScript(volume))}
docker exec "$container" sh -c ${program} sh ${convexDatabase}`,
  );
}
