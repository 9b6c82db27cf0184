/**
 * Locks in the repositories, with a real restic and MinIO. Each run has its own host name, as its container has.
 * A double of `timeout` ends an upload early.
 */
import { spawn, spawnSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { waitFor } from "../../jobs/support/nomad-agent";
import { describeUnless } from "../../systems/terraform/support/terraform";
import { isInstalled, MINIO_KEYS, MinioServer } from "./support/minio-server";
import { resticMissing, ResticTask } from "./support/restic-task";
import { RunFolder } from "./support/run-folder";

jest.setTimeout(300_000);

const missing =
  resticMissing() ??
  (isInstalled("minio") && isInstalled("mc") ? undefined : "MinIO not found") ??
  (spawnSync("unshare", ["-ru", "hostname", "test"]).status === 0 ? undefined : "needs user namespaces");

describeUnless(missing, "a backup run", () => {
  let folder: RunFolder;
  let task: ResticTask;
  beforeEach(() => {
    folder = new RunFolder();
    task = new ResticTask(folder).withRepositories();
    const inContainer = `hostname "$NOMAD_ALLOC_ID"; PATH=${folder.root}/doubles:$PATH exec /bin/sh "$@"`;
    task.intercept("sh", `[ "$(hostname)" = "$NOMAD_ALLOC_ID" ] || exec unshare -ru sh -c '${inContainer}' sh "$@"`);
  });
  afterEach(() => folder.remove());

  const listLocks = (repository: string) => readdirSync(join(repository, "locks"));
  function runNext(env: Readonly<Record<string, string>>): void {
    task.nextRun();
    task.writeBaseBackup(randomBytes(1_024));
    const result = task.start(env);
    expect(result.status && result).toBe(0);
  }

  /** Runs the task, and kills a restic command once it has locked the repository. */
  function runAndKill(command: string, repository: string): void {
    const slowly = `restic "$@" --limit-upload 1 --limit-download 1`;
    task.intercept(
      "restic",
      `if [ "$2 $RESTIC_REPOSITORY" = "${command} ${repository}" ]; then
        ${slowly} & until ls ${repository}/locks | grep -qx '[0-9a-f]*'; do sleep 0.01; done; kill -9 $!; exit 137
      fi`,
    );
    runNext({ ...task.s3, KEEP_LAST: "1" });
    task.intercept("restic", "");
    expect(listLocks(repository)).toHaveLength(1);
  }

  test("reports an S3 outage that outlasts its upload, and the next run completes the off-site copy", async () => {
    const minio = new MinioServer(100);
    try {
      await minio.create();
      await minio.runScript(`mc mb gvfx/off-site && mc mirror --quiet ${task.remote} gvfx/off-site`);
      const s3 = {
        ...task.s3,
        S3_REPOSITORY: `s3:${minio.url}/off-site`,
        BACKUP_S3_KEY_ID: MINIO_KEYS.MINIO_ROOT_USER,
        BACKUP_S3_SECRET_KEY: MINIO_KEYS.MINIO_ROOT_PASSWORD,
      };
      task.writeBaseBackup(randomBytes(24 * 2 ** 20));
      const skipped = folder.write("skipped", "0");
      task.intercept("date", `[ "$1" != +%s ] || exec echo $(($(date +%s) + $(cat ${skipped})))`);
      task.intercept(
        "timeout",
        `if [ "$6" = copy ]; then
          left=$3; shift 3; timeout -s INT -k 2 25 "$@" &
          until "$1" --no-cache --no-lock list packs | grep -q .; do sleep 0.1; done
          kill -9 ${minio.process!.pid}; wait; echo $left >${skipped}; exit 124
        fi
        [ "$(cat ${skipped})" = 0 ] || { shift 3; set -- -s INT 2 "$@"; }`,
      );
      expect(task.start({ ...s3, S3_UPLOAD_KIB: "2048" }).status).toBe(0);
      const warning = folder.readStep("copy-failed");

      await minio.kill();
      await minio.start();
      const listS3Locks = () => minio.runScript("mc ls gvfx/off-site/locks/");
      expect(await listS3Locks()).not.toBe("");
      task.intercept("timeout", "");
      runNext(s3);
      expect([warning, folder.readStep("copy-failed"), await listS3Locks()]).toEqual([
        `no off-site copy in S3: dial tcp ${new URL(minio.url).host}: connect: connection refused\n`,
        undefined,
        "",
      ]);
      for (const run of ["run-1", "run-2"]) expect(folder.readStep("copied")).toContain(` base ${run} `);
    } finally {
      await minio.remove();
    }
  });

  describe.each(["local", "remote"] as const)("in the %s repository", (name) => {
    const readWarnings = () => [folder.readStep("check-failed"), folder.readStep("copy-failed")].join("");
    beforeEach(() => expect(task.start(task.s3).status).toBe(0));

    test("removes the stale exclusive restic lock that a killed earlier run left behind, and applies retention", () => {
      runAndKill("forget", task[name]);
      runNext({ ...task.s3, KEEP_LAST: "1" });
      expect([readWarnings(), listLocks(task[name]), task.bases(task[name])]).toEqual(["", [], ["run-3"]]);
    });

    test("leaves the restic lock of a running process in place, warns that it cannot prune, and still stores the backup and copies it off-site", async () => {
      if (name === "remote") runAndKill("copy", task.remote);
      const stale = listLocks(task[name]);
      const key = join(folder.root, "key");
      const live = spawn("restic", [
        "--no-cache",
        "-r",
        task[name],
        "--password-file",
        key,
        "backup",
        "--stdin",
        "--tag",
        "other",
      ]);
      const listLiveLocks = () => listLocks(task[name]).filter((id) => id.length === 64 && !stale.includes(id));
      try {
        await waitFor("the lock", async () => listLiveLocks().length > 0);
        const held = listLiveLocks();
        runNext({ ...task.s3, KEEP_LAST: "1" });
        expect(listLiveLocks()).toEqual(held);
        expect(readWarnings()).toMatch(/cannot be pruned.*locked by a restic process on /);
        expect(task.bases(task[name])).toContain("run-1");
        expect(folder.readStep("copied")).toContain(` base run-${stale.length + 2} `);
      } finally {
        live.stdin.end();
        await once(live, "exit");
      }
      runNext({ ...task.s3, KEEP_LAST: "1" });
      expect([readWarnings(), listLocks(task[name]), task.bases(task[name]).length]).toEqual(["", [], 1]);
    });
  });
});
