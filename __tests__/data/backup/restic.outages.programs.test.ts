/** Tests with a real restic what a run stores while a disk is full, a node or MinIO is down, or the clock steps. */
import { randomBytes } from "node:crypto";
import { existsSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { describeUnless } from "../../systems/terraform/support/terraform";
import { ReceiverDouble } from "./support/receiver-double";
import { resticMissing, ResticTask, segmentName } from "./support/restic-task";
import { RunFolder } from "./support/run-folder";

jest.setTimeout(300_000);

const MIB = 2 ** 20;
const OPEN_SEGMENT = `wal/${segmentName(4)}.partial`;
const inSeconds = (seconds: number): string => new Date(Date.now() + seconds * 1000).toISOString();

describeUnless(resticMissing(), "a backup run", () => {
  let folder: RunFolder;
  let task: ResticTask;
  beforeEach(() => {
    folder = new RunFolder();
    task = new ResticTask(folder).withRepositories();
  });
  afterEach(() => folder.remove());

  /** Installs a double of df, for a disk of the given size that holds only the volume. */
  const limitDisk = (mib: number) =>
    task.intercept(
      "df",
      `echo; echo disk 0 0 $((${mib * 1024} - $(du -sk ${task.volume} 2>/dev/null | cut -f 1))); exit`,
    );
  const usedMib = (path: string) => parseInt(execFileSync("du", ["-sk", path], { encoding: "utf8" })) / 1024;

  describe("on the data node", () => {
    const fallback = { NODE: "server-1", KEEP_LAST: "144" };

    test("keeps all backups in S3, but locally only the last two and those from before it moved to the data node", () => {
      expect(task.start().status).toBe(0);
      for (let n = 0; n < 4; n++) {
        task.nextRun();
        task.writeBaseBackup(randomBytes(4 * MIB));
        expect(task.start({ ...task.s3, ...fallback }).status).toBe(0);
        expect(folder.readStep("copied")).toContain(` base run-${n + 2} `);
      }
      expect([task.bases(task.local), task.bases(task.remote).length]).toEqual([["run-1", "run-4", "run-5"], 5]);
      expect(usedMib(task.local)).toBeLessThan(10);
    });

    test("aborts when it reaches the disk space reserved for Postgres, and deletes the data that it wrote", () => {
      limitDisk(110);
      task.writeBaseBackup(randomBytes(64 * MIB));
      task.intercept("restic", `set -- --limit-upload=8192 "$@"`);
      expect(task.start({ ...fallback, DATA_NODE_RESERVE_MIB: "100" })).toMatchObject({
        status: 1,
        stderr: expect.stringContaining("100 MiB are reserved"),
      });
      expect(task.bases(task.local)).toEqual([]);
      expect(usedMib(task.local)).toBeLessThan(1);
    });
  });

  describe("with a WAL stream", () => {
    let receiver: ReceiverDouble;
    beforeEach(() => {
      receiver = new ReceiverDouble(task.volume);
      expect(task.start(task.s3)).toMatchObject({ status: 0 });
      task.nextRun();
    });
    afterEach(() => receiver.stop());

    async function stopMarkAt(time: string, more: object = {}): Promise<void> {
      await receiver.stop();
      receiver.write("mark.json", JSON.stringify({ time, lsn: "0/4000200", ...more }));
    }
    const streamHas = (name: string) => existsSync(join(receiver.folder, name));
    const storedWal = () => [task.local, task.remote].map((repository) => task.streamed(repository, OPEN_SEGMENT));

    test.each(["ended", "stalled"])(
      "frees a disk that is full of streamed WAL by storing the WAL in both repositories first, when the WAL stream has %s",
      async (state) => {
        await stopMarkAt(inSeconds(-600));
        receiver.write(`wal/${segmentName(3)}`, "w".repeat(280 * MIB));
        receiver.write(OPEN_SEGMENT, "the last commit");
        if (state === "ended") receiver.write("ended", "the receiver fell behind\n");
        limitDisk(370);
        const env = { ...task.s3, RESERVE_MIB: "100" };
        task.startWithoutDatabase(env);
        expect(["wal", "base", "ended", "../current"].map(streamHas)).toEqual([false, false, true, true]);
        task.nextRun();
        expect(task.start(env)).toMatchObject({ status: 0 });
        expect(storedWal()).toEqual([["the last commit"], ["the last commit"]]);
      },
    );

    test("keeps WAL on disk if there is no space to store it in the repository, until the operator discards it as the backup guide says", async () => {
      await stopMarkAt(inSeconds(-600));
      receiver.write(`wal/${segmentName(3)}`, "w".repeat(330 * MIB));
      limitDisk(370);
      task.startWithoutDatabase({ RESERVE_MIB: "100" });
      expect([OPEN_SEGMENT, "base", "ended"].map(streamHas)).toEqual([true, true, false]);
      expect(folder.readStep("stream-warning")).toContain("cannot be stored");
      const [discard] = /rm stream\/[^`]+/.exec(readFileSync("docs/guides/backup.md", "utf8"))!;
      execFileSync("sh", ["-c", discard.replace("ID", receiver.id)], { cwd: task.volume });
      task.nextRun();
      expect([task.start({ RESERVE_MIB: "100" }).status, streamHas("wal")]).toEqual([0, false]);
    });

    test("stores and copies WAL that arrived after the recovery point stalled, and stores no snapshot of an unchanged WAL stream", async () => {
      await stopMarkAt(inSeconds(-600));
      for (const wal of ["1 row", "500 rows"]) {
        receiver.write(OPEN_SEGMENT, wal);
        task.startWithoutDatabase(task.s3);
        task.nextRun();
      }
      expect(storedWal()).toEqual([["500 rows"], ["500 rows"]]);
      task.startWithoutDatabase(task.s3);
      expect(folder.readStep("stream-summary")).toBeUndefined();
    });

    test("keeps the newest WAL and still checks the repository after the clock has stepped forward and back", async () => {
      // Doubles: date and restic's snapshot time are ten minutes ahead.
      await stopMarkAt(inSeconds(600));
      task.intercept("date", `[ "$1" != +%s ] || exec echo $(($(date +%s) + 600))`);
      task.intercept(
        "restic",
        `[ "$2" != backup ] || set -- "$@" --time "$(date -d @$(($(date +%s) + 600)) '+%F %T')"`,
      );
      expect(task.start({ ...task.s3, CHECK_SECONDS: "0" }).status).toBe(0);
      for (const program of ["date", "restic"]) task.intercept(program, "");
      task.nextRun();
      const step = `0/4000200@${inSeconds(0)}`;
      await stopMarkAt(inSeconds(0), { step });
      receiver.write(OPEN_SEGMENT, "640 rows");
      expect(task.start(task.s3).status).toBe(0);
      expect([storedWal(), folder.readStep("checked")]).toEqual([[["640 rows"], ["640 rows"]], ""]);
      expect(task.snapshots(task.remote).at(-1)!.tags).toContain(`step:${step}`);
      expect(folder.readStep("local")).not.toContain("pinned");
    });

    test("takes a new base backup if the WAL stream's recovery point is stuck at a time in the future", async () => {
      await stopMarkAt(inSeconds(600));
      expect([task.start().status, task.bases(task.local)]).toEqual([0, ["run-1", "run-2"]]);
    });

    test("still stores and copies WAL, applies retention and checks the repository while every base backup fails", () => {
      writeFileSync(join(task.volume, "base-due"), "");
      rmSync(join(task.volume, "checked"));
      task.startWithoutDatabase(task.s3);
      task.nextRun();
      receiver.write(OPEN_SEGMENT, "a day later");
      task.startWithoutDatabase(task.s3);
      expect([storedWal(), folder.readStep("checked")]).toEqual([[["a day later"], ["a day later"]], ""]);

      // The run is still waiting when the interval ends.
      receiver.write(OPEN_SEGMENT, "an interval later");
      task.intercept("sleep", `[ "$1" != 0.2 ] || kill $PPID`);
      task.start({ ...task.s3, RUN_SECONDS: "0" }, { databaseAnswers: false });
      expect(task.streamed(task.remote, OPEN_SEGMENT).at(-1)).toBe("an interval later");
    });
  });
});
