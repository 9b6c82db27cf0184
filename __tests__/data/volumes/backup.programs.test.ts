import { execFileSync } from "node:child_process";
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { NOT_RESTORED_FILE } from "../../../contracts/service-volumes";
import { describeUnless } from "../../systems/terraform/support/terraform";
import { isInstalled, MinioServer } from "../backup/support/minio-server";
import { resticMissing } from "../backup/support/restic-task";
import { SERVICES, withServices } from "./support/environment";
import { VolumePlatform } from "./support/platform";

jest.setTimeout(600_000);

const missing = resticMissing() ?? (["minio", "mc"].every(isInstalled) ? undefined : "minio or mc not found");
const inFolder = (cwd: string, script: string): string =>
  execFileSync("sh", ["-ec", script], { cwd, encoding: "utf8" });
/** Describes every file's type, owner, mode, links and content. */
const describeTree = (folder: string): string =>
  inFolder(folder, "find . -printf '%p %y %U:%G %m %n %l\\n' | sort; find . -type f -exec sha256sum {} + | sort");

describeUnless(missing, "the backup of the services' volumes, as one history", () => {
  const minio = new MinioServer(100);
  let platform: VolumePlatform;
  let original: string;
  const restore = (...flags: string[]) => platform.gvfx("restore", "--volume", "redis", ...flags);
  const counts = (name: string): number[] =>
    [platform.backup.local, platform.backup.remote].map((repository) => platform.count(repository, name));
  /** Makes the tasks' clock run ahead. */
  const advance = (hours: number): void =>
    platform.backup.intercept("date", `[ "$*" != +%s ] || { echo $(($(date +%s) + ${hours * 3_600})); exit; }`);

  beforeAll(async () => {
    await minio.create();
    platform = new VolumePlatform(minio);
    inFolder(
      platform.volume("redis"),
      `mkdir -m 0750 "a folder" empty; head -c 300000 /dev/urandom >"a folder/dump"; chmod 0640 "a folder/dump"
      echo one >state; ln state twin; ln -s ../nowhere dangling; mkfifo pipe; chmod 0777 .
      [ "$(id -u)" != 0 ] || chown -hR 999:998 .`,
    );
    writeFileSync(join(platform.volume("notes"), "note"), "text");
    original = describeTree(platform.volume("redis"));
  });
  afterAll(async () => {
    await minio.remove();
    platform.folder.remove();
  });

  test("before the first snapshot nothing warns, and the listing says what the backups lack", async () => {
    expect(platform.store()).toBe("");
    const { said } = await platform.gvfx("backups");
    expect(said).toMatch(/volume redis +NO snapshot/);
    expect(said).toMatch(/volume cache +NOT backed up: only a cache/);
  });

  test("a snapshot reaches the backup node and S3 once, and a volume that opted out reaches neither", async () => {
    expect(platform.stage()).toMatchObject({ status: 0 });
    expect(platform.store() + platform.store()).toBe("");
    expect([counts("redis"), counts("notes"), counts("cache")]).toEqual([
      [1, 1],
      [1, 1],
      [0, 0],
    ]);
    expect((await platform.gvfx("backups", "--from", "s3")).said).toMatch(/volume redis +1 snapshot; the newest is/);
  });

  test("a restore that is unconfirmed, only planned, or of an unknown snapshot changes nothing", async () => {
    inFolder(platform.volume("redis"), "echo two >state; rm dangling");
    const before = describeTree(platform.path("server-1"));
    expect(await restore()).toMatchObject({ code: 1, said: expect.stringContaining("--confirm production") });
    expect(await restore("--plan")).toMatchObject({ code: 0 });
    expect(await restore("--at", "2d", "--confirm", "production")).toMatchObject({ code: 2 });
    expect(await platform.gvfx("restore", "--volume", "../x", "--confirm", "production")).toMatchObject({ code: 2 });
    expect([describeTree(platform.path("server-1")), platform.calls]).toEqual([before, []]);
  });

  test("a restore brings back owners, modes and links, restarts the service, and keeps the replaced data", async () => {
    const changed = describeTree(platform.volume("redis"));
    const { code, said } = await restore("--confirm", "production");
    expect([code, said]).toEqual([0, expect.stringContaining("is restored")]);
    expect(describeTree(platform.volume("redis"))).toBe(original);
    expect(describeTree(/previous data is in (\S+)/.exec(said)![1])).toBe(changed);
    expect(platform.calls.splice(0).filter((call) => call.endsWith("redis"))).toEqual([
      "stop gvfx-svc-redis",
      "start gvfx-svc-redis",
    ]);
    for (const node of ["server-1", "server-2"])
      expect(existsSync(platform.path(node, "gvfx-services/.restore"))).toBe(false);
  });

  test("backups continue after a restore of the app's data has emptied the staging bucket, and earlier ones stay", async () => {
    await minio.runScript("mc --quiet rb --force gvfx/gvfx-volumes");
    expect(platform.store()).toBe("");
    inFolder(platform.volume("redis"), "echo three >state");
    expect(platform.stage()).toMatchObject({ status: 0 });
    expect([platform.store(), counts("redis")]).toEqual(["", [2, 2]]);
    const { volumes } = JSON.parse((await platform.gvfx("backups", "--json")).said);
    await restore("--snapshot", volumes[0].snapshots[1].id.slice(0, 8), "--confirm", "production");
    expect(describeTree(platform.volume("redis"))).toBe(original);
  });

  test("on a new disk the service does not start, its backups are left alone and turn late, and S3 restores it", async () => {
    rmSync(platform.volume("redis"), { recursive: true });
    mkdirSync(platform.volume("redis"));
    writeFileSync(join(platform.volume("redis"), NOT_RESTORED_FILE), "");
    expect(platform.guard("redis")).toMatchObject({ status: 78, stderr: expect.stringContaining("--volume redis") });
    advance(4);
    expect(platform.stage()).toMatchObject({
      status: 1,
      stderr: expect.stringContaining("redis: it does not have its data"),
    });
    expect(platform.store()).toMatch(/^the backup of the volume of redis is late[^\n]*\n$/);
    expect([counts("redis"), counts("notes")]).toEqual([
      [2, 2],
      [3, 3],
    ]);

    platform.pinnedTo = "server-2";
    platform.calls.length = 0;
    const { code, said } = await restore("--from", "s3", "--confirm", "production");
    expect([code, said, platform.calls]).toEqual([0, expect.stringContaining("deploy app"), []]);
    expect(readFileSync(join(platform.volume("redis"), "state"), "utf8")).toBe("three\n");
    expect(platform.guard("redis").status).toBe(0);
  });

  test("a volume without backups starts empty on a new disk", () => {
    writeFileSync(join(platform.volume("cache"), NOT_RESTORED_FILE), "");
    expect([platform.guard("cache").status, readdirSync(platform.volume("cache"))]).toEqual([0, []]);
  });

  test("the staging repository is recreated after its folder was removed, as the guide advises for a damaged one", () => {
    rmSync(join(minio.folder, "data/gvfx-volumes"), { recursive: true });
    expect(platform.stage()).toMatchObject({ status: 0 });
  });

  test.each([
    ["error: open /v/tmp: no such file or directory", 0],
    ["error: read /v/state: input/output error", 1],
  ])("a snapshot that skips a file fails, unless the service has deleted that file: %s", (error, status) => {
    const report = `printf '%s\\n' '${error}' 'Warning: at least one source file could not be read' >&2; exit 3`;
    platform.backup.intercept("restic", `case " $* " in *" backup "*) ${report} ;; esac`);
    expect(platform.stage().status).toBe(status);
    platform.backup.intercept("restic", "");
  });

  test("a snapshot that would fill the data node's disk fails, and one that cannot reach S3 warns", () => {
    expect(platform.stage({ RESERVE_MIB: "999999999" })).toMatchObject({
      status: 1,
      stderr: expect.stringContaining("MiB are free"),
    });
    advance(5);
    expect(platform.stage()).toMatchObject({ status: 0 });
    const refuseVolumes = `case "$RESTIC_REPOSITORY $*" in */s3\\ *gvfx-volume*) echo refused >&2; exit 1 ;; esac`;
    platform.backup.intercept("restic", refuseVolumes);
    expect(platform.store()).toBe("a service's volume has no current copy in S3: refused\n");
  });

  test("retention bounds each volume's snapshots, and keeps those of a removed service and the app's", async () => {
    platform.env = { ...platform.env, services: withServices({ redis: SERVICES.redis }).services };
    platform.backup.intercept("restic", `set -- $(echo "$*" | sed 's/--keep-last 24/--keep-last 2/')`);
    advance(6);
    expect(platform.stage()).toMatchObject({ status: 0 });
    expect([platform.store(), counts("redis"), counts("notes")]).toEqual(["", [2, 2], [2, 2]]);
    expect(platform.backup.bases(platform.backup.remote)).not.toEqual([]);
    expect((await platform.gvfx("backups")).said).toMatch(
      /volume notes +NOT backed up: no service has this volume now. 2 snapshots/,
    );
  });
});
