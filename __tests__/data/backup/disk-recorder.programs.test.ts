/** Tests the recording of disk use against a real MinIO with the backup's policy, and a double of Nomad's variable. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync, statfsSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { backupStreamJobRules, guardianJobRules, readerRules } from "../../../constructs/access/nomad-rules";
import { backupStreamJob } from "../../../constructs/jobs/backup-stream";
import { bundleFile } from "../../../constructs/jobs/runtime-bundle.cjs";
import { DISK_USAGE_VARIABLE, type Disk, type DiskUsage } from "../../../contracts/disk-usage";
import { DiskUsageRecorder, type DiskRecorderSettings } from "../../../runtime/backup/disk-recorder";
import { DAY, GIB, simulateDisk, START } from "../../guardian/support/disk-history";
import { double, type Double } from "../../guardian/support/doubles";
import { waitFor } from "../../jobs/support/nomad-agent";
import { environment, pinned } from "../../jobs/support/example-environment";
import { describeUnless } from "../../systems/terraform/support/terraform";
import { BUN, HAS_BUN } from "../convex/support/double-process";
import { isInstalled, MINIO_KEYS, MinioServer } from "./support/minio-server";

test("Nomad ACLs let the backup stream job write the disk usage variable, and the guardian job and the reader token only read it", () => {
  const granted = [backupStreamJobRules, guardianJobRules, readerRules].map(
    (rules) => rules("gvfx").namespace.gvfx.variables?.path[DISK_USAGE_VARIABLE]?.capabilities,
  );
  expect(granted).toEqual([["read", "write"], ["read"], ["read"]]);
});

describeUnless(
  ["minio", "mc"].every(isInstalled) ? undefined : "minio or mc is not installed",
  "the disk usage recorder",
  () => {
    let minio: MinioServer;
    let nomad: Double;
    let folder: string;
    let settings: DiskRecorderSettings;
    let items: Record<string, string> | undefined;
    let isReadable: boolean;
    let now: number;

    beforeAll(async () => {
      folder = mkdtempSync(join(tmpdir(), "gvfx-disks-"));
      nomad = await double(({ method, path, body }) => {
        if (path !== `/v1/var/${DISK_USAGE_VARIABLE}` || (method === "GET" && !isReadable)) return { status: 500 };
        if (method === "PUT") items = JSON.parse(body).Items;
        return items ? { status: 200, body: { Items: items } } : { status: 404 };
      });
      minio = new MinioServer(100);
      await minio.create();
      const templates = backupStreamJob(environment, pinned).group.tasks.flatMap((task) => task.templates ?? []);
      const ofJob = JSON.parse(templates.find(({ destination }) => destination === "local/settings.json")!.data);
      const local = { objectstore: minio.url, streamsFolder: folder };
      settings = { ...ofJob, ...local, disks: { ...ofJob.disks, backupFolder: folder } };
    }, 120_000);
    beforeEach(() => void ([items, isReadable, now] = [undefined, true, START + 4 * DAY]));
    afterAll(async () => {
      await Promise.all([minio.remove(), nomad.close()]);
      rmSync(folder, { recursive: true });
    });

    const recorded = (disk: Disk): DiskUsage => JSON.parse(items![disk]);
    const createRecorder = (
      keyId: string = MINIO_KEYS.BACKUP_STORE_KEY_ID,
      secret: string = MINIO_KEYS.BACKUP_STORE_SECRET,
    ) =>
      new DiskUsageRecorder(
        settings,
        { address: nomad.url, token: "token" },
        { keyId, secret },
        { now: () => now, log: () => undefined },
      );

    test("runs in the backup's object mirror task, and publishes the free space of the data disk and the backup disk to Nomad", async () => {
      const file = join(folder, "settings.json");
      writeFileSync(file, JSON.stringify(settings));
      const task = spawn(
        HAS_BUN ? BUN : process.execPath,
        [bundleFile(join(__dirname, "../../.."), "backup"), "mirror", file],
        {
          env: { PATH: process.env.PATH, ...MINIO_KEYS, NOMAD_ADDR: nomad.url, NOMAD_TOKEN: "token" },
          stdio: "ignore",
        },
      );
      try {
        await waitFor("the disk usage", async () => items?.data !== undefined);
        expect(task.exitCode).toBeNull();
      } finally {
        if (task.kill("SIGKILL")) await once(task, "exit");
      }
      const { bavail, bsize } = statfsSync(folder);
      // Other tests write to this disk meanwhile.
      for (const disk of ["data", "backup"] as const)
        expect(Math.abs(recorded(disk).freeBytes - bavail * bsize)).toBeLessThan(GIB);
    });

    test("a restarted recorder continues the same node's usage history, and does not overwrite a stored history that it could not read", async () => {
      const before = { data: simulateDisk("server-1", 3, () => 1), backup: simulateDisk("another", 3, () => 1) };
      [items, isReadable] = [before, false];
      const recorder = createRecorder();
      await expect(recorder.record()).rejects.toThrow("500");
      expect(items).toBe(before);
      isReadable = true;
      await recorder.record();
      expect([recorded("data").peaks.length, recorded("backup").peaks.length]).toEqual([5, 1]);
    });

    test("publishes every five minutes, also after the clock steps back", async () => {
      const recorder = createRecorder();
      const published: number[] = [];
      for (const minute of [20, 24, 25, 15]) {
        now = START + minute * 60_000;
        await recorder.record();
        published.push(new Date(recorded("data").measuredAt).getUTCMinutes());
      }
      expect(published).toEqual([20, 20, 25, 15]);
    });

    test("records only the backup disk's usage if MinIO denies the request for the data disk's usage", async () => {
      const recorder = createRecorder(MINIO_KEYS.AWS_ACCESS_KEY_ID, MINIO_KEYS.AWS_SECRET_ACCESS_KEY);
      await expect(recorder.record()).rejects.toThrow(/data disk.*403/);
      expect(Object.keys(items!)).toEqual(["backup"]);
    });

    test("the backup's MinIO access key, which may read disk usage, is denied the admin request that lists users", async () => {
      expect((await minio.backup.fetch(`${minio.url}/minio/admin/v3/list-users`)).status).toBe(403);
    });
  },
);
