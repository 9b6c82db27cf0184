/** The jobs' start scripts in their own images, on a Docker volume. */
import { spawnSync } from "node:child_process";
import { objectstoreJob } from "../../../constructs/jobs/objectstore";
import { postgresJob } from "../../../constructs/jobs/postgres";
import type { JobSpec } from "../../../constructs/nomad/spec";
import { MINIO_FORK_IMAGE } from "../../../contracts/images";
import { VOLUME_INIT_PERMIT_FILE } from "../../../contracts/volumes";
import { environment, pinned } from "../../jobs/support/example-environment";
import { describeUnless } from "../../systems/terraform/support/terraform";

interface Server {
  readonly image: string;
  readonly job: JobSpec;
  /** Succeeds once the server accepts its administrator. */
  readonly ready: string;
  /** Command that creates the state left by a killed first boot. */
  readonly interrupt: string;
}

const SERVERS: readonly Server[] = [
  {
    image: "postgres:17-bookworm",
    job: postgresJob(environment, pinned),
    ready: 'PGPASSWORD="$POSTGRES_PASSWORD" psql -h "$(hostname -i)" -U postgres -c "select 1"',
    interrupt: "mkdir pgdata.first-boot && echo 17 >pgdata.first-boot/PG_VERSION",
  },
  {
    image: `${MINIO_FORK_IMAGE.image}:${MINIO_FORK_IMAGE.tag}`,
    job: objectstoreJob(environment, pinned),
    ready: 'mc alias set s3 http://127.0.0.1:9000 "$MINIO_ROOT_USER" "$MINIO_ROOT_PASSWORD" && mc mb -p s3/bucket',
    interrupt: "mkdir .minio.sys",
  },
];

for (const { image, job, ready, interrupt } of SERVERS) {
  const missing = spawnSync("docker", ["image", "inspect", image]).status === 0 ? undefined : `no image ${image}`;
  describeUnless(missing, job.id, () => {
    const [task] = job.group.tasks;
    const variables = {
      ...task.env,
      POSTGRES_PASSWORD: "it's a pass\\word",
      MINIO_ROOT_USER: "admin",
      MINIO_ROOT_PASSWORD: "password",
      START: task.templates!.find(({ destination }) => destination === "local/start.sh")!.data,
    };
    const permit = (seconds: number): string => `echo $(($(date +%s) + ${seconds})) >${VOLUME_INIT_PERMIT_FILE}`;
    const start = `${task.entrypoint![0]} -c "$START" start postgres`;
    const refused = `${start}; echo "exit $?"`;
    const serves = `${start} >&2 & until { ${ready}; } >/dev/null 2>&1; do kill -0 $! || exit; sleep 0.2; done; echo serves; kill -INT $!; kill $!; wait`;

    function inContainer(...steps: readonly string[]): string[] {
      const volume = task.mount!.destination;
      const settings = Object.entries(variables).flatMap(([name, value]) => ["--env", `${name}=${value}`]);
      const args = ["run", "--rm", "--volume", volume, "--workdir", volume, ...settings, "--entrypoint", "sh", image];
      const { stdout } = spawnSync("docker", [...args, "-c", steps.join("\n")], { encoding: "utf8" });
      return stdout.trim().split("\n");
    }

    test("the start script refuses an empty volume, initializes it once given a permit file, and refuses it again after its data is lost", () => {
      const lose = "rm -rf ./* .minio.sys";
      expect(inContainer(refused, permit(-1), refused, permit(600), serves, lose, refused)).toEqual([
        "exit 78",
        "exit 78",
        "serves",
        "exit 78",
      ]);
    }, 120_000);

    test("the start script completes a volume initialization that was killed midway, and deletes the permit file", () => {
      expect(inContainer(permit(600), interrupt, serves, `ls ${VOLUME_INIT_PERMIT_FILE} || echo consumed`)).toEqual([
        "serves",
        "consumed",
      ]);
    }, 120_000);
  });
}
