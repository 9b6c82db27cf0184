/** An off-site copy that needs many runs, with a real restic and MinIO. Doubles of `timeout` and `date` shorten each run. */
import { randomBytes } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describeUnless } from "../../systems/terraform/support/terraform";
import { isInstalled, MINIO_KEYS, MinioServer } from "./support/minio-server";
import { resticMissing, ResticTask } from "./support/restic-task";
import { RunFolder } from "./support/run-folder";

const MIB = 2 ** 20;
const [MIB_PER_SECOND, RUN_SECONDS] = [5, 10];
const SIZE = 5 * MIB_PER_SECOND * RUN_SECONDS * MIB;

describeUnless(
  resticMissing() ?? (isInstalled("minio") && isInstalled("mc") ? undefined : "MinIO not found"),
  "an off-site copy backlog",
  () => {
    test("too large for one run is uploaded over five or more runs, with at most 30 % extra traffic, and can then be restored", async () => {
      const [folder, minio] = [new RunFolder(), new MinioServer(100)];
      try {
        const task = new ResticTask(folder).withRepositories();
        await minio.create();
        await minio.runScript(`mc mb gvfx/off-site && mc mirror --quiet ${task.remote} gvfx/off-site`);
        await minio.kill();
        await minio.start({ MINIO_PROMETHEUS_AUTH_TYPE: "public" });
        const content = randomBytes(SIZE);
        task.writeBaseBackup(content);
        const skipped = folder.write("skipped", "0");
        task.intercept("date", `[ "$1" != +%s ] || exec echo $(($(date +%s) + $(cat ${skipped})))`);
        task.intercept(
          "timeout",
          `[ "$6" != copy ] || { left=$3; shift 3; timeout -s INT ${RUN_SECONDS} "$@" && exit; echo $left >${skipped}; exit 124; }`,
        );
        const backlog: number[] = [];
        do {
          writeFileSync(skipped, "0");
          const result = task.start({
            ...task.s3,
            S3_REPOSITORY: `s3:${minio.url}/off-site`,
            BACKUP_S3_KEY_ID: MINIO_KEYS.MINIO_ROOT_USER,
            BACKUP_S3_SECRET_KEY: MINIO_KEYS.MINIO_ROOT_PASSWORD,
            S3_UPLOAD_KIB: String(MIB_PER_SECOND * 1_024),
            STEP_SECONDS: "600",
          });
          expect(result.status && result).toBe(0);
          expect(folder.readStep("stored")).toContain("snapshot_id");
          backlog.push(Number(folder.readStep("backlog-bytes") ?? 0));
          expect(folder.readStep("copy-failed")).toEqual(
            backlog.at(-1) ? expect.stringContaining("more than one run") : undefined,
          );
          task.nextRun();
        } while (backlog.at(-1) && backlog.length < 15);

        const metrics = await (await fetch(`${minio.url}/minio/v2/metrics/cluster`)).text();
        const sent = Number(/^minio_s3_traffic_received_bytes\S* (\S+)/m.exec(metrics)?.[1]) / SIZE;
        console.log(`sent ${sent.toFixed(2)} times; MiB left: ${backlog.map((bytes) => Math.round(bytes / MIB))}`);
        expect(backlog.length).toBeGreaterThanOrEqual(5);
        expect(backlog).toEqual([...backlog.slice(0, -1).sort((a, b) => b - a), 0]);
        expect(sent).toBeGreaterThan(1);
        expect(sent).toBeLessThanOrEqual(1.3);

        const [copy, restored] = [join(folder.root, "copy"), join(folder.root, "restored")];
        await minio.runScript(`mc mirror --quiet gvfx/off-site ${copy}`);
        expect(task.restic(copy, "--no-lock", "restore", "latest", "--target", restored).status).toBe(0);
        expect(readFileSync(join(restored, folder.data, "objects/convex-files/a/b")).equals(content)).toBe(true);
      } finally {
        await minio.remove();
        folder.remove();
      }
    }, 900_000);
  },
);
