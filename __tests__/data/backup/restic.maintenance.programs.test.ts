/** Tests slow checks, off-site damage and its runbook, and verified backups. A folder substitutes for S3. */
import { execSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { REHEARSAL_DUE_FILE } from "../../../contracts/backup-rehearsal";
import { describeUnless } from "../../systems/terraform/support/terraform";
import { createCheapRepository } from "./support/cheap-repository";
import { resticMissing, ResticTask } from "./support/restic-task";
import { RunFolder } from "./support/run-folder";

jest.setTimeout(300_000);

const RUNBOOK = readFileSync("docs/runbooks/off-site.md", "utf8");
const [REQUEST_REPAIR, REQUEST_REHEARSAL] = RUNBOOK.match(/(?<=`)touch [^`]+/g)!;
const REPAIRED = /Expected: `([^`]+)`/.exec(RUNBOOK)![1];

describeUnless(resticMissing(), "restic repository maintenance", () => {
  let folder: RunFolder;
  let task: ResticTask;
  beforeEach(() => {
    folder = new RunFolder();
    task = new ResticTask(folder).withRepositories();
  });
  afterEach(() => folder.remove());

  const file = (name: string) => join(task.volume, name);
  const follow = (command: string) => execSync(command.replace("VOLUMES_ROOT/gvfx-backup", task.volume));
  function run(env: Readonly<Record<string, string>> = {}): string {
    if (existsSync(folder.steps)) task.nextRun();
    const result = task.start({ ...task.s3, ...env });
    expect(result).toMatchObject({ status: 0 });
    return result.stdout;
  }
  const dataPacks = (repository: string) =>
    readdirSync(join(repository, "data"), { recursive: true, encoding: "utf8" })
      .map((name) => join(repository, "data", name))
      .filter((path) => statSync(path).size > 2 ** 17);
  function replaceVolume(): void {
    rmSync(task.volume, { recursive: true });
    mkdirSync(task.volume);
    createCheapRepository(task.local, "the key");
  }

  test("a repository check that times out does not block retention or pruning, and later runs check smaller subsets of the data", () => {
    // Doubles: a check of a seventh or a fourteenth moves the clock an hour ahead, and is interrupted.
    const hours = folder.write("hours", "");
    task.intercept("date", `[ "$1" != +%s ] || exec echo $(($(date +%s) + 3600 * $(wc -l <${hours})))`);
    task.intercept("restic", `case "$*" in *subset=*/7 | *subset=*/14) echo >>${hours}; exit 130 ;; esac`);
    const env = { KEEP_LAST: "1", CHECK_SECONDS: "0" };
    for (const name of ["run-1", "run-2"]) {
      task.writeBaseBackup(randomBytes(2 ** 18));
      run(env);
      for (const repository of [task.local, task.remote])
        expect([task.bases(repository), dataPacks(repository).length]).toEqual([[name], 1]);
      expect([folder.readStep("checked"), folder.readStep("check-failed")]).toEqual([
        undefined,
        expect.stringContaining("could not be checked"),
      ]);
    }
    run(env);
    expect([folder.readStep("checked"), readFileSync(file("checked"), "utf8")]).toEqual([
      "",
      expect.stringMatching(/ 2 28\n/),
    ]);
  });

  function flipBit(pack: string): void {
    const bytes = readFileSync(pack);
    bytes[100_000] ^= 1;
    rmSync(pack);
    writeFileSync(pack, bytes);
  }

  test.each([
    ["damaged", flipBit],
    ["missing", (pack: string) => rmSync(pack)],
  ])(
    "a %s pack file in the off-site restic repository is reported by every backup run, until it is repaired as the runbook says",
    (_what, damage) => {
      const content = randomBytes(2 ** 18).toString("base64");
      const restored = () => task.restic(task.remote, "dump", "latest", `${folder.data}/objects/convex-files/a/b`);
      const env = { KEEP_LAST: "9" };
      task.writeBaseBackup(content);
      run(env);
      const [pack] = dataPacks(task.remote);
      damage(pack);
      rmSync(file("checked"));
      writeFileSync(file("checked-s3"), `0 ${(parseInt(basename(pack).slice(0, 2), 16) % 28) + 1}\n`);
      const downloads = folder.write("downloads", "");
      task.intercept("restic", `case "$*" in *subset=*/28) echo check >>${downloads} ;; esac`);
      for (const KEEP_LAST of ["9", "1"]) {
        run({ KEEP_LAST });
        expect(["copied", "checked", "check-failed"].map((step) => folder.readStep(step))).toEqual([
          undefined,
          undefined,
          expect.stringContaining("docs/runbooks/off-site.md"),
        ]);
      }
      expect([restored().status, readFileSync(downloads, "utf8")]).toEqual([1, "check\n"]);

      follow(REQUEST_REPAIR);
      expect(run(env)).toContain(REPAIRED);
      expect(task.bases(task.remote)).toEqual(["run-1", "run-2", "run-3", "run-4"]);
      expect([restored().stdout === content, task.restic(task.remote, "check", "--read-data").status]).toEqual([
        true,
        0,
      ]);
      follow(REQUEST_REHEARSAL);
      expect([REHEARSAL_DUE_FILE, "damaged-s3"].map((name) => existsSync(file(name)))).toEqual([true, false]);
      run({ KEEP_LAST: "1" });
      expect([folder.readStep("copied"), folder.readStep("check-failed"), task.bases(task.remote)]).toEqual([
        expect.stringContaining(" run-5 "),
        undefined,
        ["run-5"],
      ]);
    },
  );

  test("off-site damage that the local repository cannot repair stays reported until a new S3 path is configured", () => {
    task.writeBaseBackup(randomBytes(2 ** 18));
    run();
    flipBit(dataPacks(task.remote)[0]);
    replaceVolume();
    task.writeBaseBackup("other data");
    follow(REQUEST_REPAIR);
    expect(run()).not.toContain(REPAIRED);
    expect([folder.readStep("copied"), existsSync(file("damaged-s3")), task.bases(task.remote)]).toEqual([
      undefined,
      true,
      ["run-1", "run-2"],
    ]);
    follow(REQUEST_REPAIR);
    expect(run({ S3_REPOSITORY: `${task.remote}-new` })).toContain(REPAIRED);
    expect(folder.readStep("check-failed")).toBeUndefined();
  });

  test("a check of the off-site repository that cannot connect is reported as failed, without marking the repository as damaged", () => {
    task.intercept("restic", `case "$*" in *subset=*/28) echo "Fatal: connection refused" >&2; exit 1 ;; esac`);
    run();
    expect([existsSync(file("damaged-s3")), folder.readStep("checked"), folder.readStep("check-failed")]).toEqual([
      false,
      undefined,
      expect.stringContaining("connection refused"),
    ]);
  });

  test("retention keeps the last verified backup locally and in S3, and still keeps it in S3 after the local volume is replaced", () => {
    const env = { KEEP_LAST: "1" };
    run(env);
    for (const name of ["verified-local", "verified-s3"]) writeFileSync(file(name), "run-1\n");
    for (let n = 0; n < 2; n++) run(env);
    for (const repository of [task.local, task.remote]) expect(task.bases(repository)).toEqual(["run-1", "run-3"]);
    replaceVolume();
    for (let n = 0; n < 2; n++) run(env);
    expect(task.bases(task.remote)).toEqual(["run-1", "run-3", "run-5"]);
  });
});
