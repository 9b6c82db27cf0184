/**
 * Tests repository creation, backup, retention, checks and off-site copies with a real restic. A local folder
 * substitutes for S3.
 */
import { spawn, spawnSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { describeUnless } from "../../systems/terraform/support/terraform";
import { resticMissing, ResticTask } from "./support/restic-task";
import { RunFolder } from "./support/run-folder";
import { createWait } from "../../support/wait";

const until = createWait({ ms: 10_000, everyMs: 50 });

describeUnless(resticMissing(), "the restic backup repository", () => {
  let folder: RunFolder;
  let task: ResticTask;
  beforeEach(() => {
    folder = new RunFolder();
    task = new ResticTask(folder).withRepositories();
  });
  afterEach(() => folder.remove());

  const removeRepositories = () => [task.local, task.remote].forEach((path) => rmSync(path, { recursive: true }));
  const local = () => task.local;
  const remoteRepository = () => task.remote;
  const s3 = () => task.s3;
  const fill = (content: string) => task.writeBaseBackup(content);
  const store = (env: Readonly<Record<string, string>> = {}) => task.start(env);
  const nextRun = () => task.nextRun();
  const restic = (repository: string, ...args: string[]) => task.restic(repository, ...args);
  const snapshots = (repository: string) => task.snapshots(repository);

  test("is created by the first backup run, which stores all parts of the backup and checks it; the next run does not repeat the check", () => {
    removeRepositories();
    expect(store()).toMatchObject({ status: 0, stdout: expect.stringContaining("creating an empty one") });
    expect(JSON.parse(folder.readStep("stored")!)).toMatchObject({
      message_type: "summary",
      snapshot_id: expect.stringMatching(/^[0-9a-f]{8,}$/),
    });
    const [snapshot] = snapshots(local());
    expect([
      snapshot.tags,
      snapshot.hostname,
      snapshot.paths.map((path) => path.replace(`${folder.data}/`, "")).sort(),
    ]).toEqual([
      ["gvfx", "run:run-1", expect.stringMatching(/^started:.*Z$/), "system:7467700000000000001"],
      "gvfx",
      ["cluster", "manifest.json", "objects", "objects.jsonl", "postgres"],
    ]);
    expect([folder.readStep("checked"), folder.readStep("check-failed")]).toEqual(["", undefined]);
    expect(readdirSync(join(task.volume, "manifests"))).toEqual([`${snapshot.id}.json`]);
    nextRun();
    expect(store()).toMatchObject({ status: 0, stdout: expect.not.stringContaining("creating an empty one") });
    expect(folder.readStep("checked")).toBeUndefined();
  });

  test("keeps snapshots according to the retention settings", () => {
    for (const content of ["one", "two", "three", "four"]) {
      fill(content);
      expect(store().status).toBe(0);
      nextRun();
    }
    const kept = snapshots(local());
    expect(kept.map(({ tags }) => tags[1])).toEqual(["run:run-3", "run:run-4"]);
    expect(readdirSync(join(task.volume, "manifests")).sort()).toEqual(kept.map(({ id }) => `${id}.json`).sort());
  });

  test("a task that restarts after storing its backup does not store it twice", () => {
    expect([store().status, store().status]).toEqual([0, 0]);
    expect(snapshots(local())).toHaveLength(1);
  });

  test("accepts only the new encryption key after a key rotation, locally and in S3, and keeps its existing snapshots", async () => {
    expect(store(s3()).status).toBe(0);
    nextRun();
    const before = join(folder.root, "key-before");
    // Simulate two key rotations with no run in between, and a stale lock from a killed run.
    writeFileSync(before, "a key that no run has seen\nthe key\n");
    const killed = spawn(
      "restic",
      ["--no-cache", "-r", local(), "--password-file", join(folder.root, "key"), "backup", "--stdin"],
      { stdio: ["pipe", "ignore", "ignore"] },
    );
    await until(() => readdirSync(join(local(), "locks")).length > 0, "restic locks the repository");
    killed.kill("SIGKILL");
    // Until it is reaped, restic takes the process for a live one.
    await once(killed, "exit");
    writeFileSync(join(folder.root, "key"), "another key\n");
    expect(store({ ...s3(), KEY_BEFORE_FILE: before })).toMatchObject({
      status: 0,
      stdout: expect.stringContaining("adding the current key"),
    });
    const former = join(folder.root, "former");
    writeFileSync(former, "the key\n");
    for (const repository of [local(), remoteRepository()]) {
      expect(snapshots(repository)).toHaveLength(2);
      expect(
        spawnSync("restic", ["--no-cache", "-r", repository, "--password-file", former, "cat", "config"]).status,
      ).not.toBe(0);
    }
    // The previous key stays stored until the next rotation, but later runs must ignore it.
    nextRun();
    expect(store({ ...s3(), KEY_BEFORE_FILE: before })).toMatchObject({
      status: 0,
      stdout: expect.not.stringContaining("adding the current key"),
    });
  });

  test("is still accessed with the original encryption key if Nomad rewrites the key file during a backup run", () => {
    const bin = join(folder.root, "bin");
    const real = spawnSync("sh", ["-c", "command -v restic"], { encoding: "utf8" }).stdout.trim();
    mkdirSync(bin);
    // Wrap restic so that the key file changes after `restic backup`, as when Nomad renders a rotated key.
    const wrapper = `#!/bin/sh\n"${real}" "$@" || exit\n[ "$2" != backup ] || echo rotated >"${folder.root}/key"\n`;
    writeFileSync(join(bin, "restic"), wrapper, { mode: 0o755 });
    expect(store({ PATH: `${bin}:${process.env.PATH}` }).status).toBe(0);
    expect(readFileSync(join(folder.root, "key"), "utf8")).toBe("rotated\n");
    expect([folder.readStep("checked"), folder.readStep("check-failed")]).toEqual(["", undefined]);
    expect(readdirSync(folder.root).filter((name) => name.startsWith("key."))).toEqual([]);
  });

  test("gets no new snapshot if the encryption key is wrong, and the error names the key's secret (ops/backup)", () => {
    expect(store().status).toBe(0);
    nextRun();
    writeFileSync(join(folder.root, "key"), "another key\n");
    const { status, stderr } = store();
    expect([status, stderr, folder.readStep("stored")]).toEqual([
      1,
      expect.stringContaining("does not open with the current key (ops/backup)"),
      undefined,
    ]);
    expect(folder.readStep("failed")).toContain("does not open");
  });

  test.each(["postgres", "objects", "objects.jsonl", "cluster", "manifest.json"])(
    "a run that lacks %s fails and stores nothing, because restic would skip the missing path",
    (part) => {
      rmSync(join(folder.data, part), { recursive: true });
      expect(store()).toMatchObject({
        status: 1,
        stderr: expect.stringMatching(new RegExp(`restic: ${part}.* is missing from the run`)),
      });
      expect(folder.readStep("stored")).toBeUndefined();
    },
  );

  /** Makes the next repository check read the given part (1 to 7) of the data. */
  const setNextCheckPart = (part: number) => writeFileSync(join(folder.root, "volume/checked"), `0 ${part}\n`);
  const readVolumeFile = (name: string) =>
    existsSync(join(folder.root, "volume", name))
      ? readFileSync(join(folder.root, "volume", name), "utf8").trim()
      : undefined;
  /**
   * Returns the path of the repository's largest pack file, which holds the backed-up data. The others hold metadata.
   */
  function largestPack(): string {
    const packs = readdirSync(join(local(), "data"), { recursive: true, withFileTypes: true }).filter((entry) =>
      entry.isFile(),
    );
    return packs
      .map((entry) => join(entry.parentPath, entry.name))
      .sort((a, b) => statSync(b).size - statSync(a).size)[0];
  }

  test("stays marked as damaged until the damaged subset passes a restic check, and pruning is suspended locally and in S3 until then", () => {
    fill(randomBytes(2 ** 18).toString("base64"));
    expect(store(s3()).status).toBe(0);
    const file = largestPack();
    const intact = readFileSync(file);
    const broken = Buffer.from(intact);
    broken[1000] ^= 1;
    const put = (bytes: Buffer) => (rmSync(file), writeFileSync(file, bytes));
    put(broken);
    // `restic check` assigns a pack file to one of the seven parts by the first byte of the pack's id.
    const part = String((parseInt(basename(file).slice(0, 2), 16) % 7) + 1);
    nextRun();
    setNextCheckPart(Number(part));
    fill("two");
    expect(store({ ...s3(), KEEP_LAST: "9" }).status).toBe(0);
    expect([folder.readStep("check-failed"), readVolumeFile("damaged")]).toEqual([
      expect.stringMatching(new RegExp(`^part ${part} of 7 of the repository is damaged, so pruning is suspended`)),
      part,
    ]);
    const before = [snapshots(local()).length, snapshots(remoteRepository()).length];
    for (const content of ["later", "later still"]) {
      nextRun();
      fill(content);
      expect(store({ ...s3(), KEEP_LAST: "1" }).status).toBe(0);
      expect([folder.readStep("checked"), folder.readStep("check-failed")]).toEqual([
        undefined,
        expect.stringMatching(new RegExp(`^part ${part} of 7 of the repository is damaged`)),
      ]);
    }
    expect([snapshots(local()).length, snapshots(remoteRepository()).length]).toEqual(before.map((count) => count + 2));
    // A check that times out must not count as passed.
    nextRun();
    expect(store({ ...withHangingCommand("check"), KEEP_LAST: "1", RUN_SECONDS: "0" }).status).toBe(0);
    expect([readVolumeFile("damaged"), folder.readStep("check-failed")]).toEqual([
      part,
      expect.stringMatching(/could not be checked in this run.*\n.*was found damaged and has not passed a check since/),
    ]);
    put(intact);
    nextRun();
    expect(store({ KEEP_LAST: "1", KEEP_DAILY: "0", KEEP_WEEKLY: "0" }).status).toBe(0);
    expect([readVolumeFile("damaged"), folder.readStep("check-failed"), folder.readStep("checked")]).toEqual([
      undefined,
      undefined,
      "",
    ]);
    expect(readVolumeFile("checked")).toMatch(new RegExp(` ${(Number(part) % 7) + 1}$`));
    expect(snapshots(local())).toHaveLength(1);
  }, 120_000);

  /** Returns an environment in which the given restic subcommand hangs until it times out. */
  function withHangingCommand(command: string): Readonly<Record<string, string>> {
    const bin = join(folder.root, "bin");
    mkdirSync(bin, { recursive: true });
    writeFileSync(
      join(bin, "restic"),
      `#!/bin/sh\nif [ "$2" = ${command} ]; then exec sleep 300; fi\nPATH=${process.env.PATH} exec restic "$@"\n`,
      { mode: 0o755 },
    );
    // Replace `timeout` with a script that logs the requested limit, but interrupts the hanging command after a second.
    writeFileSync(
      join(bin, "timeout"),
      `#!/bin/sh\n[ "$1" = -s ] || exec /usr/bin/timeout "$@"\necho "$6 $3" >>"${join(folder.data, "timeouts")}"\n` +
        `shift 3\nPATH=${bin}:${process.env.PATH}\n[ "$3" = ${command} ] && exec /usr/bin/timeout -s INT 1 "$@"\n` +
        `exec "$@"\n`,
      { mode: 0o755 },
    );
    return { PATH: `${bin}:${process.env.PATH}` };
  }

  test("is checked for at most two minutes when the backup run has exceeded its interval, and a check that times out is reported", () => {
    expect(store({ ...withHangingCommand("check"), RUN_SECONDS: "-100000" }).status).toBe(0);
    expect([
      folder.readStep("stored"),
      folder.readStep("checked"),
      folder.readStep("check-failed"),
      readVolumeFile("damaged"),
    ]).toEqual([
      expect.stringContaining("snapshot_id"),
      undefined,
      expect.stringContaining("could not be checked in this run"),
      undefined,
    ]);
    const seconds = Number(/^check (\d+)$/m.exec(readFileSync(join(folder.data, "timeouts"), "utf8"))?.[1]);
    expect(seconds).toBeGreaterThan(100);
    expect(seconds).toBeLessThanOrEqual(120);
  });

  test("is unlocked by the next backup run if a killed run left a stale lock, but a run waits while another run is still using it", async () => {
    expect(store().status).toBe(0);
    nextRun();
    fill("two");
    const bin = join(folder.root, "bin");
    mkdirSync(bin);
    // Double: the first `restic backup` finds a lock. restic.locks.programs.test.ts has real ones.
    writeFileSync(
      join(bin, "restic"),
      `#!/bin/sh\nif [ "$2" = backup ] && mkdir "${bin}/once" 2>/dev/null; ` +
        `then echo "unable to create lock in backend: repository is already locked exclusively by PID 7 on 3f2a by ` +
        `root (UID 0, GID 0)" >&2; exit 1; fi\nPATH=${process.env.PATH} exec restic "$@"\n`,
      { mode: 0o755 },
    );
    const env = { PATH: `${bin}:${process.env.PATH}` };
    expect(store(env)).toMatchObject({
      status: 0,
      stderr: expect.stringContaining("already locked"),
    });
    expect(snapshots(local())).toHaveLength(2);
    nextRun();
    const other = spawn("flock", [join(folder.root, "volume/running"), "sleep", "30"], { detached: true });
    try {
      await until(
        () => spawnSync("flock", ["-n", join(folder.root, "volume/running"), "true"]).status === 1,
        "the other process locks volume/running",
      );
      expect(store({ STEP_SECONDS: "1" })).toMatchObject({
        status: 1,
        stdout: expect.stringContaining("waiting for another run"),
        stderr: expect.stringContaining("another run of this job holds the repository"),
      });
    } finally {
      process.kill(-other.pid!, "SIGKILL");
    }
  });

  test("gets no new snapshot if free disk space is below the reserve, and the error says to free disk space", () => {
    const bin = join(folder.root, "bin");
    mkdirSync(bin);
    writeFileSync(join(bin, "df"), "#!/bin/sh\necho Filesystem\necho /dev/sda 100 99 1023 99% /backups\n", {
      mode: 0o755,
    });
    expect(store({ PATH: `${bin}:${process.env.PATH}` })).toMatchObject({
      status: 1,
      stderr: expect.stringMatching(/only 0 MiB are free .*1 MiB are reserved.*free disk space/),
    });
    expect(folder.readStep("stored")).toBeUndefined();
  });

  test("has its id recorded by each backup run; an accept-repository file approves a replaced repository for one run only", () => {
    expect(store().status).toBe(0);
    const first = folder.readStep("repository");
    expect(first).toMatch(/^[0-9a-f]{64}\n$/);
    nextRun();
    rmSync(local(), { recursive: true });
    writeFileSync(join(folder.root, "volume/accept-repository"), "");
    expect(store().status).toBe(0);
    expect([
      folder.readStep("repository") === first,
      folder.readStep("accepted"),
      readVolumeFile("accept-repository"),
    ]).toEqual([false, "", undefined]);
    nextRun();
    expect(store().status).toBe(0);
    expect(folder.readStep("accepted")).toBeUndefined();
  });

  test("is copied to a new off-site repository, which later backup runs keep up to date", () => {
    removeRepositories();
    expect(store(s3())).toMatchObject({ status: 0 });
    expect([folder.readStep("copied"), folder.readStep("copy-failed")]).toEqual([
      expect.stringContaining(" base run-1 "),
      undefined,
    ]);
    nextRun();
    fill("two");
    const { stdout, stderr } = store(s3());
    expect(stdout + stderr).not.toContain("s3-secret");
    expect(snapshots(remoteRepository())).toHaveLength(2);
    expect(restic(remoteRepository(), "dump", "latest", `${folder.data}/objects/convex-files/a/b`).stdout).toBe("two");
    expect(restic(remoteRepository(), "check", "--read-data").status).toBe(0);
  });

  test("is recreated with the S3 repository's chunker parameters after the local volume is lost, and S3 keeps the old backups", () => {
    removeRepositories();
    expect(store(s3()).status).toBe(0);
    nextRun();
    rmSync(task.volume, { recursive: true });
    mkdirSync(task.volume);
    expect(store(s3()).status).toBe(0);
    const chunker = (repository: string) => JSON.parse(restic(repository, "cat", "config").stdout).chunker_polynomial;
    expect(chunker(local())).toBe(chunker(remoteRepository()));
    expect(snapshots(remoteRepository()).map(({ tags }) => tags[1])).toEqual(["run:run-1", "run:run-2"]);
  });

  test("a failed off-site copy is recorded, but does not fail the run", () => {
    removeRepositories();
    expect(store({ ...s3(), BACKUP_S3_SECRET_KEY: "" }).status).toBe(0);
    expect([folder.readStep("copied"), folder.readStep("copy-failed")]).toEqual([
      undefined,
      expect.stringContaining("BACKUP_S3_KEY_ID and BACKUP_S3_SECRET_KEY are not set (ops/backup-access)"),
    ]);
    expect(existsSync(join(folder.data, "steps/stored"))).toBe(true);
    writeFileSync(remoteRepository(), "a file in its place");
    expect(store(s3()).status).toBe(0);
    expect(folder.readStep("copy-failed")).toContain("no off-site copy in S3: ");
  });
});
