/** Tests the off-site copy with a real restic, and MinIO as the S3 server. */
import { spawnSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { createServer, type AddressInfo } from "node:net";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { AwsClient } from "aws4fetch";
import { describeUnless } from "../../systems/terraform/support/terraform";
import { ResticTask } from "./support/restic-task";
import { RunFolder } from "./support/run-folder";

const IMAGE = "pgsty/silo:RELEASE.2026-11-12T00-00-00Z";
const CONTAINER = `gvfx-test-s3-${process.pid}`;
const BUCKET = "gvfx-backups";
const KEY_ID = "backup-key-id";
const SECRET = randomBytes(16).toString("hex");

const docker = (...args: string[]) => spawnSync("docker", args, { encoding: "utf8" });
const succeeds = (command: string, ...args: string[]) =>
  spawnSync(command, args, { stdio: "ignore", timeout: 60_000 }).status === 0;

function missingPrerequisite(): string | undefined {
  if (!succeeds("restic", "version")) return "restic not found";
  if (!succeeds("docker", "version")) return "no Docker engine answers";
  return succeeds("docker", "image", "inspect", IMAGE) ? undefined : `no image ${IMAGE} here`;
}

/**
 * Returns a reason to skip if restic is older than production's 0.18, which only reports a missing bucket. restic 0.14
 * creates the bucket.
 */
function outdatedResticReason(): string | undefined {
  const { stdout } = spawnSync("restic", ["version"], { encoding: "utf8" });
  return /^restic 0\.(\d|1[0-7])\./.test(stdout) ? "restic is older than 0.18" : undefined;
}

const freePort = () =>
  new Promise<number>((resolve) => {
    const server = createServer().listen(0, "127.0.0.1", () => {
      const { port } = server.address() as AddressInfo;
      server.close(() => resolve(port));
    });
  });

describeUnless(missingPrerequisite(), "the off-site backup copy in S3", () => {
  let folder: RunFolder;
  let task: ResticTask;
  let repository: string;
  let address: string;

  const client = new AwsClient({ accessKeyId: KEY_ID, secretAccessKey: SECRET, service: "s3", region: "us-east-1" });
  const createBucket = (name: string) =>
    client.fetch(`${address}/${name}`, { method: "PUT" }).then(
      ({ ok }) => ok,
      () => false,
    );

  beforeAll(async () => {
    const port = await freePort();
    address = `http://127.0.0.1:${port}`;
    const { status, stderr } = docker(
      "run",
      "--detach",
      "--rm",
      "--name",
      CONTAINER,
      "--publish",
      `127.0.0.1:${port}:9000`,
      "--env",
      `MINIO_ROOT_USER=${KEY_ID}`,
      "--env",
      `MINIO_ROOT_PASSWORD=${SECRET}`,
      IMAGE,
      "server",
      "/data",
    );
    expect([status, stderr]).toEqual([0, expect.any(String)]);
    for (const end = Date.now() + 30_000; !(await createBucket(BUCKET)); await sleep(200))
      if (Date.now() > end) throw new Error(`MinIO took no bucket within 30 s: ${docker("logs", CONTAINER).stderr}`);
    repository = `s3:${address}/${BUCKET}/production`;

    folder = new RunFolder();
    task = new ResticTask(folder);
  });
  afterAll(() => {
    docker("rm", "--force", CONTAINER);
    folder?.remove();
  });

  /** Runs the `restic` task on a backup with the given content, with the S3 copy enabled. */
  function store(content: string, env: Readonly<Record<string, string>> = {}) {
    task.writeBaseBackup(content);
    return task.start({
      S3_REPOSITORY: repository,
      S3_REGION: "us-east-1",
      BACKUP_S3_KEY_ID: KEY_ID,
      BACKUP_S3_SECRET_KEY: SECRET,
      ...env,
    });
  }
  const fromS3 = (...args: string[]) =>
    spawnSync("restic", ["--no-cache", "-r", repository, "--password-file", join(folder.root, "key"), ...args], {
      encoding: "utf8",
      env: {
        ...process.env,
        AWS_ACCESS_KEY_ID: KEY_ID,
        AWS_SECRET_ACCESS_KEY: SECRET,
        AWS_DEFAULT_REGION: "us-east-1",
      },
    });

  test("is created, stays up to date, and restores the data after the node with the local repository is lost", () => {
    for (const content of ["one", "two"]) {
      const { status, stdout, stderr } = store(content);
      expect({ status, failed: folder.readStep("copy-failed"), copied: folder.readStep("copied"), stderr }).toEqual({
        status: 0,
        failed: undefined,
        copied: expect.stringContaining(" base run-1 "),
        stderr: expect.any(String),
      });
      expect(stdout + stderr).not.toContain(SECRET);
      task.nextRun();
    }
    expect(JSON.parse(fromS3("snapshots", "--json").stdout)).toHaveLength(2);
    expect(fromS3("dump", "latest", join(folder.data, "objects/convex-files/a/b")).stdout).toBe("two");
    expect(fromS3("check", "--read-data").status).toBe(0);
  }, 120_000);

  test("if S3 refuses the key, the run succeeds and reports the missing off-site copy", () => {
    const began = Date.now();
    const { status } = store("three", { BACKUP_S3_SECRET_KEY: "not-the-secret", STEP_SECONDS: "3600" });
    // The task fails within seconds on an idle machine. By itself, restic would retry for 15 minutes.
    expect(Date.now() - began).toBeLessThan(90_000);
    expect([status, folder.readStep("copied"), folder.readStep("copy-failed")]).toEqual([
      0,
      undefined,
      expect.stringMatching(/no off-site copy in S3: .*signature/i),
    ]);
    expect(JSON.parse(fromS3("snapshots", "--json").stdout)).toHaveLength(2);
  }, 120_000);

  describeUnless(outdatedResticReason(), "a missing bucket", () => {
    test("is reported as a failed off-site copy, and the first backup run after the bucket is created copies the missed backup", async () => {
      const late = { S3_REPOSITORY: `s3:${address}/created-late` };
      task.nextRun();
      expect([store("four", late).status, folder.readStep("copied"), folder.readStep("copy-failed")]).toEqual([
        0,
        undefined,
        expect.stringMatching(/no off-site copy in S3: .*bucket does not exist/),
      ]);
      const missed = folder.readStep("local")!.split(" ")[1];

      expect(await createBucket("created-late")).toBe(true);
      task.nextRun();
      expect([store("five", late).status, folder.readStep("copy-failed")]).toEqual([0, undefined]);
      expect(folder.readStep("s3")).toContain(` ${missed} base `);
    }, 180_000);
  });
});
