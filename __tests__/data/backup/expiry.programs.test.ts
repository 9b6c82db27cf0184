/** Tests, with a real MinIO, that exports and import uploads expire, and that a restore creates their buckets. */
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { buildBucketLifecycle, objectstoreJob } from "../../../constructs/jobs/objectstore";
import { loadShellScript } from "../../../constructs/shell-script";
import { MAX_IMPORT_AGE } from "../../../contracts/convex-settings";
import { UNPINNED_IMAGES } from "../../../contracts/images";
import { BACKED_UP_BUCKETS, CONVEX_BUCKETS, EXPIRING_BUCKETS } from "../../../contracts/services";
import { Duration } from "../../../contracts/units";
import { production } from "../../access/support/identities";
import { waitFor } from "../../jobs/support/nomad-agent";
import { describeUnless } from "../../systems/terraform/support/terraform";
import { isInstalled, MinioServer } from "./support/minio-server";

const ALL_BUCKETS = Object.values(CONVEX_BUCKETS);
const IMPORTS = CONVEX_BUCKETS.S3_STORAGE_SNAPSHOT_IMPORTS_BUCKET;
const missing = isInstalled("minio") && isInstalled("mc") ? undefined : "minio and mc are not installed";

describeUnless(missing, "the expiry of Convex's exports and import uploads in MinIO", () => {
  const minio = new MinioServer(100);
  const status = async (path: string) => (await minio.convex.fetch(`${minio.url}/${path}`, { method: "HEAD" })).status;
  beforeAll(() => minio.create(), 120_000);
  afterAll(() => minio.remove());

  /** Writes an object with a modification time in the past, as MinIO's replication does. */
  async function putAged(path: string, age: Duration): Promise<void> {
    const headers = { "x-minio-source-mtime": new Date(Date.now() - age.milliseconds).toISOString() };
    expect((await minio.root.fetch(`${minio.url}/${path}`, { method: "PUT", body: "zip", headers })).status).toBe(200);
  }

  test("on an existing installation, old exports and uploads expire; a resumable import's uploads and all other objects stay", async () => {
    const earlierRules = JSON.stringify(buildBucketLifecycle(Duration.days(30)));
    for (const bucket of EXPIRING_BUCKETS)
      await minio.runScript(`echo '${earlierRules}' | mc ilm rule import gvfx/${bucket}`);
    for (const bucket of ALL_BUCKETS) {
      await putAged(`${bucket}/old`, Duration.days(10));
      await putAged(`${bucket}/resumable`, MAX_IMPORT_AGE.plus(Duration.hours(23)));
      expect(await status(`${bucket}/old`)).toBe(200);
    }
    await minio.setUpBuckets();
    for (const bucket of EXPIRING_BUCKETS) {
      await waitFor(`the expiry in ${bucket}`, async () => (await status(`${bucket}/old`)) === 404);
      // Convex's own cleanup deletes an export later, and stops at an error.
      for (const key of ["old", "absent"]) await minio.write("DELETE", `${bucket}/${key}`);
      const { config } = JSON.parse(await minio.runScript(`mc --json ilm rule ls gvfx/${bucket}`));
      expect(config.Rules).toMatchObject([
        { Expiration: { Days: 8 } },
        { NoncurrentVersionExpiration: { NoncurrentDays: 1 }, Expiration: { ExpiredObjectDeleteMarker: true } },
      ]);
    }
    for (const bucket of ALL_BUCKETS) expect(await status(`${bucket}/resumable`)).toBe(200);
    for (const bucket of BACKED_UP_BUCKETS) expect(await status(`${bucket}/old`)).toBe(200);
  }, 120_000);

  test("MinIO removes an incomplete multipart upload after the expiry time set by MINIO_API_STALE_UPLOADS_EXPIRY in its job", async () => {
    const setting = "MINIO_API_STALE_UPLOADS_EXPIRY";
    expect(objectstoreJob(production, UNPINNED_IMAGES).group.tasks[0].env).toMatchObject({ [setting]: "168h" });
    const [, id] = /<UploadId>(.+?)</.exec((await minio.write("POST", `${IMPORTS}/partial?uploads`)).text)!;
    const listParts = async () => (await minio.convex.fetch(`${minio.url}/${IMPORTS}/partial?uploadId=${id}`)).status;
    expect(await listParts()).toBe(200);
    await minio.kill();
    await minio.start({ [setting]: "1s", MINIO_API_STALE_UPLOADS_CLEANUP_INTERVAL: "1s" });
    await waitFor("the upload's removal", async () => (await listParts()) === 404);
  }, 120_000);

  test.each([
    ["today's backup", BACKED_UP_BUCKETS],
    ["a backup of an earlier release", ALL_BUCKETS],
  ])(
    "restoring %s creates all five Convex buckets, which then hold exactly the objects of that backup",
    async (_, contained) => {
      const folder = mkdtempSync(join(tmpdir(), "gvfx-load-"));
      try {
        for (const bucket of contained) {
          mkdirSync(join(folder, "from", bucket), { recursive: true });
          writeFileSync(join(folder, "from", bucket, "key"), bucket);
        }
        await minio.runScript(`mc rb --force ${ALL_BUCKETS.map((bucket) => `gvfx/${bucket}`).join(" ")}`);
        const script = loadShellScript("scripts/data/restore/verify/load-buckets.sh", {
          MAX_TRIES: 5,
          START_TIMEOUT_SECONDS: 1,
        })
          .replace("http://127.0.0.1:9000", minio.url)
          .replaceAll(/"\/(from|back)\//g, `"${folder}/$1/`);
        await minio.runScript(`BUCKETS="${ALL_BUCKETS.join(" ")}"\n${script}`);
        for (const bucket of ALL_BUCKETS) {
          expect(await status(bucket)).toBe(200);
          expect(readdirSync(join(folder, "back", bucket))).toEqual(contained.includes(bucket) ? ["key"] : []);
        }
      } finally {
        rmSync(folder, { recursive: true });
      }
    },
    120_000,
  );
});
