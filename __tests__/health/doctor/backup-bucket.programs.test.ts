/**
 * The off-site bucket's check against the real MinIO, and its address against the real restic. The node is a local
 * shell.
 */
import { parseS3Repository } from "../../../contracts/s3-repository";
import {
  checkOffSiteBackupBucket,
  createBackupBucketCheckOrSkip,
} from "../../../scripts/health/doctor/checks/backup-bucket";
import type { S3AccessKey } from "../../../scripts/health/doctor/checks/backup-bucket-probe";
import type { Connection } from "../../../scripts/systems/connection";
import { run } from "../../../scripts/systems/run";
import { existing } from "../../cluster/support/cluster";
import { isInstalled, MINIO_KEYS, MinioServer } from "../../data/backup/support/minio-server";
import { followOffSiteGuide, runAsAdministrator } from "../../data/backup/support/off-site-guide";
import { double, type Answer } from "../../guardian/support/doubles";
import { missingProgram } from "../../keys/secrets/support/dev-servers";
import { describeUnless } from "../../systems/terraform/support/terraform";

const WRITER = { accessKeyId: MINIO_KEYS.AWS_ACCESS_KEY_ID, secretAccessKey: MINIO_KEYS.AWS_SECRET_ACCESS_KEY };
const READER = { accessKeyId: MINIO_KEYS.BACKUP_STORE_KEY_ID, secretAccessKey: MINIO_KEYS.BACKUP_STORE_SECRET };
const ROOT = { accessKeyId: MINIO_KEYS.MINIO_ROOT_USER, secretAccessKey: MINIO_KEYS.MINIO_ROOT_PASSWORD };

const check = (repository: string, key: S3AccessKey) =>
  checkOffSiteBackupBucket({ repository, region: "us-east-1" }, key, async (script) => {
    expect(script).not.toContain(key.secretAccessKey);
    return (await run("sh", ["-s"], { input: script, env: { no_proxy: "*" } })).output.split("\n");
  });

describeUnless(
  isInstalled("minio") && isInstalled("mc") ? undefined : "minio or mc is not on PATH",
  "with MinIO",
  () => {
    const minio = new MinioServer(100);
    beforeAll(() => minio.create());
    afterAll(() => minio.remove());

    test("a writable bucket passes, and the check leaves no object behind", async () => {
      expect(await check(`s3:${minio.url}/convex-files/production`, WRITER)).toMatchObject({ verdict: "pass" });
      expect((await minio.write("GET", "convex-files?list-type=2")).text).not.toContain("<Key>");
    });

    const keep = (guide: string) => guide;
    const allowDeletes = (guide: string) => guide.replace(/"Deny"(, "Action": "s3:DeleteObjectVersion")/, '"Allow"$1');
    const allowOverwrites = (guide: string) => guide.replace(/"Deny"(, "Action": "s3:PutObject")/, '"Allow"$1');
    const omitLock = (guide: string) => guide.replace("--with-lock", "--with-versioning");
    const omitVersioning = (guide: string) => guide.replace("--with-lock", "");

    test.each([
      ["protected", keep, "", undefined],
      ["retained", keep, "mc retention set --default compliance 1d offsite/retained", undefined],
      ["unversioned", omitVersioning, "", "is not versioned"],
      ["suspended", omitLock, "mc version suspend offsite/suspended", "is not versioned"],
      ["deletable", allowDeletes, "", "can delete versions"],
      ["lock-only", allowDeletes, "mc retention set --default compliance 1d offsite/lock-only", "can delete versions"],
      ["overwritable", allowOverwrites, "", "can overwrite versions"],
      ["purgeable", omitLock, "", "can purge versions"],
    ])(
      'checking the bucket "%s" warns unless its object versions are protected from deletion and overwriting, and changes no object',
      async (bucket, edit, then, cause) => {
        const key = await followOffSiteGuide(minio, bucket, edit);
        await runAsAdministrator(minio, `${then}\necho kept >config; mc cp config offsite/${bucket}/production/`);
        const list = () => runAsAdministrator(minio, `mc ls --recursive offsite/${bucket}`);
        const before = await list();
        expect(await check(`s3:${minio.url}/${bucket}/production`, key)).toEqual({
          verdict: "pass",
          detail: expect.stringContaining(cause ?? "cannot delete its versions"),
          ...(cause && { warning: true, fix: expect.stringContaining("#protect-the-off-site-backup") }),
        });
        expect(await list()).toBe(before);
      },
    );

    test.each([
      ["absent", ROOT, "has no bucket absent"],
      ["convex-files", READER, "cannot write to convex-files: 403 AccessDenied"],
      [
        "convex-files",
        { ...WRITER, secretAccessKey: "wrong-key" },
        "cannot list convex-files: 403 SignatureDoesNotMatch",
      ],
    ])("the bucket %s fails if it is missing or the key lacks access (case %#)", async (bucket, key, detail) => {
      expect(await check(`s3:${minio.url}/${bucket}`, key)).toMatchObject({
        verdict: "fail",
        detail: expect.stringContaining(detail),
      });
    });
  },
);

test.each([
  ["refuses, and ignores the purge header", [403, 403, 400, 204, 204], "pass"],
  ["fails on the version", [503, 403, 400, 204, 204], "inconclusive"],
  ["does not understand the request", [400, 400, 400, 204, 204], "inconclusive"],
  ["drops a connection", [403, 403, 400, 0, 204], "inconclusive"],
  ["refuses every signature", [403, 403, 403, 403, 403], "inconclusive"],
])(
  "the backup bucket check passes or is inconclusive, without a warning, against a fake versioned S3 bucket that %s",
  async (_name, attempts, verdict) => {
    const answers = [200, 200, 204, ...attempts].map((status, index): Answer | undefined =>
      status ? { status, headers: { "X-Amz-Version-Id": `v+${index}/'` } } : undefined,
    );
    const server = await double(() => answers.shift());
    const outcome = await check(`s3:${server.url}/backups`, WRITER).finally(() => server.close());
    expect([outcome.verdict, "warning" in outcome]).toEqual([verdict, false]);
    expect(server.requests[3].query.get("versionId")).toBe("v+1/'");
    const written = new Set(server.requests.filter(({ method }) => method !== "GET").map(({ path }) => path));
    expect([...written]).toEqual([expect.stringMatching(/^\/backups\/gvfx-doctor-[\w-]{36}$/)]);
  },
);

test("the backup bucket check fails if the S3 endpoint is unreachable", async () => {
  expect(await check("s3:http://127.0.0.1:1/backups", WRITER)).toMatchObject({
    verdict: "fail",
    detail: expect.stringContaining("cannot reach"),
  });
});

test.each([
  [{}, 0],
  [{ BACKUP_S3_KEY_ID: "id", BACKUP_S3_SECRET_KEY: "key" }, 1],
])(
  "with the stored S3 credentials %j, doctor runs %i backup bucket checks; without credentials it lists the check as skipped",
  async (fields, count) => {
    const env = existing(
      (input) => void (input.dataPlane.backup.s3 = { repository: "s3:http://127.0.0.1:1/b-1", region: "x" }),
    );
    const connectionDouble = { env, secrets: () => ({ read: async () => ({ fields }) }) } as unknown as Connection;
    const { checks, skipped } = await createBackupBucketCheckOrSkip(connectionDouble);
    expect([checks.length, skipped.length]).toEqual([count, 1 - count]);
  },
);

describeUnless(missingProgram("restic"), "doctor and restic parse an S3 repository URL alike", () => {
  test.each(["Gold-Backups/a/b/", "gold_backups", "a.b/c"])(
    "restic requests the bucket and prefix that doctor parses from the path %s",
    async (path) => {
      const server = await double(() => ({ status: 403 }));
      const stop = new AbortController();
      const poll = setInterval(() => server.requests.length > 0 && stop.abort(), 50);
      const repository = `s3:${server.url}/${path}`;
      const env = {
        AWS_ACCESS_KEY_ID: "id",
        AWS_SECRET_ACCESS_KEY: "key",
        AWS_DEFAULT_REGION: "x",
        RESTIC_PASSWORD: "x",
      };
      const args = ["--no-cache", "--no-lock", "--repo", repository, "cat", "config"];
      await run("restic", args, { env, signal: stop.signal, accept: [1, 130] }).finally(() => clearInterval(poll));
      await server.close();
      const { bucket, prefix } = parseS3Repository(repository);
      const [{ path: requested, query }] = server.requests;
      expect(`${requested}${query.get("prefix") ?? ""}`.startsWith(`/${bucket}/${prefix}`)).toBe(true);
    },
  );
});
