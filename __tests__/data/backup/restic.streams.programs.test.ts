/**
 * Tests with a real restic how a run chooses between a base backup and a stream snapshot, links the two, trims the
 * stream and copies to S3.
 */
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { IMPORT_LAG_DEADLINE_FILE } from "../../../contracts/backup-stream";
import { describeUnless } from "../../systems/terraform/support/terraform";
import { ReceiverDouble } from "./support/receiver-double";
import { CP_LOSING_RACES, resticMissing, ResticTask, segmentName, type Snapshot } from "./support/restic-task";
import { RunFolder } from "./support/run-folder";

jest.setTimeout(300_000);

const tag = ({ tags }: Snapshot, prefix: string) => tags.find((text) => text.startsWith(prefix))?.slice(prefix.length);
const name = (snapshot: Snapshot) => tag(snapshot, "run:") ?? `stream of ${tag(snapshot, "base:")}`;

describeUnless(resticMissing(), "a backup run with a WAL stream", () => {
  let folder: RunFolder;
  let task: ResticTask;
  let receiver: ReceiverDouble;
  beforeEach(() => {
    folder = new RunFolder();
    task = new ResticTask(folder).withRepositories();
    writeFileSync(join(task.volume, "checked"), `${Math.floor(Date.now() / 1000)} 1\n`);
  });
  afterEach(async () => {
    await receiver.stop();
    folder.remove();
  });

  const files = (path: string) => readdirSync(join(receiver.folder, path)).sort();
  const base = () => readFileSync(join(receiver.folder, "base"), "utf8").trim();
  function run(env: Readonly<Record<string, string>> = {}): string | undefined {
    expect(task.start(env)).toMatchObject({ status: 0 });
    expect(["stream-warning", "copy-failed", "check-failed"].map((step) => folder.readStep(step) ?? "").join("")).toBe(
      "",
    );
    return /backup=(\w+)/.exec(folder.readStep("plan")!)?.[1];
  }
  /**
   * Returns an environment with a restic wrapper that first runs `action` if the arguments match the shell `case`
   * pattern.
   */
  function intercept(pattern: string, action: string): Readonly<Record<string, string>> {
    const bin = join(folder.root, "bin");
    mkdirSync(bin, { recursive: true });
    const script = `#!/bin/sh\ncase "$*" in ${pattern}) ${action} ;; esac\nPATH=${process.env.PATH} exec restic "$@"\n`;
    writeFileSync(join(bin, "restic"), script, { mode: 0o755 });
    return { PATH: `${bin}:${process.env.PATH}` };
  }

  test("links the stream to the base backup even if the recovery point file and restic key file are replaced during a read", () => {
    receiver = new ReceiverDouble(task.volume);
    task.intercept("cp", CP_LOSING_RACES);
    expect([run(), base(), folder.readStep("stream")]).toEqual(["base", "run-1", `${receiver.id}\n`]);
  });

  test("stores the stream without taking a new base backup when the stream lags because of a data import", async () => {
    receiver = new ReceiverDouble(task.volume);
    expect(run()).toBe("base");
    await receiver.stop();
    const mark = join(receiver.folder, "mark.json");
    const time = new Date(Date.now() - 600_000).toISOString();
    writeFileSync(mark, JSON.stringify({ ...JSON.parse(readFileSync(mark, "utf8")), time }));
    writeFileSync(join(receiver.folder, "..", IMPORT_LAG_DEADLINE_FILE), `${Math.floor(Date.now() / 1_000) + 600}\n`);
    task.nextRun();
    expect(run()).toBe("stream");
  });

  test("stores Nomad's snapshot again only if its revision is new or unknown, or the previously stored copy cannot be reused", () => {
    receiver = new ReceiverDouble(task.volume);
    run();
    const store = (nomadRevision: string, content: string, env = {}) => {
      task.nextRun();
      const file = folder.write("cluster/nomad.snap", content);
      const { status, stderr } = task.start(env, { nomadRevision });
      expect([content, status === 0 ? "" : stderr]).toEqual([content, ""]);
      return task.restic(task.local, "dump", JSON.parse(folder.readStep("stored")!).snapshot_id, file).stdout;
    };
    expect(["", "", "a", "a", "a", "b"].map((revision, n) => store(revision, `${n}`)).join("")).toBe("012225");
    expect(store("b", "6", intercept("*dump*", "echo partial; exit 1"))).toBe("6");
    // The run falls back to a base backup, whose manifest names the new file.
    expect(store("b", "7", intercept("*--ignore-ctime*", "exit 1"))).toBe("7");
  });

  test("takes a base backup first, then stores only changes, then takes a new base backup without a gap in the WAL, and copies all to S3", () => {
    receiver = new ReceiverDouble(task.volume);
    receiver.addMirroredObject("1-old", 600);
    receiver.addMirroredObject("2-recent");
    const began = new Date().toISOString();
    expect([run(), base(), folder.readStep("stream")]).toEqual(["base", "run-1", `${receiver.id}\n`]);
    expect(files("wal")).toEqual([segmentName(2), segmentName(3), `${segmentName(4)}.partial`]);
    expect(files("objects")).toEqual(["2-recent", "2-recent.json"]);

    task.nextRun();
    receiver.addMirroredObject("3-new");
    receiver.write("objects/4-incomplete", "no .json yet");
    expect(run()).toBe("stream");
    // The five unmodified files are two WAL segments, an object, its metadata file and the cluster snapshot.
    expect(JSON.parse(folder.readStep("stored")!)).toMatchObject({ files_new: 2, files_unmodified: 5 });
    const [first, stream, ...rest] = task.snapshots(task.local);
    expect([name(first), name(stream), rest]).toEqual(["run-1", "stream of run-1", []]);
    expect(tag(first, "stream:")).toBe(receiver.id);
    expect(tag(first, "from:")! > began).toBe(true);
    const staged = (path: string) =>
      task.restic(task.local, "dump", stream.id, join(task.volume, "staged", path)).stdout;
    expect([JSON.parse(staged("mark.json")).time, folder.readStep("point")!.trim()]).toEqual(
      Array(2).fill(tag(stream, "until:")),
    );
    expect(staged(`wal/${segmentName(4)}.partial`)).toBe("open");
    expect(existsSync(join(task.volume, "staged"))).toBe(false);

    task.nextRun();
    task.writeBaseBackup("two", 3);
    expect([run({ ...task.s3, BASE_SECONDS: "0" }), base()]).toEqual(["base", "run-3"]);
    expect(files("wal")).toEqual([segmentName(3), `${segmentName(4)}.partial`]);
    for (const repository of [task.local, task.remote]) {
      const all = task.snapshots(repository);
      expect(all.map(name)).toEqual(["run-1", "run-3", "stream of run-1", "stream of run-3"]);
      expect(tag(all[2], "until:")! >= tag(all[1], "from:")!).toBe(true);
    }
  });

  test("deletes no WAL if it is killed right after storing a new base backup, and finishes the run when it is restarted", () => {
    receiver = new ReceiverDouble(task.volume);
    run();
    task.nextRun();
    task.writeBaseBackup("two", 3);
    writeFileSync(join(task.volume, "base-due"), "");
    // Get the script's PID from the name of its temporary key file, `key.<pid>`.
    const kill = `[ ! -e ${folder.steps}/base-summary ] || { kill -KILL $(ls ${folder.root} | sed -n 's/^key\\.//p'); exit 1; }`;
    expect(task.start(intercept("*gvfx-stream,*", kill)).status).toBeNull();
    expect([base(), files("wal")[0], folder.readStep("stored")]).toEqual(["run-1", segmentName(2), undefined]);
    expect([run(), base(), existsSync(join(task.volume, "base-due"))]).toEqual(["base", "run-2", false]);
    expect(task.snapshots(task.local).map(name)).toEqual(["run-1", "run-2", "stream of run-1", "stream of run-2"]);
  });

  test.each([
    [{ timeline: 2 }, "another Postgres cluster or timeline"],
    [{ startLsn: "1/0" }, "it began after the base backup"],
  ])(
    "warns, and does not link the stream to the base backup, if the stream's WAL does not follow that backup: %j",
    (identity, reason) => {
      receiver = new ReceiverDouble(task.volume, identity);
      expect(task.start().status).toBe(0);
      expect(folder.readStep("stream-warning")).toContain(reason);
      expect(task.snapshots(task.local).map((snapshot) => tag(snapshot, "stream:"))).toEqual([undefined]);
      expect([existsSync(join(receiver.folder, "base")), files("wal").length]).toEqual([false, 4]);
    },
  );

  test("copies a lost data node's last WAL to S3 before attempting a base backup, and only then removes the stream's folder", async () => {
    receiver = new ReceiverDouble(task.volume);
    run();
    await receiver.stop();
    const last = new Date().toISOString();
    receiver.write("mark.json", JSON.stringify({ time: last, lsn: "0/4000200" }));

    // This node has become the data node. Storing the stream fails, and the base backup succeeds.
    task.nextRun();
    const here = { DATA_NODE: "server-2" };
    expect(task.start({ ...here, ...intercept("*gvfx-stream,*", "exit 1") }).status).toBe(0);
    expect([folder.readStep("stream-warning"), base()]).toEqual([expect.stringContaining("cannot be stored"), "run-1"]);
    expect(folder.readStep("plan")).toBe("backup=base\nreserveMib=2\nstream=\n");

    // Postgres does not respond, so Nomad stops the task while it waits for the base backup.
    task.nextRun();
    const bin = join(folder.root, "stopping");
    mkdirSync(bin);
    writeFileSync(
      join(bin, "sleep"),
      `#!/bin/sh\n[ ! -e ${folder.steps}/plan ] || kill $PPID\nexec /bin/sleep "$@"\n`,
      { mode: 0o755 },
    );
    const stopped = task.start({ ...here, ...task.s3, PATH: `${bin}:${process.env.PATH}` }, { databaseAnswers: false });
    expect({ ...stopped, stored: folder.readStep("stored") }).toMatchObject({ status: null, stored: undefined });
    expect(task.snapshots(task.remote).map((snapshot) => tag(snapshot, "until:") ?? name(snapshot))).toEqual([
      "run-1",
      "run-2",
      last,
    ]);
    expect(readdirSync(join(task.volume, "stream"))).toEqual([]);
  });
});
